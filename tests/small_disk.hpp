// SPDX-License-Identifier: MIT OR Apache-2.0
// Tests that fill a real file system.
#pragma once

#include "tests/support.hpp"

// The first statement of a test. Runs the test again under tests/on-small-disk, where the rest of
// it finds an empty file system of `bytes` at small_disk(). Skips where none can be mounted.
#define VARVE_ON_SMALL_DISK(bytes)                                                     \
  do {                                                                                 \
    if (::varve::test::small_disk().empty()) {                                         \
      const auto varve_inner = ::varve::test::rerun_on_small_disk(bytes);              \
      if (varve_inner.exit_code == 77) {                                               \
        GTEST_SKIP() << varve_inner.err;                                               \
      }                                                                                \
      EXPECT_TRUE(varve_inner.exit_code == 0 && varve_inner.out.contains("] 1 test.")) \
          << varve_inner.out << varve_inner.err;                                       \
      return;                                                                          \
    }                                                                                  \
  } while (false)

namespace varve::test {

inline fs::path small_disk() {
  const char* path = std::getenv("VARVE_SMALL_DISK");
  return path == nullptr ? fs::path() : fs::path(path);
}

inline RunResult rerun_on_small_disk(std::uint64_t bytes) {
  const auto& test = *::testing::UnitTest::GetInstance()->current_test_info();
  const char* const emulator = std::getenv("VARVE_TEST_EMULATOR");
  return run_command({"env", "-u", "GTEST_TOTAL_SHARDS", "-u", "GTEST_SHARD_INDEX",
                      std::string(VARVE_TEST_SOURCE_DIR) + "/tests/on-small-disk",
                      std::to_string(bytes), emulator != nullptr ? emulator : "env",
                      fs::read_symlink("/proc/self/exe").string(),
                      std::string("--gtest_filter=") + test.test_suite_name() + '.' + test.name()});
}

// Takes all free space of the small disk but `leave_bytes`, with a file whose path it returns.
inline fs::path fill_small_disk(std::uint64_t leave_bytes = 0) {
  const fs::path ballast = small_disk() / "ballast";
  fs::remove(ballast);
  const std::uint64_t free = fs::space(small_disk()).available;
  write_file(ballast, std::string(free - std::min(free, leave_bytes), 'x'));
  return ballast;
}

}  // namespace varve::test
