// SPDX-License-Identifier: MIT OR Apache-2.0
#pragma once

#include <cstdint>

namespace varve::test {

// While it exists, operator new fails on all threads after `successes` allocations: once, or from
// then on.
class FailingAllocations {
 public:
  FailingAllocations(std::int64_t successes, bool lasting);
  ~FailingAllocations();
  FailingAllocations(const FailingAllocations&) = delete;
  FailingAllocations& operator=(const FailingAllocations&) = delete;

  // Whether the latest of these objects made an allocation fail.
  static bool struck();
  // False under ThreadSanitizer, whose operator new cannot be replaced.
  static bool available();
};

}  // namespace varve::test
