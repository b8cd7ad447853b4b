// SPDX-License-Identifier: MIT OR Apache-2.0
#include "engine/line_fields.hpp"

#include <gtest/gtest.h>

namespace varve::model {
namespace {

std::optional<std::uint64_t> integer_in(const std::string& json) {
  simdjson::dom::parser parser;
  return line_integer<std::uint64_t>(parser.parse(json).value());
}

TEST(LineInteger, TakesIntegersOfAnySizeAndOnlyExactFloats) {
  EXPECT_EQ(integer_in("9007199254740993"), 9007199254740993U);
  EXPECT_EQ(integer_in("18446744073709551615"), UINT64_MAX);
  EXPECT_EQ(integer_in(R"("18446744073709551615")"), UINT64_MAX);
  EXPECT_EQ(integer_in("7.0"), 7U);
  EXPECT_EQ(integer_in("7.5"), std::nullopt);
  EXPECT_EQ(integer_in("9007199254740993.0"), std::nullopt);
  EXPECT_EQ(integer_in("-1"), std::nullopt);
}

}  // namespace
}  // namespace varve::model
