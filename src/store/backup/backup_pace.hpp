// SPDX-License-Identifier: MIT OR Apache-2.0
// How long `backup --follow` waits after a run, so that its cost stays a small share of the
// machine.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>

namespace varve::store {

inline constexpr std::chrono::seconds k_min_backup_wait{1};
inline constexpr std::chrono::minutes k_max_backup_wait{5};

// Of one run, or of the process so far.
struct BackupCost {
  std::chrono::microseconds processor_time{0};
  std::uint64_t written_bytes = 0;
};

// The longest of: a second, ten times the processor time, and the time in which the bytes average
// 0.5 MB/s; but at most five minutes.
std::chrono::microseconds wait_for_cost(const BackupCost& cost);

// Applies that to the part of a run's cost which a longer wait would save.
class BackupPace {
 public:
  // `grown_bytes`: what was added to the store's files since the last backup. These bytes have to
  // be written once at any pace; if they counted, each wait of a busy store would lengthen the
  // next.
  std::chrono::microseconds wait_after(const BackupCost& run, std::uint64_t grown_bytes);

 private:
  std::optional<BackupCost> previous_;
};

}  // namespace varve::store
