// SPDX-License-Identifier: MIT OR Apache-2.0
// Payloads are copied because a pread takes several times as long as a read from memory, and mmap
// would turn a bad sector into SIGBUS.
#include "arena/log/recent_records.hpp"

#include <algorithm>

namespace varve::arena {

void RecentRecords::add(std::uint64_t number, base::ByteSpan payload) {
  keep_only({0, number});
  if (first_ + entries_.size() != number) {
    entries_.clear();
    first_ = number;
  }
  const std::size_t size = payload.size() <= k_max_record_bytes ? payload.size() : 0;
  if (size != 0 && !ring_) {
    ring_ = std::make_unique_for_overwrite<std::byte[]>(k_max_bytes);
  }
  std::uint64_t at = entries_.empty() ? 0 : entries_.back().at + entries_.back().size;
  if (const std::size_t rest = k_max_bytes - at % k_max_bytes; size > rest) {
    at += rest;  // no payload wraps
  }
  while (!entries_.empty() &&
         (entries_.size() == k_max_records || at + size - entries_.front().at > k_max_bytes)) {
    forget_oldest();
  }
  entries_.push_back({at, size});
  std::ranges::copy(payload.first(size), ring_.get() + at % k_max_bytes);
}

void RecentRecords::keep_only(RecordNumbers numbers) {
  while (!entries_.empty() && first_ + entries_.size() > numbers.end) {
    entries_.pop_back();
  }
  while (!entries_.empty() && first_ < numbers.first) {
    forget_oldest();
  }
}

void RecentRecords::forget_oldest() {
  entries_.pop_front();
  ++first_;
}

}  // namespace varve::arena
