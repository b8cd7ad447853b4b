// SPDX-License-Identifier: MIT OR Apache-2.0
// Offers a copy's segments in the place of those of the store that are damaged or missing. It
// gathers the facts of each pair (fill_segments.hpp), and fill_proof.hpp decides.
#pragma once

#include <cstdint>
#include <span>
#include <vector>

#include "engine/fill/fill_rules.hpp"
#include "jss/read/gap_notes.hpp"
#include "jss/read/segment_directory.hpp"
#include "jss/write/compaction_note.hpp"
#include "jss/write/record_note.hpp"

namespace varve::jss {

// What the files next to an archive's segments say.
struct ArchiveNotes {
  CompactionNote compaction = {};
  std::uint64_t removed_to = 0;  // a seq
  std::vector<model::Gap> gaps = {};
  RecordNote record = {};

  static Result<ArchiveNotes> of(const StorePlace& place);
  bool is_same_recording(const ArchiveNotes& other) const;
};

bool has_missing_start(const model::FillWork& work);
bool is_in_store(const model::FillWork& work, const model::LogFile& log);

// Such a line of the store's list has no bounds, and may have been any gap of the copy.
inline bool is_damaged_line(const model::Gap& gap) { return !gap.first && gap.source.empty(); }

// Each offer replaces the earlier ones for its file. `place` is that of the store, and the survey
// of `work` has a report.
Result<void> offer_whole_segments(model::FillWork& work, std::span<const model::LogFile> logs,
                                  const StorePlace& place, const ArchiveNotes& own,
                                  const ArchiveNotes& copied);

}  // namespace varve::jss
