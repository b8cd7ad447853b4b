// SPDX-License-Identifier: MIT OR Apache-2.0
#include "jss/state/max_table.hpp"

#include <gtest/gtest.h>

#include <map>
#include <random>

#include "tests/sim/simulated.hpp"

namespace varve::jss {
namespace {

TEST(MaxTable, KeepsEachMaximumThroughSpillsAndFailedWrites) {
  io::SimulatedFileSystem disk({.record = false});
  const auto directory = disk.open_directory("/").value();
  MaxTable table(*directory, 64);
  std::map<std::uint64_t, MaxTable::Value> expected;
  std::mt19937_64 dice(1);
  unsigned failures = 0;
  for (int step = 0; step < 4000; ++step) {
    if (step % 200 == 0) {
      disk.set_fault(
          io::Fault{dice() % 4, io::FaultKind::io_error, false, io::mask_of(io::CallKind::write)});
    }
    const std::uint64_t key = (dice() % 1500) * 0x9E3779B97F4A7C15U;
    const MaxTable::Value value{dice() % 4, dice()};
    if (table.raise(key, value)) {
      expected[key] = std::max(expected[key], value);
    } else {
      ++failures;
    }
  }
  EXPECT_GT(failures, 10U);
  for (const auto& [key, value] : expected) {
    EXPECT_EQ(table.get(key).value(), value);
    EXPECT_EQ(table.get(key + 2).value(), MaxTable::Value());
  }
  EXPECT_TRUE(directory->list().value().empty());
}

}  // namespace
}  // namespace varve::jss
