// SPDX-License-Identifier: MIT OR Apache-2.0
// Keeps the schedules of varve.tasks in step with the code of the workers that are present. During
// a deploy, those are of several versions. After each arrival and departure:
//
// 1. A schedule that some worker declares runs, by the rule of the one that started last.
// 2. Any other is cancelled if a connected worker has its task. Otherwise it stays as it is.
// 3. A schedule that an operator has cancelled stays so, until a worker that declares it starts.
//
// A worker that disconnects without a word counts as present for its *patience*. For as long after
// this server's start, other workers may still be returning, so only a start changes anything.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "tay/queue/engine/scheduler.hpp"

namespace varve::tay {

// Times are those of JobEngine::elapsed_ms(). The caller commits the engine's log.
class WorkerSchedules {
 public:
  // `notes` gets a sentence for each change. All three outlive the object.
  WorkerSchedules(JobEngine& engine, Scheduler& scheduler, std::vector<std::string>& notes);

  // Applies a request `declare`, which replaces the earlier one of the same worker. Returns the
  // number that stands for its connection. Only a start has an effect before the next tend().
  Result<std::uint64_t> declare(MapFields& in);
  // The worker counts as present for `patience_ms` more; by default, for what it has declared.
  void leave(std::uint64_t connection, std::optional<std::uint64_t> patience_ms = {});
  // Returns the milliseconds until it may have work; unset for never.
  std::optional<std::uint64_t> tend();

  // For an operator's cancellation.
  Result<void> forget_withdrawal(const std::string& id);

 private:
  struct Declaration {
    ScheduleDefinition definition;
    JobTerms terms;
  };
  struct Worker {
    std::string label;
    std::uint64_t connection = 0;
    std::int64_t started_at_ms = 0;  // perhaps before this server
    std::uint64_t patience_ms = 0;
    std::uint64_t leaves_at_ms = k_nil;  // k_nil while it is connected
    std::uint64_t counts_from_ms = 0;
    bool has_all_tasks = false;
    std::set<std::string, std::less<>> tasks;
    std::map<std::string, Declaration> schedules;
  };
  Result<Worker> read_worker(MapFields& in);
  const Worker* deciding_worker(const std::string& id) const;
  bool is_withdrawn(const ScheduleInfo& schedule) const;
  Result<void> apply(const std::string& id, const Worker& worker, bool is_start);
  Result<void> withdraw(const std::string& id, const std::string& reason);
  // Continues after an error, and returns the first.
  Result<void> reconcile();

  JobEngine& engine_;
  Scheduler& scheduler_;
  std::vector<std::string>& notes_;
  std::map<std::string, Worker> workers_;
  std::uint64_t began_at_ms_;
  std::uint64_t connections_ = 0;
  std::uint64_t check_at_ms_ = k_nil;
  std::string problem_;  // as last reported
};

}  // namespace varve::tay
