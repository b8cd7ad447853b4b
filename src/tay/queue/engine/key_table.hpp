// SPDX-License-Identifier: MIT OR Apache-2.0
// The jobs that share a unique key. They run one at a time, in the order of their insertion.
//
// A key is the start of its jobs' ids, and thus needs no place in the format.
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <set>
#include <string_view>
#include <tuple>

#include "tay/state/job_table.hpp"

namespace varve::tay {

// The id for a job with a unique key: a mark, 9 bytes that derive from the task and the key, and
// the end of `random`.
Id keyed_job_id(std::string_view task, std::string_view key, const Id& random);
// A random id that has the mark by chance is alone in its key, and costs only its entry.
bool has_key_mark(const Id& id);

// An `id` stands for its key, and may be that of no job. Not thread-safe.
class KeyTable {
 public:
  // Call after each change of a job with the mark. `job` is null if it has expired. `is_free`: no
  // worker may be running its function.
  void update(const Id& id, const Job* job, bool is_free);

  // Among the key's jobs that have not ended.
  std::optional<Id> oldest(const Id& id) const;
  std::optional<Id> newest(const Id& id) const;
  // Another job of its key that is running, or is older and has not ended.
  std::optional<Id> blocker_of(const Job& job) const;

 private:
  using Key = std::array<std::byte, 10>;
  using Entry = std::tuple<Key, std::uint64_t, Id>;  // with the time of insertion
  friend Id keyed_job_id(std::string_view task, std::string_view key, const Id& random);
  static Key key_of(const Id& id);

  std::set<Entry> live_;
  std::set<Id> running_;
};

}  // namespace varve::tay
