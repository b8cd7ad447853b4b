// SPDX-License-Identifier: MIT OR Apache-2.0
#include "tay/queue/engine/run_count.hpp"

#include <algorithm>
#include <tuple>

#include "tay/queue/engine/job_engine.hpp"

namespace varve::tay {

namespace {

// Attempts are forfeited in the round that stores the last error. A real attempt without a stored
// error, as under Tay, follows the format's backoff, which is at least this long.
constexpr std::uint64_t k_max_forfeit_delay_ms = 1000;

std::uint32_t last_real_attempt(const Job& job, const ErrorLog& notes, const TermsFile& terms) {
  if (const JobTerms* const own = terms.find(job); own != nullptr && may_expire(job, *own)) {
    return 0;
  }
  if (job.state != JobState::discarded) {
    return job.attempt;
  }
  const auto error = notes.find(job.id, job.inserted_at);
  const bool has_given_up = error && job.attempted_at < error->at_ms + k_max_forfeit_delay_ms;
  return has_given_up ? std::min(error->attempt, job.attempt) : job.attempt;
}

}  // namespace

RunCount count_runs_of(const Job& job, const ErrorLog& notes, const TermsFile& terms) {
  const std::uint32_t attempt = last_real_attempt(job, notes, terms);
  RunCount out{attempt, job.attempt - attempt};
  // The note covers the runs up to its own. Each later one has left an attempt, or is the latest.
  std::uint64_t counted = 0;
  std::optional<std::uint64_t> counted_to_ms;
  if (const auto noted = notes.find_note<RunCountNote>(job.id);
      noted && noted->inserted_at == job.inserted_at) {
    counted_to_ms = noted->attempted_at;
    counted = noted->runs;
  }
  const std::optional<std::uint64_t> noted_start_ms = counted_to_ms;
  for (const JobAttempt& one : notes.attempts(job.id, job.inserted_at)) {
    if (one.started_at_ms > noted_start_ms) {
      ++counted;
      counted_to_ms = one.started_at_ms;
    }
  }
  if (attempt != 0 && out.forfeited_attempts == 0 && job.attempted_at > counted_to_ms) {
    ++counted;
  }
  // Only the last ten attempts are kept.
  out.runs =
      counted_to_ms == noted_start_ms && noted_start_ms ? counted : std::max(out.runs, counted);
  return out;
}

void note_run_count(const Job& job, std::uint64_t runs, ErrorLog& notes) {
  std::ignore = notes.put_note(job.id, RunCountNote{job.inserted_at, job.attempted_at, runs});
}

}  // namespace varve::tay
