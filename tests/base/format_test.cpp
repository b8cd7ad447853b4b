// SPDX-License-Identifier: MIT OR Apache-2.0
#include "base/format.hpp"

#include <gtest/gtest.h>

#include <cstdint>
#include <limits>
#include <string>
#include <vector>

namespace varve::base {
namespace {

TEST(FormatText, ADoubleHasAnExponentOnlyIfItIsVerySmallOrLarge) {
  EXPECT_EQ(base::format("{} {} {} {}", 100000.0, 0.0001, 0.1, -0.0), "100000 0.0001 0.1 -0");
  EXPECT_EQ(base::format("{} {}", 1e15, 1e16), "1000000000000000 1e+16");
  EXPECT_EQ(base::format("{1} {0}", 0.00009, -1.5e300), "-1.5e+300 9e-05");
  EXPECT_EQ(decimal(-std::numeric_limits<double>::min()), "-2.2250738585072014e-308");
  EXPECT_EQ(decimal(-0.00012345678901234567), "-0.00012345678901234567");
  EXPECT_EQ(decimal(std::numeric_limits<double>::infinity()), "inf");
}

TEST(FormatText, ADoubleObeysItsSpecification) {
  EXPECT_EQ(base::format("{:.2f}|{:>6.1f}|{:.{}f}", 1e5, 2.25, 0.5, 3), "100000.00|   2.2|0.500");
}

TEST(FormatText, TextStaysAsItIs) {
  const std::string text("{a}\xff\0b", 6);
  EXPECT_EQ(base::format("{}", text), text);
  EXPECT_EQ(format_runtime(std::string("{1}{0}"), text, 7), "7" + text);
}

TEST(FormatText, JoinSeparatesEmptyItemsToo) {
  EXPECT_EQ(join(std::vector<std::string>{}, ", "), "");
  EXPECT_EQ(join(std::vector<std::string>{"", "a", ""}, ", "), ", a, ");
  EXPECT_EQ(join(std::vector<std::uint8_t>{65, 0}, "-"), "65-0");
}

}  // namespace
}  // namespace varve::base
