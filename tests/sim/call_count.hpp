// SPDX-License-Identifier: MIT OR Apache-2.0
// What some work asks of the simulated file system, for tests that compare costs at two sizes.
#pragma once

#include <algorithm>
#include <cstddef>
#include <ostream>
#include <vector>

#include "tests/sim/simulated.hpp"

namespace varve::test {

struct CallCount {
  std::size_t calls = 0;
  std::size_t listings = 0;  // among them; each reads the identities of all entries

  // Of the calls since the trace was started.
  static CallCount of(const io::SimulatedFileSystem& files) {
    const std::vector<io::Call> trace = files.trace();
    return {trace.size(), static_cast<std::size_t>(
                              std::ranges::count(trace, io::CallKind::list, &io::Call::kind))};
  }
  bool operator==(const CallCount&) const = default;
  friend std::ostream& operator<<(std::ostream& out, const CallCount& count) {
    return out << count.calls << " calls with " << count.listings << " listings";
  }
};

}  // namespace varve::test
