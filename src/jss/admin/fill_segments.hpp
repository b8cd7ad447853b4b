// SPDX-License-Identifier: MIT OR Apache-2.0
// One segment in a store and in its copy, which a compaction may have given other bytes.
#pragma once

#include <cstdint>
#include <optional>

#include "engine/fill/fill_rules.hpp"
#include "jss/read/segment_file.hpp"

namespace varve::jss {

Result<SegmentHead> head_in(model::FileWindow& file);
// See LogFillRules::unit_at().
Result<std::optional<model::FillUnit>> archive_unit_at(model::FileWindow& file,
                                                       std::uint64_t offset);

struct SegmentVersions {
  SegmentHead own, copied;
  model::FileBytes copy;
  bool copy_is_intact = false;  // and sealed
  bool own_is_intact = false;   // likewise; the finding about it concerns the archive
  bool rows_agree = true;       // the copy has each intact row of the store, as far as it goes
  std::uint64_t last_shared_seq = 0;  // 0 if the two have no row in common
  bool shares_its_end = false;  // the store has the copy's last row, or that row's seq and time
  bool grew_past_it = false;    // the store has that row too, and later ones
  std::uint64_t first_copied_seq = 0;  // 0 without a readable row

  bool shares_a_row() const { return last_shared_seq != 0; }
  // A compaction keeps the bounds, and their times are in microseconds.
  bool bounds_agree() const;
};

// The survey of `work` has a report.
Result<SegmentVersions> compare_versions(const model::FillWork& work, const model::LogFile& log);

enum class Completion : std::uint8_t {
  impossible,  // `versions` is unchanged
  partial,     // later rows are lost, so the copy stays unsealed, which shows the gap
  complete,
};

// For a copy that was made before the segment was sealed. Changes the copy in `versions` into a
// sealed segment that has its blocks, and then the store's later ones. `next_seq` is where the
// store's next segment begins, or 0.
Result<Completion> complete_unsealed_copy(const model::FillWork& work, const model::LogFile& log,
                                          std::uint64_t next_seq, SegmentVersions& versions);

// The copy's intact segment without its seal. A salvage then lists the seqs between its last row
// and the next segment as a gap.
model::FileBytes unsealed_copy(const SegmentVersions& versions);

}  // namespace varve::jss
