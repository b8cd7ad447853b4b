// SPDX-License-Identifier: MIT OR Apache-2.0
#include "io/writer_guard.hpp"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "base/ensure.hpp"

namespace varve::io {
namespace {

TEST(WriterGuard, ABrokenInvariantStopsTheChangeAndPoisonsTheWriter) {
  WriterGuard guard("store");
  int writes = 0;
  const auto write = [&]() -> Result<void> {
    VARVE_ENSURE(writes == 0);
    ++writes;
    return {};
  };
  ASSERT_TRUE(guard.run(write));
  const Result<void> second = guard.run(write);
  ASSERT_FALSE(second);
  EXPECT_EQ(second.error().code, ErrorCode::poisoned);
  EXPECT_THAT(second.error().message, testing::HasSubstr("writes == 0"));
  EXPECT_EQ(writes, 1);
  EXPECT_FALSE(guard.usable());
}

TEST(WriterGuard, ARefusalLeavesTheWriterUsable) {
  WriterGuard guard("store");
  EXPECT_FALSE(guard.run([]() -> Result<void> { return fail(ErrorCode::limit, "size", "large"); }));
  EXPECT_TRUE(guard.usable());
}

}  // namespace
}  // namespace varve::io
