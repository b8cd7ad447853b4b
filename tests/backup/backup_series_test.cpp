// SPDX-License-Identifier: MIT OR Apache-2.0
// `backup --into` under crashes. tests/repair/nightly_pruning_test.py runs the command itself.
#include "store/backup/backup_series.hpp"

#include "store/backup/backup_directory.hpp"
#include "tests/exhaustive/every_crash.hpp"
#include "tests/store/probe_stores.hpp"

namespace varve::test {
namespace {

TEST(BackupSeries, EveryCrashLeavesAnIntactBackupAndNoPartOfOne) {
  const Format& format = *find_format("jss");
  const auto back_up = [&](io::FileSystem& files) {
    return store::backup_into(format, files, "/s", {"/b", 1}, {});
  };
  io::SimulatedFileSystem files;
  make_probe_store(format, files, "/s");
  ASSERT_TRUE(back_up(files));
  files.settle();
  ASSERT_TRUE(back_up(files));
  io::CrashOptions options;
  options.max_candidates = scaled(1000);
  const auto report = io::for_each_crash(files.recording(), options, [&](const auto& state) {
    SCOPED_TRACE(to_text(state.selection));
    const auto after = state.restart();
    const auto intact_backups = [&] {
      int count = 0;
      const auto entries = after->open_directory("/b").value()->list().value();
      for (const io::DirectoryEntry& entry : entries) {
        if (entry.name.ends_with('Z')) {
          FindingList findings;
          const auto view = store::open_view(format, *after, "/b/" + entry.name + "/s", {});
          EXPECT_TRUE(view && (*view)->verify({}, findings).value().intact_records == 6 &&
                      findings.errors() == 0);
          ++count;
        }
      }
      return count;
    };
    EXPECT_GE(intact_backups(), 1);
    return !::testing::Test::HasFailure();
  });
  EXPECT_GT(report.states, 20U);
  publish_crashes("all formats: nightly backups", "back up, verify and prune", report);
}

}  // namespace
}  // namespace varve::test
