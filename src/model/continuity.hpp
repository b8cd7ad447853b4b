// SPDX-License-Identifier: MIT OR Apache-2.0
// Whether a log continues where a reader stopped. Local readers, streams, `record` and `mirror`
// collect the facts in their own ways; the decisions are the pure functions of this file.
//
// 1. judge_history(): is this still the log that was read?
// 2. next_stretch(): does it have the next records, and how far do they run?
#pragma once

#include <cstdint>
#include <optional>

#include "model/cursor.hpp"

namespace varve::model {

// What a log shows in the place of a record or segment that the reader has had.
enum class Witness : std::uint8_t {
  same,
  differs,  // something else is there, or the log cannot have had it
  gone,     // retention, a loss or a compaction may have taken it, which shows nothing
};

struct Witnesses {
  Witness last = Witness::gone;     // the reader's last record
  Witness nearest = Witness::gone;  // the nearest one before it that the log still has
  Witness distant = Witness::gone;  // one from before anything that a crash can undo
  // It has later records, although nothing explains why it lacks the last one.
  Witness numbering = Witness::gone;
};

enum class History : std::uint8_t { same, unchecked, went_back, another_store };

History judge_history(const Witnesses& found);

// For a record that a sparse log does not have. Only closed segments are compacted, and they keep
// their bounds. `segment`: the one that had the record, if the reader knows it.
Witness witness_of_absent(std::uint64_t number, std::optional<std::int64_t> time_us,
                          const LogExtent& extent, std::optional<std::uint64_t> segment = {});
// For a closed segment of which the reader has a copy.
Witness witness_of_segment(const SegmentBounds& copy, const LogExtent& extent);

struct Stretch {
  // As check_cursor() answers, or `hole` if the next record lies in one. Its gap begins there.
  Continuity how;
  std::uint64_t last = UINT64_MAX;  // if the log continues: the number before the next hole
};

Stretch next_stretch(const Cursor& cursor, const LogExtent& extent);

}  // namespace varve::model
