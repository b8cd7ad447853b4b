// SPDX-License-Identifier: MIT OR Apache-2.0
// How far an archive has been compacted, noted in a small file beside its segments. Other readers
// of the format ignore names that are no segment's. Without the note, or with one that is not
// understood, everything is folded again, which is always right.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <span>
#include <string>
#include <string_view>

#include "jss/codec/layout.hpp"
#include "jss/read/note_file.hpp"
#include "varve/file_system.hpp"
#include "varve/result.hpp"

namespace varve::jss {

inline constexpr std::string_view k_compaction_note_name = "varve-compaction.json";

struct CompactedSegment {
  std::string_view name;
  Header header;
};

struct CompactionNote {
  std::uint64_t watermark = 0;
  // A hash over the segments up to the watermark, as the pass left them. Earlier releases wrote
  // only this, so their note applies only until a segment expires.
  std::uint64_t segments_hash = 0;
  // The rows that the pass left in each, by a hash of what no rewrite changes.
  std::map<std::uint64_t, std::uint64_t> rows = {};
  // The rejected events, by the hash of their line, that no row up to `seq` supersedes.
  struct Rejected {
    std::uint64_t seq = 0;
    std::set<std::uint64_t> lines;
  } rejected = {};

  static CompactionNote of(std::uint64_t watermark, std::span<const CompactedSegment> segments);
  // The seq up to which these sealed segments are compacted. Retention and an interrupted pass only
  // remove rows, which keeps the note true. If a segment was added or put back, the answer is 0.
  std::uint64_t watermark_for(std::span<const CompactedSegment> segments) const;
};

// The note of the last pass; a watermark of 0 if there is none.
Result<CompactionNote> read_compaction_note(const io::Directory& directory);
// Replaces the note, durably. Those may read it who may read the file `segment`.
Result<void> write_compaction_note(io::Directory& directory, const CompactionNote& note,
                                   std::string_view segment);

}  // namespace varve::jss
