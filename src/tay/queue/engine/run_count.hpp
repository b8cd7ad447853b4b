// SPDX-License-Identifier: MIT OR Apache-2.0
// How often a job has run. The format's `attempt` differs from that in both directions: a run that
// is postponed or interrupted keeps its attempt, a retry by hand begins again with the first, and a
// job that gives up or expires *forfeits* attempts, which the log shows as failed.
#pragma once

#include <cstdint>

#include "tay/queue/files/error_log.hpp"
#include "tay/queue/files/terms_file.hpp"

namespace varve::tay {

struct RunCount {
  std::uint64_t runs = 0;                // since the job was added, with one that is under way
  std::uint32_t forfeited_attempts = 0;  // among the job's `attempt`
};

// If notes are lost, the result comes closer to the format's attempts.
RunCount count_runs_of(const Job& job, const ErrorLog& notes, const TermsFile& terms);

// Stores the count as of the job's latest start. A failure only makes the count less exact.
void note_run_count(const Job& job, std::uint64_t runs, ErrorLog& notes);

}  // namespace varve::tay
