// SPDX-License-Identifier: MIT OR Apache-2.0
#include "store/backup/backup_pace.hpp"

#include <algorithm>
#include <utility>

namespace varve::store {

std::chrono::microseconds wait_for_cost(const BackupCost& cost) {
  constexpr int k_wait_per_processor_time = 10;
  constexpr std::chrono::microseconds k_wait_per_byte{2};
  const auto for_bytes = k_wait_per_byte * static_cast<std::int64_t>(cost.written_bytes);
  return std::clamp<std::chrono::microseconds>(
      std::max(cost.processor_time * k_wait_per_processor_time, for_bytes), k_min_backup_wait,
      k_max_backup_wait);
}

std::chrono::microseconds BackupPace::wait_after(const BackupCost& run, std::uint64_t grown_bytes) {
  // A compaction or a pause makes one run expensive, and says nothing about the next.
  const BackupCost previous = std::exchange(previous_, run).value_or(run);
  const std::uint64_t repeated_bytes = run.written_bytes - std::min(run.written_bytes, grown_bytes);
  return wait_for_cost({.processor_time = std::min(run.processor_time, previous.processor_time),
                        .written_bytes = std::min(repeated_bytes, previous.written_bytes)});
}

}  // namespace varve::store
