// SPDX-License-Identifier: MIT OR Apache-2.0
// The parts of replies that need only a table of jobs, so that a reader without the lock can make
// the same ones as the store's owner.
#pragma once

#include "tay/queue/engine/job_engine.hpp"
#include "varve/json.hpp"

namespace varve::tay {

// Without `full`, only the members that Tay's SDK reads.
Json job_members(const JobCopy& copy, const std::optional<JobError>& error, bool full);

// Adds `runs` to such members, and those of `forfeited_attempts`, `attempts`, `lock` and
// `expires_at` that the job has.
void add_job_notes(Json& out, const Job& job, const ErrorLog& errors, const TermsFile& terms,
                   const JobAttempt* running = nullptr);

// Adds `always` if the job has it, and `after` with the jobs that keep it from starting, or whose
// failure it follows. That is an object with a list of ids for each state, for `missing` and for
// `still_running`.
void add_awaited_jobs(Json& out, const Job& job, const JobTable& table, const RunTable& runs,
                      const std::optional<Id>& key_blocker);

// The reply to `summary`, made in one pass over the table: `counts` by state, the largest `queues`,
// the tasks with the most `failures`, and the `timeline` of the jobs that are completed, retryable,
// discarded, or cancelled after an error.
Json summarize_jobs(const JobTable& table, const ErrorLog& errors, const QueuePolicies& policies);

}  // namespace varve::tay
