// SPDX-License-Identifier: MIT OR Apache-2.0
#include "tay/read/sequence_gaps.hpp"

#include <algorithm>
#include <iterator>

namespace varve::tay {

void SequenceSet::add(std::uint64_t from, std::uint64_t to) {
  if (from >= to) {
    return;
  }
  auto next = ranges_.upper_bound(from);
  if (next != ranges_.begin() && std::prev(next)->second >= from) {
    from = std::prev(next)->first;
  }
  std::uint64_t& end = ranges_[from];
  end = std::max(end, to);
  while (next != ranges_.end() && next->first <= end) {
    end = std::max(end, next->second);
    next = ranges_.erase(next);
  }
}

void SequenceSet::remove(std::uint64_t from, std::uint64_t to) {
  auto range = ranges_.upper_bound(from);
  if (range != ranges_.begin()) {
    --range;
  }
  while (range != ranges_.end() && range->first < to) {
    const auto [begin, end] = *range;
    range = ranges_.erase(range);
    add(begin, std::min(end, from));
    add(std::max(begin, to), end);
  }
}

bool SequenceSet::has(std::uint64_t sequence) const {
  const auto next = ranges_.upper_bound(sequence);
  return next != ranges_.begin() && sequence < std::prev(next)->second;
}

std::uint64_t SequenceSet::count_without(const SequenceSet& other) const {
  std::uint64_t total = 0;
  auto taken = other.ranges_.begin();
  for (const auto& [from, to] : ranges_) {
    total += to - from;
    while (taken != other.ranges_.end() && taken->second <= from) {
      ++taken;
    }
    for (auto part = taken; part != other.ranges_.end() && part->first < to; ++part) {
      total -= std::min(part->second, to) - std::max(part->first, from);
      taken = part;  // it may reach into the next range
    }
  }
  return total;
}

void SequenceGaps::missing(std::uint64_t from, std::uint64_t to, bool hurt) {
  missing_.add(from, to);
  if (hurt) {
    hurt_.add(from, to);
  }
}

void SequenceGaps::forget(std::uint64_t from, std::uint64_t to) {
  missing_.remove(from, to);
  hurt_.remove(from, to);
}

}  // namespace varve::tay
