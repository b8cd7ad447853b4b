// SPDX-License-Identifier: MIT OR Apache-2.0
// A flush discards the journal's records. So a follower holds a signal (io/range_lock.hpp) for the
// next record that it needs, and an appender gives it time to read that record before a flush.
#pragma once

#include <cstdint>

namespace varve::kladde {

// `record` is counted as in RecordCount. The signals lie above those of store_open.cpp, and no two
// are adjacent.
constexpr std::uint64_t follower_signal(std::uint64_t record) {
  return (std::uint64_t{1} << 60) + 2 * record;
}

}  // namespace varve::kladde
