// SPDX-License-Identifier: MIT OR Apache-2.0
#include "base/assert.hpp"

#include <gtest/gtest.h>

#include <cstdlib>

namespace varve::test {
namespace {

TEST(Assertions, AreOnInTheTests) {
  EXPECT_DEATH(VARVE_ASSERT(1 + 1 == 3), "assertion failed: 1 . 1 == 3");
}

// This style starts the test program again, which then reads the changed environment.
TEST(Assertions, DoNotAbortOtherPrograms) {
  GTEST_FLAG_SET(death_test_style, "threadsafe");
  ::setenv("VARVE_ASSERTIONS", "", 1);
  EXPECT_EXIT((VARVE_ASSERT(1 + 1 == 3), std::_Exit(0)), testing::ExitedWithCode(0), "");
  ::setenv("VARVE_ASSERTIONS", "1", 1);
}

}  // namespace
}  // namespace varve::test
