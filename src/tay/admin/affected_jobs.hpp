// SPDX-License-Identifier: MIT OR Apache-2.0
// The jobs that a salvage or a restore affects, and the consequences that name them.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>
#include <vector>

#include "tay/admin/job_fate.hpp"
#include "tay/queue/files/hold_file.hpp"
#include "tay/read/examine.hpp"
#include "varve/consequence.hpp"

namespace varve::tay {

// An item of a consequence. `state` is the last one that is known, which the repaired store may not
// have.
Json affected_job(const Id& id, JobState state, std::string_view worker);

std::uint64_t active_schedules(const Examination& found);

// So many completed jobs stay, but lose their results.
Consequence results_vanish(std::uint64_t count);

class AffectedJobs {
 public:
  // `state` and `worker` are as in affected_job().
  void add(JobFate fate, const Id& id, JobState state, std::string_view worker);
  // A job of which only an index knows.
  void add_vanishing(const Id& id, bool has_ended);
  // Holds and lists the jobs that wait, directly or not, for one that is held or missing. The
  // operator cancels a held job whose work is done, which would otherwise discard them.
  void hold_dependents(const JobTable& jobs, Holds& holds);
  bool may_lose_jobs() const {
    return lost_records != 0U || !vanishing_.empty() || !vanishing_ended_.empty();
  }
  bool may_repeat_jobs() const { return !again_.empty() || !perhaps_again_.empty(); }
  // With `holds`, the jobs that could run again are held instead.
  std::vector<Consequence> consequences(bool holds) &&;

  std::optional<std::uint64_t> lost_records = 0;  // unset if their number is unknown
  std::uint64_t lost_insertions = 0;              // those among them that began a listed job
  std::uint64_t schedules = 0;                    // that may go back
  bool may_lose_schedules = false;                // or gates, with those records

 private:
  void add_repeated(std::vector<Consequence>& out);
  void add_lost(std::vector<Consequence>& out);

  Json::Array held_;
  Json::Array held_if_retried_;
  Json::Array again_;
  Json::Array perhaps_again_;
  Json::Array vanishing_;
  Json::Array vanishing_ended_;
};

}  // namespace varve::tay
