// SPDX-License-Identifier: MIT OR Apache-2.0
// Renaming and allocating on file systems that lack rename flags, hard links or fallocate.
#include <gtest/gtest.h>

#include <cerrno>

#include "base/bytes.hpp"
#include "tests/sim/crash.hpp"

namespace varve::io {
namespace {

class Fallbacks : public ::testing::TestWithParam<Mount> {
 protected:
  void SetUp() override {
    ASSERT_TRUE(files.put("/old", base::as_bytes("old")));
    ASSERT_TRUE(files.put("/taken", base::as_bytes("taken")));
    ASSERT_TRUE(files.put("/tree/file", base::as_bytes("file")));
    ASSERT_TRUE(files.add_directory("/empty"));
    files.settle();
  }
  SimulatedFileSystem files{SimulatedFileSystem::Options{.mount = GetParam()}};
  std::unique_ptr<Directory> root = files.open_directory("/").value();
};

TEST_P(Fallbacks, RenameNeverReplacesAFileOrDirectory) {
  const std::uint64_t before = files.hash();
  for (const char* from : {"old", "tree"}) {
    for (const char* to : {"taken", "empty"}) {
      EXPECT_EQ(root->rename_no_replace(from, *root, to).error().system_errno, EEXIST);
      EXPECT_EQ(root->rename_under_lock(from, to).error().system_errno, EEXIST);
    }
  }
  EXPECT_EQ(files.hash(), before);
  ASSERT_TRUE(root->rename_no_replace("old", *root, "new"));
  ASSERT_TRUE(root->rename_no_replace("tree", *root, "wood"));
  EXPECT_EQ(files.paths(),
            (std::vector<std::string>{"empty/", "new", "taken", "wood/", "wood/file"}));
}

TEST_P(Fallbacks, ACrashDuringARenameNeverLosesTheFile) {
  ASSERT_TRUE(root->rename_no_replace("old", *root, "new"));
  const auto report = for_each_crash(files.recording(), {}, [](const CrashState& state) {
    const auto after = state.restart();
    EXPECT_TRUE(after->get("/old") || after->get("/new")) << to_text(state.selection);
    return true;
  });
  EXPECT_GT(report.states, 1U);
}

TEST_P(Fallbacks, ACrashDuringARenameUnderLockLeavesOneName) {
  ASSERT_TRUE(root->rename_under_lock("old", "new"));
  const auto report = for_each_crash(files.recording(), {}, [](const CrashState& state) {
    const auto after = state.restart();
    EXPECT_NE(after->get("/old").has_value(), after->get("/new").has_value());
    return true;
  });
  EXPECT_GT(report.states, 1U);
}

TEST_P(Fallbacks, AllocateExtendsWithZerosAndReserveChangesNothing) {
  const auto file = root->open_file("old", OpenMode::read_write).value();
  ASSERT_TRUE(file->reserve(3, 100));
  ASSERT_TRUE(file->allocate(1, 5));
  EXPECT_EQ(base::as_text(files.get("/old").value()), std::string_view("old\0\0\0", 6));
}

TEST_P(Fallbacks, ExchangeSwapsTwoEntriesOrIsUnsupported) {
  const auto exchanged = root->exchange("old", "tree");
  EXPECT_EQ(exchanged ? 0 : exchanged.error().system_errno,
            GetParam() == Mount::local ? 0 : ENOTSUP);
  EXPECT_TRUE(files.get(exchanged ? "/old/file" : "/tree/file"));
  EXPECT_TRUE(files.get(exchanged ? "/tree" : "/old"));
}

INSTANTIATE_TEST_SUITE_P(EveryMount, Fallbacks,
                         ::testing::Values(Mount::local, Mount::nfs, Mount::fuse));

}  // namespace
}  // namespace varve::io
