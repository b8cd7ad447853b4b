// SPDX-License-Identifier: MIT OR Apache-2.0
// Stores and arenas in directories that their user may not search or list.
#include <unistd.h>

#include "tests/arena/transactions.hpp"
#include "tests/arena/writer_support.hpp"
#include "tests/support.hpp"
#include "varve/arena.hpp"

namespace varve::arena {
namespace {

using namespace test;
namespace fs = std::filesystem;

// Works in a scratch directory as a user to whom permissions apply: as another one if root runs it.
class ClosedDirectory : public ::testing::Test {
 protected:
  void SetUp() override {
    if (::geteuid() == 0) {
      constexpr ::uid_t k_somebody = 1001;
      ASSERT_EQ(::chown((scratch_ / ".").c_str(), k_somebody, ::gid_t(-1)), 0);
      ASSERT_EQ(::seteuid(k_somebody), 0);
    }
    fs::create_directory(above_);
  }
  void TearDown() override {
    for (const fs::path& closed : closed_) {
      fs::permissions(closed, fs::perms::owner_all);
    }
    ASSERT_EQ(::seteuid(::getuid()), 0);
    fs::current_path(before_);
  }

  void init(const char* name, bool bare) {
    WriteRequest request;
    if (bare) {
      request.options["bare"] = "1";
    }
    ASSERT_TRUE(format().init(files_, (above_ / name).string(), request));
  }
  // Goes into `working`, and takes rights from a directory above it.
  void close_above(const fs::path& working, const fs::path& closed, fs::perms left) {
    fs::current_path(working);
    fs::permissions(closed, left);
    closed_.insert(closed_.begin(), closed);
  }
  static void expect_refused(const std::string& path) {
    const auto journal = Journal::open(io::posix_file_system(), path, {});
    ASSERT_FALSE(journal);
    EXPECT_EQ(exit_code(journal.error()), 77);
    EXPECT_NE(journal.error().message.find("may contain the store's lock"), std::string::npos);
    EXPECT_FALSE(fs::exists(".hms.lock"));
  }

  varve::test::ScratchDirectory scratch_;
  fs::path above_ = scratch_ / "above";
  fs::path before_ = fs::current_path();
  std::vector<fs::path> closed_;
  io::FileSystem& files_ = io::posix_file_system();
};

TEST_F(ClosedDirectory, AStoreInItIsWrittenTo) {
  init("store", false);
  close_above(above_ / "store", above_, fs::perms::none);
  {
    const auto journal = Journal::open(files_, ".", {});
    ASSERT_TRUE(journal) << journal.error().text();
    Transactions source(3, false);
    ASSERT_TRUE((*journal)->append(base::as_bytes(source.next())));
  }
  const WriteRequest request;
  EXPECT_TRUE(format().recover(files_, ".", request));
  EXPECT_TRUE(format().compact(files_, ".", request));
  EXPECT_TRUE(format().backup(files_, ".", (scratch_ / "copy").string(), request));
}

TEST_F(ClosedDirectory, ABareArenaInItIsWrittenTo) {
  init("bare", true);
  close_above(above_ / "bare", above_, fs::perms::none);
  const auto journal = Journal::open(files_, ".", {});
  EXPECT_TRUE(journal) << journal.error().text();
}

TEST_F(ClosedDirectory, TheArenaOfAStoreThatCannotBeListedIsReadAndNotWrittenTo) {
  init("store", false);
  const fs::path arena = above_ / "store/vectors_data.bin";
  fs::create_symlink(arena, scratch_ / "link");
  close_above(arena, above_ / "store", fs::perms::owner_exec);
  for (const std::string& path : {std::string("."), (scratch_ / "link").string(), arena.string()}) {
    EXPECT_EQ(verify(files_, path).report.verdict, Verdict::clean) << path;
    expect_refused(path);
  }
}

TEST_F(ClosedDirectory, TheArenaOfAStoreThatCannotBeSearchedIsReadAndNotWrittenTo) {
  init("store", false);
  close_above(above_ / "store/vectors_data.bin", above_ / "store", fs::perms::none);
  EXPECT_EQ(verify(files_, ".").report.verdict, Verdict::clean);
  expect_refused(".");
}

}  // namespace
}  // namespace varve::arena
