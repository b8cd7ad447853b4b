// SPDX-License-Identifier: MIT OR Apache-2.0
// The payloads that a writer has appended last, in a ring of a fixed size.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>

#include "base/bytes.hpp"
#include "varve/arena.hpp"

namespace varve::arena {

// Not thread-safe.
class RecentRecords {
 public:
  static constexpr std::size_t k_max_bytes = std::size_t{4} << 20;
  // Bounds the index of tiny records to 1 MiB.
  static constexpr std::size_t k_max_records = std::size_t{64} << 10;
  // A larger one would displace many others.
  static constexpr std::size_t k_max_record_bytes = std::size_t{256} << 10;

  // Forgets this number and all later ones, and keeps a copy of the payload unless it is empty or
  // too large. The oldest records make way for it.
  void add(std::uint64_t number, base::ByteSpan payload);
  // Forgets all other records.
  void keep_only(RecordNumbers numbers);
  // Empty if the record is not here. Valid until the next add().
  base::ByteSpan find(std::uint64_t number) const {
    if (number < first_ || number - first_ >= entries_.size()) {
      return {};
    }
    const Entry& entry = entries_[number - first_];
    return entry.size == 0 ? base::ByteSpan()
                           : base::ByteSpan(ring_.get() + entry.at % k_max_bytes, entry.size);
  }

 private:
  struct Entry {
    std::uint64_t at = 0;  // keeps ascending where the ring wraps
    std::size_t size = 0;
  };

  void forget_oldest();

  std::unique_ptr<std::byte[]> ring_;  // its pages take memory only once they are used
  std::deque<Entry> entries_;          // of consecutive records
  std::uint64_t first_ = 0;            // the number of the first entry
};

}  // namespace varve::arena
