// SPDX-License-Identifier: MIT OR Apache-2.0
#include "tay/state/ready_index.hpp"

#include <algorithm>
#include <tuple>
#include <utility>

namespace varve::tay {

bool runs_before(const Job& a, const Job& b) {
  return std::tie(a.eligible_at, a.available_sequence, a.id) <
         std::tie(b.eligible_at, b.available_sequence, b.id);
}

std::uint64_t ReadyIndex::group_of(const Job& job) const {
  return group(kind_ == Kind::by_worker_and_queue ? job.worker : 0,
               kind_ == Kind::waiting ? 0 : job.queue);
}

// Moves the gap up or down to where the job belongs, and puts the job there.
void ReadyIndex::settle(const JobList& jobs, Heap& heap, std::size_t gap, std::uint32_t index) {
  const auto fill = [&](std::uint32_t with) {
    heap[gap] = with;
    positions_[with] = static_cast<std::uint32_t>(gap + 1);
  };
  for (; gap != 0 && runs_before(jobs[index], jobs[heap[(gap - 1) / 2]]); gap = (gap - 1) / 2) {
    fill(heap[(gap - 1) / 2]);
  }
  for (std::size_t child = 2 * gap + 1; child < heap.size(); child = 2 * gap + 1) {
    if (child + 1 < heap.size() && runs_before(jobs[heap[child + 1]], jobs[heap[child]])) {
      ++child;
    }
    if (!runs_before(jobs[heap[child]], jobs[index])) {
      break;
    }
    fill(heap[child]);
    gap = child;
  }
  fill(index);
}

void ReadyIndex::add(const JobList& jobs, std::uint32_t index) {
  const JobState state = jobs[index].state;
  const bool waits = state == JobState::scheduled || state == JobState::retryable;
  if (kind_ == Kind::waiting ? waits : state == JobState::available) {
    positions_.resize(jobs.size());
    Heap& heap = heaps_[group_of(jobs[index])];
    heap.push_back(index);
    settle(jobs, heap, heap.size() - 1, index);
  }
}

void ReadyIndex::remove(const JobList& jobs, std::uint32_t index) {
  if (index >= positions_.size() || positions_[index] == 0) {
    return;
  }
  const std::size_t gap = std::exchange(positions_[index], 0) - 1;
  const auto found = heaps_.find(group_of(jobs[index]));
  Heap& heap = found->second;
  const std::uint32_t last = heap.back();
  heap.pop_back();
  if (heap.empty()) {
    heaps_.erase(found);
  } else if (last != index) {
    settle(jobs, heap, gap, last);
  }
}

std::optional<std::uint32_t> ReadyIndex::first(std::uint64_t low, std::uint64_t high) const {
  const auto found = heaps_.lower_bound(low);
  return found != heaps_.end() && found->first <= high ? std::optional(found->second.front())
                                                       : std::nullopt;
}

}  // namespace varve::tay
