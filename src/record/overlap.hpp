// SPDX-License-Identifier: MIT OR Apache-2.0
// Joins a stream that was resumed by time to the rows of the archive.
//
// 1. Seeking. Times differ between hosts, so they cannot show that the rewind was long enough. An
//    event that the archive already has does. Unknown events are held back until one arrives.
// 2. Merging. Repeats are dropped, and other events are new.
// 3. Past. The stream has had only new events for the length of a rewind. Its seqs, if it has any,
//    can be the cursor again.
#pragma once

#include <functional>

#include "jss/codec/block_builder.hpp"
#include "record/recent_rows.hpp"
#include "record/record_states.hpp"

namespace varve::serve {

struct RewindPlan {
  std::int64_t cursor_us = 0;
  bool needs_proof = true;  // false skips step 1: no recorded event can be expected
};

class Overlap {
 public:
  // Takes each event that is judged. The views last as long as those of the offered event and this
  // object.
  using Take = std::function<void(const jss::Event& event, bool is_new)>;

  // `last_us`: the time of the archive's last row. The references outlive the object.
  Overlap(RecordedArchive& archive, const RecordOptions& options, RewindPlan plan,
          std::int64_t last_us);
  // It must be called first.
  Result<void> load();

  // Cause::no_overlap if the stream has passed the last row without a repeat.
  Flow<> offer(const jss::Event& event, const Take& take);

  const RewindPlan& plan() const { return plan_; }
  bool is_seeking() const { return phase_ == Phase::seeking; }
  bool is_past() const { return phase_ == Phase::past; }
  // The first event that is held back, or that ended the search.
  const std::optional<RowMark>& first_unknown() const { return first_unknown_; }
  // Whether that event is later than the last row, so that no repeat is likely to follow.
  bool began_late() const { return first_unknown_ && first_unknown_->time_us > last_us_; }

 private:
  enum class Phase : std::uint8_t { seeking, merging, past };

  Flow<> seek(const jss::Event& event, const RowMark& mark, const Take& take);
  Result<void> merge(const jss::Event& event, const RowMark& mark, const Take& take);

  RecordedArchive& archive_;
  const RecordOptions& options_;
  RewindPlan plan_;
  std::int64_t last_us_;
  std::int64_t first_row_us_ = 0;
  RecentRows rows_;
  Phase phase_;
  jss::BlockBuilder held_;
  std::optional<RowMark> first_unknown_;
  bool after_repeat_ = true;
  unsigned searches_ = 0;
  unsigned since_cursor_ = 0;       // consecutive events at or after the cursor
  std::int64_t late_since_us_ = 0;  // the earliest time of the late events
  unsigned late_events_ = 0;        // consecutive new events long after the last repeat
};

}  // namespace varve::serve
