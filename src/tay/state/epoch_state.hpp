// SPDX-License-Identifier: MIT OR Apache-2.0
// What a Store v2 holds besides its jobs: their results, and schedules.
#pragma once

#include <cstdint>
#include <deque>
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
  std::uint32_t job = 0;     // its index
  std::uint64_t at = 0;      // when it was recorded
};

using Schedules = std::map<std::string, Schedule, std::less<>>;

class EpochState {
 public:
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
    return has_result(job) ? results_[result_of_[job] - 1] : StoredResult();
  }
  // The job has a result.
  void move_result(std::uint32_t job, SegmentPlace to) { results_[result_of_[job] - 1].place = to; }
  // Follows JobTable::remove(), which gives the job `last` the index `job`.
  void remove_job(std::uint32_t job, std::uint32_t last);
  const Schedules& schedules() const { return schedules_; }
  void set_revision(const std::string& id, std::uint64_t to) { schedules_.at(id).revision = to; }
  std::uint64_t result_bytes() const;

  // The first record that names a schedule's job by something other than an id; 0 if none does.
  std::uint64_t invalid_member_sequence() const { return invalid_member_sequence_; }
  void drop_invalid_members();

  // The last availability order number that was assigned; 0 if none was.
  std::uint64_t last_order() const { return last_order_; }
  void set_last_order(std::uint64_t order) { last_order_ = order; }

 private:
  bool apply_to_schedule(const Schema2Record& record, std::uint64_t sequence, const JobTable& jobs);
  bool has_result(std::uint32_t job) const {
    return job < result_of_.size() && result_of_[job] != 0;
  }

  std::uint64_t last_order_ = 0;
  std::uint64_t invalid_member_sequence_ = 0;
  std::vector<std::uint32_t> result_of_;  // by job: an index in `results_` plus 1, or 0
  std::deque<StoredResult> results_;
  Schedules schedules_;
};

}  // namespace varve::tay
