// SPDX-License-Identifier: MIT OR Apache-2.0
// Which jobs are to run next, and which wait for their time (section 15, "Order of ready jobs").
#pragma once

#include <compare>
#include <cstdint>
#include <optional>
#include <set>
#include <vector>

#include "tay/state/job_table.hpp"

namespace varve::tay {

// Holds indexes into JobTable::jobs(). A job is removed before an event changes it, and added
// again behind that.
class ReadyIndex {
 public:
  // With `by_worker`, available jobs are also indexed by their worker key.
  explicit ReadyIndex(bool by_worker = false) : by_worker_(by_worker) {}
  bool by_worker() const { return by_worker_; }

  void add(const Job& job, std::uint32_t index);
  void remove(const Job& job, std::uint32_t index);

  // The first available job of a queue (its number in the table), however late it becomes eligible.
  std::optional<std::uint32_t> first_ready(std::uint32_t queue) const;
  // The same among the jobs of one worker key, in all queues.
  std::optional<std::uint32_t> first_ready_of_worker(std::uint32_t worker) const;
  // The scheduled or retryable job that becomes due first.
  std::optional<std::uint32_t> first_waiting() const;

 private:
  struct Entry {
    std::uint64_t eligible_at = 0;
    std::uint64_t order = 0;  // available_sequence; 0 while waiting
    Id id{};
    std::uint32_t index = 0;
    friend auto operator<=>(const Entry&, const Entry&) = default;
  };
  static Entry entry_of(const Job& job, std::uint32_t index) {
    return {job.eligible_at, job.available_sequence, job.id, index};
  }
  using Sets = std::vector<std::set<Entry>>;  // by the number of a key
  template <class Change>
  void change_sets(const Job& job, Change change);
  static std::optional<std::uint32_t> first_of(const Sets& sets, std::uint32_t key);

  bool by_worker_;
  Sets of_queue_;
  Sets of_worker_;
  std::set<Entry> waiting_;
};

}  // namespace varve::tay
