// SPDX-License-Identifier: MIT OR Apache-2.0
// What a Store v2 holds besides its jobs: their results, and schedules.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <vector>

#include "tay/payload/schema2.hpp"
#include "tay/state/job_table.hpp"

namespace varve::tay {

// A position in a segment, which is named by its index; see open_segment().
struct SegmentPlace {
  std::uint32_t segment = 0;
  std::uint32_t offset = 0;
  friend auto operator<=>(const SegmentPlace&, const SegmentPlace&) = default;
};

// A job's result stays on disk, as its definition does.
struct StoredResult {
  SegmentPlace place;
  std::uint32_t length = 0;  // 0: the job has no result
  std::uint64_t at = 0;      // when it was recorded
};

class EpochState {
 public:
  // With `keep_results`, the values of results are also held in memory.
  explicit EpochState(bool keep_results = false) : keep_results_(keep_results) {}

  // Applies the record with this sequence, which starts at `place` and was decoded from `payload`.
  // Returns false, and changes nothing, if the state does not allow it.
  bool apply(const Schema2Record& record, std::uint64_t sequence, SegmentPlace place,
             ByteSpan payload, JobTable& jobs);
  // Sets a schedule as a checkpoint gives it.
  void restore(std::string_view id, const Schedule& schedule) {
    schedules_.insert_or_assign(std::string(id), schedule);
  }

  // `job`: an index in JobTable::jobs().
  StoredResult result(std::uint32_t job) const {
    return job < results_.size() ? results_[job] : StoredResult();
  }
  // The encoded value of a kept result; empty if the job has none.
  ByteSpan result_value(std::uint32_t job) const {
    return job < values_.size() ? ByteSpan(values_[job]) : ByteSpan();
  }
  const std::map<std::string, Schedule, std::less<>>& schedules() const { return schedules_; }
  std::uint64_t result_bytes() const;

  // The first record that names a schedule's job by something other than an id; 0 if none does.
  std::uint64_t invalid_member_sequence() const { return invalid_member_sequence_; }
  void drop_invalid_members();

  // The last availability order number that was assigned; 0 if none was.
  std::uint64_t last_order() const { return last_order_; }
  void set_last_order(std::uint64_t order) { last_order_ = order; }

 private:
  bool apply_to_schedule(const Schema2Record& record, std::uint64_t sequence, const JobTable& jobs);

  bool keep_results_;
  std::uint64_t last_order_ = 0;
  std::uint64_t invalid_member_sequence_ = 0;
  std::vector<StoredResult> results_;
  std::vector<Bytes> values_;
  std::map<std::string, Schedule, std::less<>> schedules_;
};

}  // namespace varve::tay
