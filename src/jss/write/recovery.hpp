// SPDX-License-Identifier: MIT OR Apache-2.0
// Recovery of an active segment (section 14.2): what its bytes prove, and what may be done with the
// rest. Deciding reads only; applying writes.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "jss/codec/encode.hpp"
#include "jss/codec/segment_summary.hpp"
#include "jss/read/segment_file.hpp"
#include "jss/read/walker.hpp"
#include "varve/file_system.hpp"
#include "varve/store.hpp"

namespace varve::jss {

enum class RecoveryStep : std::uint8_t {
  none,           // the file ends with a whole frame
  write_header,   // a creation that never became durable: empty, or one header of zeros
  truncate,       // cut a torn tail, a zero tail, or an orphaned footer
  complete_seal,  // the footer is whole: write the header
};
std::string_view to_text(RecoveryStep step);

struct RecoveryDecision {
  RecoveryStep step = RecoveryStep::none;
  TailState tail = TailState::whole;
  std::uint64_t size_bytes = 0;       // of the file as it is
  std::uint64_t frames_end = 0;       // where the rows end; what is behind it is cut
  SegmentSummary summary;             // of all frames
  std::optional<SealedParts> sealed;  // of complete_seal: the header to write
  bool applied = false;
  std::string not_saved;  // why what was cut could not be saved; empty if it was
  // The active header holds unknown bytes, which sealing overwrites: they are saved first.
  bool saves_header = false;
};

struct RecoveryOptions {
  unsigned threads = 0;
  // Whether an orphaned footer that is the very one a seal would write is completed rather than
  // cut. Cutting loses no row either; a writer that goes on appending cuts.
  bool complete_seals = false;
};

// Whether a file is a creation that never became durable: no bytes, or a header's worth of zeros.
Result<bool> is_unborn(const SegmentFile& file);

// Decodes each frame of an active segment and decides about its end. ErrorCode::damaged where a
// committed frame is hurt or the end is nothing that may be cut (the file is then left alone);
// ErrorCode::invalid_argument with reason "SegmentSealed" for a sealed one.
Result<RecoveryDecision> decide_recovery(SegmentFile& file, const RecoveryOptions& options);

// Does what was decided; `file` is a handle of the same segment that may write. Every step is
// synced. What is cut off is saved in the segment's directory, see cut_tail.hpp; the decision then
// tells if that was not possible.
Result<void> apply_recovery(io::Directory& directory, const SegmentFile& segment, io::File& file,
                            RecoveryDecision& decision);

// What a report says of a recovery: nothing where it had nothing to do. `shown`: the segment's name
// in the report.
std::vector<WriteReport::Action> actions_of(const std::string& segment, const std::string& shown,
                                            const RecoveryDecision& decision);

}  // namespace varve::jss
