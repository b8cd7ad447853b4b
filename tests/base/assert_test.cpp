// SPDX-License-Identifier: MIT OR Apache-2.0
#include "base/assert.hpp"

#include <gtest/gtest.h>

#include <cstdlib>

#include "tests/support.hpp"

namespace varve::test {
namespace {

TEST(Assertions, AreOnInTheTests) {
  EXPECT_DEATH(VARVE_ASSERT(1 + 1 == 3), "assertion failed: 1 . 1 == 3");
}

// The test starts itself again, because the environment is read only once. A death test would do so
// without the emulator.
TEST(Assertions, DoNotAbortOtherPrograms) {
  if (std::getenv("VARVE_TEST_IS_OTHER_PROGRAM") != nullptr) {
    VARVE_ASSERT(1 + 1 == 3);
    return;
  }
  const char* const emulator = std::getenv("VARVE_TEST_EMULATOR");
  const RunResult other = run_command({"env", "-u", "GTEST_TOTAL_SHARDS", "-u", "GTEST_SHARD_INDEX",
                                       "VARVE_ASSERTIONS=", "VARVE_TEST_IS_OTHER_PROGRAM=1",
                                       emulator != nullptr ? emulator : "env",
                                       fs::read_symlink("/proc/self/exe").string(),
                                       "--gtest_filter=Assertions.DoNotAbortOtherPrograms"});
  EXPECT_EQ(other.exit_code, 0) << other.err;
  EXPECT_TRUE(other.out.contains("] 1 test.")) << other.out;
}

}  // namespace
}  // namespace varve::test
