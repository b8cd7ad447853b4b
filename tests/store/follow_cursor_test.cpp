// SPDX-License-Identifier: MIT OR Apache-2.0
// `follow --from` and `--cursor-file` in every format.
#include "tests/store/probe_stores.hpp"

namespace varve::test {
namespace {

class FollowCursor : public testing::TestWithParam<std::string> {
 protected:
  void SetUp() override {
    make_probe_store(format_, io::posix_file_system(), path_, 0);
    appender_ = format_.open_appender(io::posix_file_system(), path_, {}).value();
  }
  // Returns the lines that the log gains.
  std::string append(int count) {
    const std::size_t before = run_tool({"cat", path_}).out.size();
    for (; count > 0; --count) {
      EXPECT_TRUE(appender_->append_line(probe_line(format_, records_++)));
    }
    EXPECT_TRUE(appender_->sync());
    return run_tool({"cat", path_}).out.substr(before);
  }
  std::string follow(std::vector<std::string> words = {}, int exit_code = 0) {
    words.insert(words.begin(), {"follow", path_, "--cursor-file", place_, "--idle-exit", "0s"});
    const auto done = run_tool(words);
    EXPECT_EQ(done.exit_code, exit_code) << done.err;
    EXPECT_EQ(done.err.empty(), exit_code == 0) << done.err;
    return done.out;
  }

  const Format& format_ = *find_format(GetParam());
  ScratchDirectory scratch_;
  const std::string path_ = scratch_ / "store";
  const std::string place_ = scratch_ / "place";
  std::unique_ptr<Appender> appender_;
  std::uint64_t records_ = 0;
};

TEST_P(FollowCursor, RunsTogetherPrintEachRecordOnce) {
  EXPECT_EQ(follow({"--from", "now"}), "");
  const std::string wanted = append(6);
  std::string printed = follow({"--from", "now", "--limit", "2"});
  printed += follow({"--limit", "1"});
  EXPECT_EQ(std::ranges::count(printed, '\n'), 3);
  EXPECT_EQ(printed + follow(), wanted);
  EXPECT_EQ(follow(), "");
}

TEST_P(FollowCursor, NowSkipsOnlyTheRecordsBeforeTheFirstRun) {
  append(3);
  EXPECT_EQ(follow({"--from", "now"}), "");
  const std::string wanted = append(2);
  EXPECT_EQ(follow({"--from", "now"}), wanted);
}

TEST_P(FollowCursor, OneReaderHasTheFileAndSavesItWhenItIsStopped) {
  const std::string wanted = append(3);
  BackgroundTool first({"follow", path_, "--cursor-file", place_}, scratch_ / "out");
  ASSERT_TRUE(first.wait_until([&] { return read_file(scratch_ / "out") == wanted; }));
  follow({}, 75);
  EXPECT_EQ(first.stop(SIGTERM), 128 + SIGTERM);
  EXPECT_EQ(follow(), "");
}

TEST_P(FollowCursor, RefusesAnotherFileAndAnotherStore) {
  append(3);
  write_file(place_, "notes\n");
  follow({}, 64);
  EXPECT_EQ(read_file(place_), "notes\n");
  fs::remove(place_);
  follow();
  appender_.reset();
  fs::remove_all(path_);
  SetUp();
  append(4);
  EXPECT_EQ(follow({}, 66), "");
}

INSTANTIATE_TEST_SUITE_P(EveryFormat, FollowCursor, testing::ValuesIn(k_format_names),
                         [](const auto& one) { return one.param; });

}  // namespace
}  // namespace varve::test
