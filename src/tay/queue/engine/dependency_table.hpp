// SPDX-License-Identifier: MIT OR Apache-2.0
// Which jobs with an availability key may start, by the gates of section 20.2.
//
// An open gate admits all its jobs, and wakes those that wait for their retry after an interruption
// or an unavailable dependency. A closed gate admits nothing before its time, or while one of its
// jobs runs. Otherwise it admits the first of those *waiters*, or all its jobs if there is none.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "tay/queue/files/hold_file.hpp"
#include "tay/state/job_table.hpp"

namespace varve::tay {

// Not thread-safe. A job is removed before it changes, and added again afterwards. The answers
// change only when decide() is called for its key.
class DependencyTable {
 public:
  void add(const std::string& key, const Job& job);
  void remove(const std::string& key, const Job& job);
  // Returns the jobs for which admits() may have changed. A job on hold is not the first waiter,
  // because it would keep the gate closed.
  std::vector<Id> decide(const std::string& key, const JobTable& jobs, const Holds& holds,
                         std::uint64_t now_ms);
  bool admits(const std::string& key, const Id& job) const;

  std::vector<std::string> keys() const;
  // When one of the next two calls has an answer; k_nil if no time is known.
  std::uint64_t next_ms() const;
  // A key whose time has come, and which needs decide().
  std::optional<std::string> take_due_key(std::uint64_t now_ms);
  // A retryable job that an open gate wakes. Each is returned once.
  std::optional<Id> take_sleeper();

 private:
  struct Admission {
    bool admits_all = true;
    std::optional<Id> only_job;
    bool operator==(const Admission&) const = default;
  };
  struct Dependency {
    std::set<Id> available;
    std::set<Id> running;
    std::set<Id> sleepers;  // the retryable waiters
    std::set<std::tuple<std::uint64_t, std::uint64_t, Id>> waiters;
    Admission admission;
  };
  static Admission probe_of(const Dependency& dependency, const JobTable& jobs, const Holds& holds);

  std::map<std::string, Dependency> dependencies_;
  std::set<std::pair<std::uint64_t, std::string>> timers_;
  std::set<std::string> waking_;  // the keys with an open gate and sleepers
};

}  // namespace varve::tay
