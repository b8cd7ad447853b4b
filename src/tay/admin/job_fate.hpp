// SPDX-License-Identifier: MIT OR Apache-2.0
// Decides what a repair means for one job of the repaired store. Nothing here reads a file.
//
//   what is known beyond the repaired store     job has ended   is held      otherwise
//   nothing differs                             unchanged       unchanged    unchanged
//   it may have changed                         unchanged       unchanged    may run again
//   it has changed                              (1)             stays held   may run again
//   it has run, or was cancelled                (1)             stays held   runs again
//
// (1) It vanishes if it had been retried, and is otherwise unchanged.
#pragma once

#include <cstdint>

namespace varve::tay {

enum class JobFate : std::uint8_t { unchanged, stays_held, may_run_again, runs_again, vanishes };

// How the real job differs from the one in the repaired store.
enum class JobChangeSince : std::uint8_t { none, possible, certain, run };

struct RepairedJobFacts {
  bool has_ended = false;    // in the repaired store
  bool was_retried = false;  // after that end
  bool is_held = false;      // in the repaired store, even if the repair holds nothing
  JobChangeSince change = JobChangeSince::none;
};

constexpr JobFate fate_of_job(const RepairedJobFacts& job) {
  const bool has_changed = job.change >= JobChangeSince::certain;
  if (job.has_ended) {
    return has_changed && job.was_retried ? JobFate::vanishes : JobFate::unchanged;
  }
  if (job.is_held) {
    // The operator must not release it in the belief that it has never run.
    return has_changed ? JobFate::stays_held : JobFate::unchanged;
  }
  if (job.change == JobChangeSince::none) {
    return JobFate::unchanged;
  }
  return job.change == JobChangeSince::run ? JobFate::runs_again : JobFate::may_run_again;
}

}  // namespace varve::tay
