// SPDX-License-Identifier: MIT OR Apache-2.0
// Which jobs hold each lock, and which available jobs wait for it.
//
// The waiting jobs of a lock are in *lanes*, one for each kind of job that a worker or a policy can
// distinguish. Only the oldest job of each lane of a free lock is a *candidate*, and enters the
// engine's indexes. The other jobs thus cost nothing when a job is chosen, and a lane that cannot
// start blocks no other.
//
// A job that a crash has interrupted *reserves* its lock, also while it waits for its retry. No
// later job is then a candidate.
#pragma once

#include <compare>
#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <tuple>
#include <vector>

#include "tay/state/job_table.hpp"

namespace varve::tay {

// Not thread-safe. A job is removed before it changes, and added again afterwards.
class LockTable {
 public:
  struct Waiter {
    Waiter(const Job& job, std::uint32_t job_index, bool has_long_list, bool has_reserved)
        : inserted_at(job.inserted_at),
          yields(!has_reserved),
          eligible_at(job.eligible_at),
          order(job.available_sequence),
          index(job_index),
          lane(job.worker, job.queue, has_long_list) {}
    auto operator<=>(const Waiter&) const = default;

    std::uint64_t inserted_at;
    bool yields;  // decides among the jobs of one millisecond, since a retry changes the next two
    std::uint64_t eligible_at;
    std::uint64_t order;
    std::uint32_t index;
    std::tuple<std::uint32_t, std::uint32_t, bool> lane;
  };

  void add(const std::string& key, const Waiter& waiter);
  // Ignores a job that does not wait.
  void remove(const std::string& key, const Waiter& waiter);
  // The oldest first; empty while the lock is held.
  std::vector<std::uint32_t> candidates(const std::string& key) const;

  // A job has at most one reservation, which is independent of add() and remove().
  void reserve(const std::string& key, const Waiter& waiter);
  void end_reservation(std::uint32_t job_index);
  // The lock; null if the job has reserved none.
  const std::string* reserved_by(std::uint32_t job_index) const;

  // A lock has several holders only if a server that ignores locks has started them.
  void acquire(const std::string& key, const Id& job);
  void release(const Id& job);
  // Null if the lock is free, or the job holds none.
  const Id* holder_of(const std::string& key) const;
  const std::string* held_by(const Id& job) const;

 private:
  struct Lock {
    std::set<Id> holders;
    std::set<Waiter> reservations;
    std::map<decltype(Waiter::lane), std::set<Waiter>> lanes;  // none is empty
  };
  using Locks = std::map<std::string, Lock>;
  void drop_if_unused(Locks::iterator lock);

  Locks locks_;
  std::map<Id, std::string> held_;
  std::map<std::uint32_t, std::string> reserved_;  // by the job's index
};

}  // namespace varve::tay
