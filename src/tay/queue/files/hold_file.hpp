// SPDX-License-Identifier: MIT OR Apache-2.0
// The jobs that a repair or a restore keeps from starting until the operator releases them. The
// format has no such state, so they are in a file in the store's root, which the original engine
// ignores. It is a series of records whose sequences count down to 1, so that a cut is noticed.
// Each payload has entries of
//
//   job id (16) | inserted_at (8)
#pragma once

#include <map>

#include "tay/state/job_table.hpp"
#include "varve/file_system.hpp"

namespace varve::tay {

// The time of insertion of each job, which distinguishes it from a later one with the same id.
using Holds = std::map<Id, std::uint64_t>;

// Also for a job that has ended since. Its hold applies again if it is retried.
inline bool has_hold(const Holds& holds, const Job& job) {
  const auto found = holds.find(job.id);
  return found != holds.end() && found->second == job.inserted_at;
}
inline bool is_on_hold(const Holds& holds, const Job& job) {
  return has_hold(holds, job) && !is_terminal(job.state);
}

// Empty without the file. ErrorCode::damaged, reason `damaged_holds`, unless it is intact.
Result<Holds> read_holds(const io::Directory& root);
// Durable when it returns; empty holds remove the file. The caller holds the store's lock.
Result<void> write_holds(io::Directory& root, const Holds& holds);

}  // namespace varve::tay
