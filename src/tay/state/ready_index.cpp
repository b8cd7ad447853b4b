// SPDX-License-Identifier: MIT OR Apache-2.0
#include "tay/state/ready_index.hpp"

namespace varve::tay {

template <class Change>
void ReadyIndex::change_sets(const Job& job, Change change) {
  const auto change_one = [&change](Sets& sets, std::uint32_t key) {
    if (key >= sets.size()) {
      sets.resize(key + std::size_t{1});
    }
    change(sets[key]);
  };
  if (job.state == JobState::available) {
    change_one(of_queue_, job.queue);
    if (by_worker_) {
      change_one(of_worker_, job.worker);
    }
  } else if (job.state == JobState::scheduled || job.state == JobState::retryable) {
    change(waiting_);
  }
}

void ReadyIndex::add(const Job& job, std::uint32_t index) {
  change_sets(job, [&](std::set<Entry>& set) { set.insert(entry_of(job, index)); });
}

void ReadyIndex::remove(const Job& job, std::uint32_t index) {
  change_sets(job, [&](std::set<Entry>& set) { set.erase(entry_of(job, index)); });
}

std::optional<std::uint32_t> ReadyIndex::first_of(const Sets& sets, std::uint32_t key) {
  if (key >= sets.size() || sets[key].empty()) {
    return std::nullopt;
  }
  return sets[key].begin()->index;
}

std::optional<std::uint32_t> ReadyIndex::first_ready(std::uint32_t queue) const {
  return first_of(of_queue_, queue);
}

std::optional<std::uint32_t> ReadyIndex::first_ready_of_worker(std::uint32_t worker) const {
  return first_of(of_worker_, worker);
}

std::optional<std::uint32_t> ReadyIndex::first_waiting() const {
  return waiting_.empty() ? std::nullopt : std::optional(waiting_.begin()->index);
}

}  // namespace varve::tay
