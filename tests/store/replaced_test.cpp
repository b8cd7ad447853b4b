// SPDX-License-Identifier: MIT OR Apache-2.0
// A writer acknowledges nothing once its store was deleted or replaced.
#include <functional>
#include <string>

#include "tests/support.hpp"
#include "varve/store.hpp"

namespace varve {
namespace {

namespace fs = std::filesystem;

class ReplacedStore : public ::testing::TestWithParam<const char*> {
 protected:
  // Opens a new store and appends two records. `backup` is a copy taken between them.
  void begin() {
    appender.reset();
    for (const fs::path& path : {store, backup, moved}) {
      fs::remove_all(path);
    }
    WriteRequest made;
    if (format.name() == "arena") {
      made.options = {{"dimensions", "4096"}};
    }
    ASSERT_TRUE(format.init(io::posix_file_system(), store, made));
    appender = format.open_appender(io::posix_file_system(), store, {}).value();
    next = 0;
    ASSERT_TRUE(acknowledge());
    test::copy_tree(store, backup);
    ASSERT_TRUE(acknowledge());
  }
  Result<std::uint64_t> acknowledge() {
    VARVE_TRY(appender->append_line(format.probe_record(next++, "text")->line));
    VARVE_TRY(appender->end_of_input());
    return appender->sync();
  }
  // The file that records are appended to, within `root`.
  static fs::path log_in(const fs::path& root) {
    if (fs::is_directory(root)) {
      for (const auto& entry : fs::recursive_directory_iterator(root)) {
        const fs::path extension = entry.path().extension();
        if (entry.is_regular_file() &&
            (extension == ".bin" || extension == ".tay" || extension == ".jss")) {
          return entry.path();
        }
      }
    }
    return root;
  }

  test::ScratchDirectory scratch;
  const fs::path store = scratch / "store";
  const fs::path backup = scratch / "backup";
  const fs::path moved = scratch / "moved";
  const Format& format = *find_format(GetParam());
  std::unique_ptr<Appender> appender;
  std::uint64_t next = 0;
};

TEST_P(ReplacedStore, FailsEveryLaterAcknowledgement) {
  const std::pair<const char*, std::function<void()>> changes[] = {
      {"store deleted", [&] { fs::remove_all(store); }},
      {"log deleted", [&] { fs::remove(log_in(store)); }},
      {"log renamed over", [&] { fs::rename(log_in(backup), log_in(store)); }},
      {"store moved aside and restored",
       [&] {
         fs::rename(store, moved);
         fs::rename(backup, store);
       }},
  };
  for (const auto& [what, change] : changes) {
    ASSERT_NO_FATAL_FAILURE(begin());
    change();
    EXPECT_FALSE(acknowledge()) << what;
    EXPECT_FALSE(acknowledge()) << what;
  }
}

TEST_P(ReplacedStore, LeavesACopyRestoredInPlaceUntouched) {
  ASSERT_NO_FATAL_FAILURE(begin());
  const std::string restored = test::read_file(log_in(backup));
  test::write_file(log_in(store), restored);
  EXPECT_FALSE(acknowledge());
  appender.reset();
  EXPECT_TRUE(test::read_file(log_in(store)) == restored);
}

class StoreAtARelativePath : public ReplacedStore {};

TEST_P(StoreAtARelativePath, IsNotSuspectedAfterAChangeOfWorkingDirectory) {
  ASSERT_NO_FATAL_FAILURE(begin());
  appender.reset();
  const fs::path home = fs::current_path();
  fs::current_path(scratch.path());
  auto opened = format.open_appender(io::posix_file_system(), "store", {});
  fs::current_path(home);
  appender = std::move(opened).value();
  const auto acknowledged = acknowledge();
  EXPECT_TRUE(acknowledged) << acknowledged.error().text();
}

INSTANTIATE_TEST_SUITE_P(EveryFormat, ReplacedStore,
                         ::testing::Values("arena", "kladde", "tay", "jss"));
// The tay format requires its writer to check the path as it was given.
INSTANTIATE_TEST_SUITE_P(Watched, StoreAtARelativePath,
                         ::testing::Values("arena", "kladde", "jss"));

}  // namespace
}  // namespace varve
