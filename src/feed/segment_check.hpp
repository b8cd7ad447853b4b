// SPDX-License-Identifier: MIT OR Apache-2.0
// Finds the damage that neither the recorder nor the exporter meets, while the server still has the
// lost events. It verifies all segments once a day, and after a failure that damage may explain.
// At a start it verifies only those that were written since the last such pass.
#pragma once

#include <atomic>
#include <cstdint>

#include "feed/archive_home.hpp"

namespace varve::feed {

class SegmentCheck {
 public:
  // The references outlive the object.
  SegmentCheck(serve::RecordWorld& world, ArchiveHome& home) : world_(world), home_(home) {}

  // Asks for a pass over all segments. Any thread may call it.
  void suspect_damage() { is_suspected_ = true; }
  // For one thread. Errors: ErrorCode::damaged or ErrorCode::unsupported for such a verdict, and
  // those of reading.
  Result<void> run_if_due();

 private:
  Result<void> verify(const std::string& path, bool is_quick) const;
  Result<void> check_since(std::int64_t time_us) const;

  serve::RecordWorld& world_;
  ArchiveHome& home_;
  std::atomic<bool> is_suspected_ = false;
  bool has_run_ = false;
  // Steady times.
  std::int64_t due_us_ = 0;
  std::int64_t believes_suspicion_us_ = 0;
};

}  // namespace varve::feed
