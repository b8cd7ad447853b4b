// SPDX-License-Identifier: MIT OR Apache-2.0
#include "tay/queue/engine/key_table.hpp"

#include <algorithm>
#include <iterator>
#include <string>

#include "tay/payload/job_options.hpp"

namespace varve::tay {

namespace {

// Stored ids depend on this, and on the size of a Key.
constexpr std::byte k_keyed_id_mark{0x6b};

}  // namespace

Id keyed_job_id(std::string_view task, std::string_view key, const Id& random) {
  Id out = random;
  const Id digest = derived_job_id("unique", std::string(task) + '\0' + std::string(key));
  std::ranges::copy(KeyTable::key_of(digest), out.begin());
  out.front() = k_keyed_id_mark;
  return out;
}

bool has_key_mark(const Id& id) { return id.front() == k_keyed_id_mark; }

KeyTable::Key KeyTable::key_of(const Id& id) {
  Key out;
  std::copy_n(id.begin(), out.size(), out.begin());
  return out;
}

void KeyTable::update(const Id& id, const Job* job, bool is_free) {
  if (!is_free || (job != nullptr && job->state == JobState::executing)) {
    running_.insert(id);
  } else {
    running_.erase(id);
  }
  if (job == nullptr) {
    return;
  }
  if (const Entry entry(key_of(id), job->inserted_at, id); is_terminal(job->state)) {
    live_.erase(entry);
  } else {
    live_.insert(entry);
  }
}

std::optional<Id> KeyTable::oldest(const Id& id) const {
  const auto first = live_.lower_bound(Entry(key_of(id), 0, Id{}));
  if (first == live_.end() || std::get<Key>(*first) != key_of(id)) {
    return std::nullopt;
  }
  return std::get<Id>(*first);
}

std::optional<Id> KeyTable::newest(const Id& id) const {
  const auto end = live_.lower_bound(Entry(key_of(id), k_nil, Id{}));
  if (end == live_.begin() || std::get<Key>(*std::prev(end)) != key_of(id)) {
    return std::nullopt;
  }
  return std::get<Id>(*std::prev(end));
}

std::optional<Id> KeyTable::blocker_of(const Job& job) const {
  const Key key = key_of(job.id);
  Id lowest{};
  std::ranges::copy(key, lowest.begin());
  for (auto one = running_.lower_bound(lowest); one != running_.end() && key_of(*one) == key;
       ++one) {
    if (*one != job.id) {
      return *one;
    }
  }
  const auto first = live_.lower_bound(Entry(key, 0, Id{}));
  if (first == live_.end() || *first >= Entry(key, job.inserted_at, job.id)) {
    return std::nullopt;
  }
  return std::get<Id>(*first);
}

}  // namespace varve::tay
