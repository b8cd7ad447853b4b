// SPDX-License-Identifier: MIT OR Apache-2.0
// Job stores with jobs in every state, for the tests of Store v2's writers.
#pragma once

#include <chrono>
#include <string>

#include "base/text_coding.hpp"
#include "tests/sim/fixed_environment.hpp"
#include "tests/support.hpp"
#include "varve/tay.hpp"

namespace varve::tay::test::queues {

inline constexpr std::int64_t k_minute_ns = 60'000'000'000;

inline JobId numbered(std::uint8_t number) {
  JobId id{};
  id.back() = std::byte{number};
  return id;
}

inline JobDefinition work(int n, std::uint32_t max_attempts = 10) {
  JobDefinition out;
  out.worker_key = "mail";
  out.args_json = "{\"n\":" + std::to_string(n) + "}";
  out.max_attempts = max_attempts;
  return out;
}

inline JobStoreOptions queue_options(io::Environment& environment, unsigned version = 2) {
  JobStoreOptions out;
  out.environment = &environment;
  out.format_version = version;
  return out;
}

inline void run_once(JobStore& store, std::uint8_t number, Outcome outcome) {
  const JobInfo run = store.start(numbered(number)).value();
  ASSERT_TRUE(store.finish(run.id, run.execution.value(), outcome));
}

// Jobs 1 to 8: completed, discarded, cancelled, retryable, executing, scheduled, and two available
// ones, of which 8 is ahead of 7, which was discarded and retried.
inline void add_every_state(JobStore& store) {
  for (std::uint8_t number = 1; number <= 8; ++number) {
    JobDefinition definition = work(number, number == 2 || number == 7 ? 1 : 10);
    if (number == 6) {
      definition.scheduled_at_ms = 4'000'000'000'000;
    }
    ASSERT_TRUE(store.insert(numbered(number), definition));
  }
  run_once(store, 1, Outcome::success);
  run_once(store, 2, Outcome::worker_failure);
  ASSERT_TRUE(store.cancel(numbered(3)));
  run_once(store, 4, Outcome::timeout);
  ASSERT_TRUE(store.start(numbered(5)));
  run_once(store, 7, Outcome::worker_failure);
  ASSERT_TRUE(store.retry(numbered(7)));
}

// "1:completed 2:discarded"
inline std::string states_in(const JobStore& store) {
  const std::vector<JobInfo> jobs = store.jobs().value();
  std::string out;
  for (const JobInfo& job : jobs) {
    out += (out.empty() ? "" : " ") + std::to_string(std::to_integer<int>(job.id.back())) + ':' +
           std::string(to_text(job.state));
  }
  return out;
}

}  // namespace varve::tay::test::queues
