// SPDX-License-Identifier: MIT OR Apache-2.0
// Which jobs are to run next, and which wait for their time (section 15, "Order of ready jobs").
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <vector>

#include "tay/state/job_table.hpp"

namespace varve::tay {

// Whether `a` is to run, or to become available, before `b`.
bool runs_before(const Job& a, const Job& b);

// Jobs in groups, each a binary heap of indexes into a JobList: 8 bytes per job. A job is removed
// before it changes, and added again afterwards.
class ReadyIndex {
 public:
  enum class Kind : std::uint8_t {
    waiting,  // scheduled and retryable jobs, in group 0; the others hold available jobs
    by_queue,
    by_worker_and_queue,
  };
  explicit ReadyIndex(Kind kind) : kind_(kind) {}

  // From the numbers of the keys in the table, with 0 for a key that the kind does not use.
  static std::uint64_t group(std::uint32_t worker, std::uint32_t queue) {
    return std::uint64_t{worker} << 32 | queue;
  }

  // Both ignore a job that does not belong in the index.
  void add(const JobList& jobs, std::uint32_t index);
  void remove(const JobList& jobs, std::uint32_t index);

  // The first job of the lowest group in [low, high] that has any.
  std::optional<std::uint32_t> first(std::uint64_t low, std::uint64_t high) const;
  // Calls `take` with the first job of each such group.
  template <class Take>
  void for_each_first(std::uint64_t low, std::uint64_t high, Take take) const {
    any_first(low, high, [&take](std::uint32_t index) {
      take(index);
      return false;
    });
  }
  // The same until `take` returns true. Returns whether it has.
  template <class Take>
  bool any_first(std::uint64_t low, std::uint64_t high, Take take) const {
    for (auto at = heaps_.lower_bound(low); at != heaps_.end() && at->first <= high; ++at) {
      if (take(at->second.front())) {
        return true;
      }
    }
    return false;
  }

 private:
  using Heap = std::vector<std::uint32_t>;
  std::uint64_t group_of(const Job& job) const;
  void settle(const JobList& jobs, Heap& heap, std::size_t gap, std::uint32_t index);

  Kind kind_;
  std::map<std::uint64_t, Heap> heaps_;   // none is empty
  std::vector<std::uint32_t> positions_;  // by job: its position in its heap plus 1, or 0
};

}  // namespace varve::tay
