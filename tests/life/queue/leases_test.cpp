// SPDX-License-Identifier: MIT OR Apache-2.0
// The plan for the life in leased_queue.hpp.
#include <gtest/gtest.h>

#include "tests/life/life_plan.hpp"
#include "tests/life/queue/leased_queue.hpp"

namespace varve::test {
namespace {

LifePlan leased_queue_plan() {
  return {.name = "queue with leases",
          .make = [](std::uint64_t seed) { return std::make_unique<LeasedQueueLife>(seed); },
          .seeds = 32,
          .steps = 200,
          .situations = {"a run", "a paused run", "a stand-in"},
          .events = {"restart", "kill", "power failure", "run with a lock", "cancellation",
                     "compaction between servers", "repair between servers"},
          .also = {"run claimed", "result for a later server", "job for a stand-in",
                   "result for a stand-in", "paused server", "shutdown"}};
}
const LifeRegistration k_leased_queue_life(leased_queue_plan());

TEST(QueueLives, RepeatNoJobOfALiveWorker) { run_lives(leased_queue_plan()); }

}  // namespace
}  // namespace varve::test
