// SPDX-License-Identifier: MIT OR Apache-2.0
// `append` with the lines that the streams print.
#include <gmock/gmock.h>

#include "tests/jss/fixture_rows.hpp"
#include "tests/jss/view_support.hpp"

namespace varve::jss {
namespace {

class JssStreamLines : public testing::Test {
 protected:
  void SetUp() override {
    ASSERT_TRUE(format().init(io::posix_file_system(), path, {}));
    reopen();
  }
  void reopen() {
    appender.reset();
    appender = format().open_appender(io::posix_file_system(), path, {}).value();
  }
  void append_all(const std::vector<std::string>& lines) const {
    for (const std::string& line : lines) {
      const auto appended = appender->append_line(line);
      ASSERT_TRUE(appended) << appended.error().text() << "\n" << line;
    }
    ASSERT_TRUE(appender->sync());
  }
  static std::vector<std::string> printed(const std::filesystem::path& store, const char* form) {
    RenderOptions options;
    options.as = form;
    std::vector<std::string> lines = test::scan_lines(*test::open_view(store), {}, options).lines;
    for (std::string& line : lines) {
      line.erase(std::min(line.rfind(",\"at\":{"), line.size()));
    }
    return lines;
  }
  static std::string deletion(int seq, int time) {
    return R"({"did":"did:plc:a","kind":"commit","commit":{"operation":"delete"},"cursor":)" +
           std::to_string(seq) + ",\"time_us\":" + std::to_string(time) + "}";
  }

  varve::test::ScratchDirectory scratch;
  std::filesystem::path path = scratch / "a";
  std::unique_ptr<Appender> appender;
};

TEST_F(JssStreamLines, V2LinesGiveTheRowsBack) {
  append_all(printed(test::fixture("all_kinds.jss"), "v2"));
  EXPECT_EQ(printed(path, ""), printed(test::fixture("all_kinds.jss"), ""));
}

TEST_F(JssStreamLines, BothCapturesOfARelayGiveItsRows) {
  VARVE_REQUIRE_SHARED();
  const auto sample = [](const std::string& name) {
    return varve::test::shared_path("samples/jss") / name;
  };
  for (const std::string form : {"v1", "v2"}) {
    path = scratch / form;
    SetUp();
    append_all(test::lines_of(sample("relay_window." + form + ".jsonl")));
    const char* const compared = form == "v1" ? "v1" : "";
    EXPECT_EQ(printed(path, compared), printed(sample("relay_window.jss"), compared)) << form;
  }
}

TEST_F(JssStreamLines, RepeatsAndNoticesAreSkippedButAnotherServerIsRefused) {
  append_all(
      {deletion(5, 50), deletion(6, 60), deletion(6, 60), R"({"$type":"error","error":"X"})",
       R"({"$type":"message","payload":{"$type":"network.bsky.jetstream.subscribeEvents#info"}})"});
  EXPECT_EQ(appender->skipped_lines(), 3U);
  reopen();
  EXPECT_FALSE(appender->append_line(deletion(2, 61)));
  append_all({deletion(5, 50), deletion(6, 60), deletion(7, 70), R"({"kind":"delete","did":"d"})"});
  EXPECT_EQ(appender->skipped_lines(), 2U);
  EXPECT_EQ(printed(path, "").size(), 4U);
}

TEST_F(JssStreamLines, RefusesWhatWouldBeLostOrIsWrong) {
  const std::string commit =
      R"({"did":"d","time_us":1,"kind":"commit","commit":{"operation":"create")";
  const std::string v2 =
      R"({"$type":"message","payload":{"$type":"network.bsky.jetstream.subscribeEvents#)";
  const std::pair<std::string, const char*> k_lines[] = {
      {commit + "}}", "no \"record\""},
      {commit + R"(,"record":{},"cid":"bafyother"}})", "does not match"},
      {commit + R"(,"record":{},"prev":1}})", "\"prev\""},
      {commit + R"(,"record":{}},"host":1})", "\"host\""},
      {commit + R"(,"record":{"a":1.5}}})", "floating-point"},
      {v2 + R"(label","did":"d"}})", "\"label\""},
      {v2 + R"(sync","did":"d","time":"soon"}})", "RFC 3339"},
      {v2 + R"(sync","did":"d"}})", "no time"},
      {v2 + R"(sync","did":"d"},"more":1})", "\"more\": unknown key"},
      {v2 + R"(sync","did":"d","identity":{}}})", "another kind"},
      {v2 + R"(account","did":"d","rkey":"r"}})", "another kind"},
      {R"({"did":"d","time_us":1,"kind":"commit","commit":{}})", "no \"operation\""},
      {commit + R"(,"record":{}}}})", "after the object"},
  };
  for (const auto& [line, fault] : k_lines) {
    const auto appended = appender->append_line(line);
    ASSERT_FALSE(appended) << line;
    EXPECT_THAT(appended.error().message, testing::HasSubstr(fault)) << line;
  }
  EXPECT_EQ(appender->sync().value(), 0U);
}

TEST_F(JssStreamLines, TheProgramCountsSkippedLinesAndNamesTheFirstNotKept) {
  if (std::string_view(VARVE_TEST_TOOL).empty()) {
    GTEST_SKIP() << "the program was not built";
  }
  appender.reset();
  varve::test::RunOptions options;
  options.input = deletion(1, 1) + "\n" + deletion(1, 1) + "\n" + deletion(2, 2) + "\n{}\n";
  const auto run = varve::test::run_command({VARVE_TEST_TOOL, "append", path}, options);
  EXPECT_EQ(run.exit_code, 64);
  for (const char* part : {"skipped 1 line", "appended 2 records", "line 4 is the first"}) {
    EXPECT_THAT(run.err, testing::HasSubstr(part));
  }
}

}  // namespace
}  // namespace varve::jss
