// SPDX-License-Identifier: MIT OR Apache-2.0
// Counts the bytes that the process reads from files, from which the program estimates progress.
#pragma once

#include <atomic>
#include <cstdint>

namespace varve::io {

// Thread-safe. The counts only grow.
class ReadMeter {
 public:
  void count(std::uint64_t bytes) { read_.fetch_add(bytes, std::memory_order_relaxed); }
  // Announces reads beyond one pass over the store, such as those of scratch data.
  void expect(std::uint64_t bytes) { expected_.fetch_add(bytes, std::memory_order_relaxed); }
  // Announces that the whole store will be read this many more times.
  void expect_passes(unsigned passes) { passes_.fetch_add(passes, std::memory_order_relaxed); }

  std::uint64_t bytes_read() const { return read_.load(std::memory_order_relaxed); }
  std::uint64_t bytes_expected() const { return expected_.load(std::memory_order_relaxed); }
  std::uint64_t passes_expected() const { return passes_.load(std::memory_order_relaxed); }

 private:
  std::atomic<std::uint64_t> read_{0};
  std::atomic<std::uint64_t> expected_{0};
  std::atomic<std::uint64_t> passes_{0};
};

inline ReadMeter& read_meter() {
  static ReadMeter meter;
  return meter;
}

}  // namespace varve::io
