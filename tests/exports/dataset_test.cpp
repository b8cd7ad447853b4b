// SPDX-License-Identifier: MIT OR Apache-2.0
// The directory and the partition names of a Parquet dataset. Its rows are checked by the real
// readers, in tests/python/consumers.
#include <gmock/gmock.h>

#include <cerrno>
#include <map>

#include "base/bytes.hpp"
#include "exports/dataset/directory.hpp"
#include "exports/dataset/rows.hpp"
#include "tests/exhaustive/every_crash.hpp"
#include "tests/sim/fixed_environment.hpp"

namespace varve::test {
namespace {

using output::DatasetDirectory;
using DatasetFiles = std::map<std::string, std::string>;

// Opens /lake and commits two files at a time until it has `commits` commits.
Result<void> extend_dataset(io::SimulatedFileSystem& files, std::uint64_t commits,
                            std::uint64_t options = 7) {
  io::FixedEnvironment environment;
  VARVE_ASSIGN(auto dataset, DatasetDirectory::open(files, environment, "/lake", options));
  while (dataset.state().commits < commits) {
    const std::uint64_t rows = dataset.state().rows;
    VARVE_TRY(dataset.add("day=1/kind=a", std::to_string(options + rows)));
    VARVE_TRY(dataset.add("day=" + std::to_string(rows) + "/kind=b", std::to_string(options)));
    VARVE_TRY(dataset.commit({.rows = rows + 2}));
    files.mark(dataset.state().commits);
  }
  return {};
}

DatasetFiles dataset_files(io::SimulatedFileSystem& files) {
  DatasetFiles found;
  for (const std::string& path : files.paths("/lake")) {
    if (const auto content = files.get("/lake/" + path); content && !path.ends_with('/')) {
      found[path] = base::as_text(*content);
    }
  }
  return found;
}

TEST(Dataset, ResumesToTheSameFilesAfterEveryCrash) {
  io::SimulatedFileSystem files;
  ASSERT_TRUE(extend_dataset(files, 2));
  const DatasetFiles expected = dataset_files(files);
  ASSERT_EQ(expected.size(), 6U);
  const auto report = io::for_each_crash(files.recording(), {}, [&](const io::CrashState& state) {
    const auto restarted = state.restart();
    io::FixedEnvironment environment;
    const std::uint64_t commits =
        DatasetDirectory::open(*restarted, environment, "/lake", 7).value().state().commits;
    EXPECT_GE(commits, state.marks[0]) << to_text(state.selection);
    EXPECT_GE(dataset_files(*restarted).size(), 2 + 2 * commits) << to_text(state.selection);
    EXPECT_TRUE(extend_dataset(*restarted, 2));
    EXPECT_EQ(dataset_files(*restarted), expected) << to_text(state.selection);
    return !testing::Test::HasFailure();
  });
  EXPECT_TRUE(report.exhaustive());
  publish_crashes("Parquet datasets", "extend", report);
  EXPECT_GT(report.states, 20U);
}

TEST(Dataset, KeepsTheFilesOfAKilledRunUntilTheNextCommit) {
  io::SimulatedFileSystem files;
  io::FixedEnvironment environment;
  {
    auto killed = DatasetDirectory::open(files, environment, "/lake", 7).value();
    ASSERT_TRUE(killed.add("day=1", "old"));
    ASSERT_TRUE(killed.add("day=2", "old"));
  }
  const std::string first = "day=1/part-00000000.parquet";
  const std::string second = "day=2/part-00000000.parquet";
  auto dataset = DatasetDirectory::open(files, environment, "/lake", 7).value();
  EXPECT_EQ(dataset_files(files)[first], "old");
  ASSERT_TRUE(dataset.add("day=1", "new"));
  EXPECT_EQ(dataset_files(files)[second], "old");
  ASSERT_TRUE(dataset.commit({.rows = 1}));
  EXPECT_EQ(dataset_files(files)[first], "new");
  EXPECT_FALSE(dataset_files(files).contains(second));
}

TEST(Dataset, NoCrashShowsAPartialFileToReaders) {
  io::SimulatedFileSystem files;
  io::FixedEnvironment environment;
  ASSERT_TRUE(extend_dataset(files, 1));
  const output::DatasetFile part{"day=1/kind=a", "part-00000000.parquet"};
  ASSERT_TRUE(DatasetDirectory::open(files, environment, "/lake", 7)->replace(part, "rewritten"));
  files.mark(2);
  const auto report = io::for_each_crash(files.recording(), {}, [&](const io::CrashState& state) {
    DatasetFiles found = dataset_files(*state.restart());
    for (const auto& [path, content] : found) {
      EXPECT_EQ(path.ends_with(".parquet"), !content.empty()) << path;
    }
    const std::string content = found[part.partition + "/" + part.name];
    EXPECT_TRUE(state.marks[0] == 0 || content == "rewritten" ||
                (state.marks[0] == 1 && content == "7"))
        << to_text(state.selection);
    return !testing::Test::HasFailure();
  });
  EXPECT_TRUE(report.exhaustive());
  publish_crashes("Parquet datasets", "replace a file", report);
}

TEST(Dataset, HasAHiddenFileExactlyIfItsCommitSurvivesACrash) {
  io::SimulatedFileSystem files;
  io::FixedEnvironment environment;
  const auto open = [&](io::SimulatedFileSystem& disk) {
    auto dataset = DatasetDirectory::open(disk, environment, "/lake", 7).value();
    EXPECT_TRUE(disk.make_directories("/lake.hidden/1"));
    EXPECT_TRUE(dataset.attach_hidden("/lake.hidden/1"));
    return dataset;
  };
  {
    auto dataset = open(files);
    ASSERT_TRUE(dataset.set_note("hidden.1", true));
    ASSERT_TRUE(dataset.add("day=1", "rows", /*hidden=*/true));
    ASSERT_TRUE(dataset.commit({.rows = 1}));
  }
  std::uint64_t committed = 0;
  const auto report = io::for_each_crash(files.recording(), {}, [&](const io::CrashState& state) {
    const auto restarted = state.restart();
    EXPECT_THAT(dataset_files(*restarted), testing::Each(testing::Pair(testing::_, "")));
    const auto dataset = open(*restarted);
    const std::uint64_t commits = dataset.state().commits;
    committed += commits;
    EXPECT_EQ(dataset.files().value().size(), commits) << to_text(state.selection);
    EXPECT_TRUE(commits == 0 || dataset.has_note("hidden.1")) << to_text(state.selection);
    return !testing::Test::HasFailure();
  });
  EXPECT_TRUE(report.exhaustive());
  EXPECT_GT(committed, 0U);
}

TEST(Dataset, RefusesOtherOptions) {
  io::SimulatedFileSystem files;
  ASSERT_TRUE(extend_dataset(files, 2));
  const DatasetFiles before = dataset_files(files);
  EXPECT_EQ(extend_dataset(files, 3, 8).error().code, ErrorCode::invalid_argument);
  EXPECT_EQ(dataset_files(files), before);
}

TEST(Dataset, NeverPassesAGapBeforeItIsRecorded) {
  io::SimulatedFileSystem files;
  io::FixedEnvironment environment;
  const model::Cursor after{.last = 9, .store = 0, .time_us = -1, .segment_complete = true};
  {
    auto dataset = DatasetDirectory::open(files, environment, "/lake", 7).value();
    ASSERT_TRUE(dataset.record_gap({.first = 4, .last = 9}));
    ASSERT_TRUE(dataset.commit({.cursor = after}));
  }
  int passed = 0;
  const auto report = io::for_each_crash(files.recording(), {}, [&](const io::CrashState& state) {
    const auto summary = output::read_dataset_summary(*state.restart(), "/lake");
    if (summary && summary->state.cursor == after) {
      ++passed;
      EXPECT_THAT(summary->gaps, testing::ElementsAre(testing::Field(&model::Gap::last, 9U)));
    }
    return !testing::Test::HasFailure();
  });
  EXPECT_TRUE(report.exhaustive());
  publish_crashes("Parquet datasets", "record a gap", report);
  EXPECT_GT(passed, 0);
}

TEST(Dataset, PassesItsForeignFilesOnToItsReplacement) {
  io::SimulatedFileSystem files;
  io::FixedEnvironment environment;
  ASSERT_TRUE(extend_dataset(files, 1));
  EXPECT_TRUE(DatasetDirectory::lock_to_replace(files, environment, "/lake"));
  ASSERT_TRUE(files.put("/lake/day=1/notes.txt", base::as_bytes("mine")));
  ASSERT_TRUE(files.put("/lake/old/part-00000000.parquet", base::as_bytes("also mine")));
  const auto old = DatasetDirectory::lock_to_replace(files, environment, "/lake").value();
  auto made = DatasetDirectory::open(files, environment, "/new", 1).value();
  ASSERT_TRUE(old.copy_foreign_files(made));
  EXPECT_EQ(base::as_text(files.get("/new/day=1/notes.txt").value()), "mine");
  EXPECT_EQ(base::as_text(files.get("/new/old/part-00000000.parquet").value()), "also mine");
  EXPECT_TRUE(made.files().value().empty());
}

TEST(Dataset, LeavesAForeignDirectoryUnchanged) {
  io::SimulatedFileSystem files;
  ASSERT_TRUE(files.put("/lake/day=1/part-00000000.parquet", base::as_bytes("mine")));
  EXPECT_EQ(extend_dataset(files, 1).error().system_errno, EEXIST);
  EXPECT_EQ(dataset_files(files), (DatasetFiles{{"day=1/part-00000000.parquet", "mine"}}));
}

TEST(Dataset, AdmitsOneWriterAtATime) {
  io::SimulatedFileSystem files;
  io::FixedEnvironment environment;
  const auto first = DatasetDirectory::open(files, environment, "/lake", 7);
  ASSERT_TRUE(first);
  EXPECT_EQ(extend_dataset(files, 1).error().code, ErrorCode::locked);
}

TEST(Dataset, EncodesEveryValueAsOneDirectoryName) {
  const Schema schema{{{.name = "time", .type = ColumnType::timestamp_us}, {.name = "key"}}};
  bool shortened = false;
  const auto path_of = [&](std::int64_t time, const std::string& key) {
    BatchBuilder builder(schema);
    builder.add_i64(0, time);
    builder.add_bytes(1, key);
    builder.end_row();
    std::string path;
    output::partition_path({{"day", 0}, {"key", 1}}, builder.finish(), 0, path, shortened);
    return path;
  };
  EXPECT_EQ(path_of(-1, "../a=b%"), "day=1969-12-31/key=..%2Fa%3Db%25");
  EXPECT_EQ(path_of(86'400'000'000, ""), "day=1970-01-02/key=__HIVE_DEFAULT_PARTITION__");
  EXPECT_EQ(path_of(0, "\xFF"), "day=1970-01-01/key=%7B%22%24bytes%22%3A%22%2Fw%22%7D");
  EXPECT_EQ(path_of(0, std::string(251, 'a')), "day=1970-01-01/key=" + std::string(251, 'a'));
  EXPECT_FALSE(shortened);
  EXPECT_EQ(path_of(0, std::string(252, 'a')).size(), 15U + 255U);
  EXPECT_TRUE(shortened);
  EXPECT_NE(path_of(0, std::string(252, 'a')), path_of(0, std::string(253, 'a')));
}

}  // namespace
}  // namespace varve::test
