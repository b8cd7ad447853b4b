// SPDX-License-Identifier: MIT OR Apache-2.0
// What `init` reported as made is there after a power cut.
#include <gtest/gtest.h>

#include <string>

#include "tests/sim/crash.hpp"
#include "varve/store.hpp"

namespace varve {
namespace {

TEST(Init, InDirectoriesThatNobodySyncedSurvivesAPowerCut) {
  for (const std::string name : {"arena", "tay", "jss"}) {
    const Format& format = *find_format(name);
    io::SimulatedFileSystem files;
    ASSERT_TRUE(files.open_directory("/").value()->make_directory("above", 0700));
    ASSERT_TRUE(files.open_directory("/above").value()->make_directory("data", 0700));
    ASSERT_TRUE(format.init(files, "/above/data/store", {})) << name;
    const auto report = io::for_each_crash(
        files.recording(), {.only_last_point = true}, [&](const io::CrashState& state) {
          EXPECT_EQ(format.detect(*state.restart(), "/above/data/store"), Confidence::by_content)
              << name;
          return true;
        });
    EXPECT_GT(report.states, 0U);
  }
}

}  // namespace
}  // namespace varve
