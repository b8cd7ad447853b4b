// SPDX-License-Identifier: MIT OR Apache-2.0
// Replay within the pass that proves the records, for readers: a sound log is read and hashed once.
#pragma once

#include <atomic>
#include <memory>
#include <span>

#include "tay/state/replay.hpp"

namespace varve::tay {

// Takes part in a log pass over all of a v1 store and applies its events to `jobs`. It tells
// nothing: where a record has no place in the replay, or the pass refuses anything, the table is
// worth nothing and replay() by itself says what is wrong, in the order of the specification.
class ReplayAlong {
 public:
  // What `options` says about threads holds; references are borrowed.
  ReplayAlong(JobTable& jobs, const Budgets& budgets, LogPassOptions& options);
  ReplayAlong(const ReplayAlong&) = delete;
  ReplayAlong& operator=(const ReplayAlong&) = delete;

  // Every event so far had its place.
  bool complete() const { return complete_; }

 private:
  class Collector;
  void judge(std::span<const ReplayEvent> events, std::size_t segment);

  EventJudge judge_;
  const EventBudget& budget_;
  bool alone_;
  std::atomic<bool> complete_ = true;  // read by the workers, who may spare themselves the rest
};

}  // namespace varve::tay
