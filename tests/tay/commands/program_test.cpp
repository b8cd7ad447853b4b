// SPDX-License-Identifier: MIT OR Apache-2.0
// The program over the fixtures: exit codes and documents of verify and state.
#include <algorithm>
#include <map>

#include "tests/tay/views.hpp"

namespace varve::tay {
namespace {

using varve::test::run_tool;

// CONTRACT sections 2 and 4: the exit code that a kind of refusal leads to.
int exit_code_of(const std::string& store, const std::string& kind) {
  if (store.ends_with("store-missing-genesis")) return 1;
  if (store.ends_with("store-v2-root")) return 3;
  static const std::map<std::string, int> k_codes = {{"incomplete_tail", 1},
                                                     {"unsupported_physical", 3},
                                                     {"unsupported_semantics", 3},
                                                     {"resource_limit", 3},
                                                     {"ownership_unavailable", 0}};
  const auto found = k_codes.find(kind);
  return found == k_codes.end() ? 2 : found->second;
}

TEST(Program, InvalidFixturesGiveTheExitCodesOfTheContract) {
  VARVE_REQUIRE_SHARED();
  const std::map<int, std::string> verdicts = {
      {0, "clean"}, {1, "torn"}, {2, "damaged"}, {3, "unknown"}};
  std::size_t count = 0;
  for (const std::string& store : test::stores("invalid")) {
    SCOPED_TRACE(store);
    simdjson::dom::parser manifest_parser;
    const simdjson::dom::element manifest = manifest_parser.load(store + ".json");
    const int code = exit_code_of(store, test::text_of(manifest["expected"]["kind"]));
    const auto verified = run_tool({"verify", "--json", store});
    EXPECT_EQ(verified.exit_code, code);
    simdjson::dom::parser parser;
    const simdjson::dom::element document = parser.parse(verified.out);
    EXPECT_EQ(test::text_of(document["verdict"]), verdicts.at(code));
    // A log that the format refuses has no state, torn ones included.
    EXPECT_EQ(run_tool({"state", store}).exit_code, code == 1 ? 2 : code);
    ++count;
  }
  EXPECT_EQ(count, 57U);
}

TEST(Program, ValidFixturesAreClean) {
  for (const std::string& store : test::stores("valid")) {
    EXPECT_EQ(run_tool({"verify", store}).exit_code, 0) << store;
    EXPECT_EQ(run_tool({"state", store}).exit_code, 0) << store;
  }
}

TEST(Program, ABudgetThatEndsAppendLeavesWhatCameBefore) {
  const varve::test::ScratchDirectory scratch;
  const std::string store = (scratch / "jobs").string();
  ASSERT_EQ(run_tool({"init", "--format", "tay", store}).exit_code, 0);
  varve::test::RunOptions lines;
  for (std::uint64_t number = 0; number < 8; ++number) {
    lines.input += format().probe_record(number, "x")->line + '\n';
  }
  const auto appended = run_tool({"append", store, "--retained-jobs", "5"}, lines);
  EXPECT_EQ(appended.exit_code, 3) << appended.err;
  EXPECT_NE(appended.err.find("appended 5 records, all durable"), std::string::npos)
      << appended.err;
  EXPECT_EQ(std::ranges::count(run_tool({"cat", store}).out, '\n'), 5);
}

// A store of one job per segment, in a scratch directory.
class SegmentedStore : public ::testing::Test {
 protected:
  void fill(std::uint64_t segments) {
    ASSERT_TRUE(format().init(io::posix_file_system(), path, {}));
    for (std::uint64_t number = 0; number < segments; ++number) {
      append(format().probe_record(number, "x")->line, {});
      ASSERT_TRUE(format().seal(io::posix_file_system(), path, {}));
    }
  }
  void append(const std::string& line, const OptionMap& options) {
    WriteRequest request;
    request.options = options;
    const auto appender = format().open_appender(io::posix_file_system(), path, request).value();
    ASSERT_TRUE(appender->append_line(line));
    ASSERT_TRUE(appender->close());
  }

  const varve::test::ScratchDirectory scratch;
  const std::string path = (scratch / "jobs").string();
};

TEST_F(SegmentedStore, CommandsNeedOnly32Descriptors) {
  fill(40);
  const std::string job = std::string(31, '0') + '1';
  for (const std::string& words :
       {std::string("verify --threads 16 $1"), std::string("state --threads 16 $1"),
        std::string("cat --threads 16 $1"), std::string("cat --reverse $1"),
        std::string("stats --threads 16 $1"), std::string("info $1"), std::string("explain $1"),
        std::string("diff --threads 16 $1 $1"), std::string("recover --threads 16 $1"),
        std::string("salvage --threads 16 $1 -o $1.new"), "get $1 " + job}) {
    const auto run = varve::test::run_command(
        {"/bin/sh", "-c", "ulimit -n 32 && exec \"$0\" " + words, VARVE_TEST_TOOL, path});
    EXPECT_EQ(run.exit_code, 0) << words << ": " << run.err;
  }
}

TEST_F(SegmentedStore, AMissingOrRenamedSegmentIsReported) {
  fill(3);
  const test::fs::path segments = test::fs::path(path) / "segments";
  const std::string copy = "00000000000000000002.sync-conflict-20260101.tay";
  test::fs::rename(segments / segment_name(2), segments / copy);
  const auto verified = run_tool({"verify", "--json", path});
  EXPECT_EQ(verified.exit_code, 2);
  EXPECT_NE(verified.out.find("renamed-segment"), std::string::npos) << verified.out;
  test::fs::remove(segments / copy);
  const auto state = run_tool({"state", path});
  EXPECT_EQ(state.exit_code, 2);
  EXPECT_EQ(state.out, "");
}

TEST_F(SegmentedStore, AppendRefusesUnknownKeysAndTypes) {
  fill(0);
  const std::string before = varve::test::tree_snapshot(path);
  const std::string line = format().probe_record(0, "x")->line;
  varve::test::RunOptions input;
  for (const std::string_view after :
       {"{", R"("event":{)", R"("definition":{)", R"("retry_policy":{)"}) {
    input.input = line + '\n';
    input.input.insert(line.find(after) + after.size(), R"("extra":1,)");
    EXPECT_EQ(run_tool({"append", path}, input).exit_code, 64) << after;
  }
  input.input = R"({"type":99,"payload":{"$bytes":"AA=="}})"
                "\n";
  EXPECT_EQ(run_tool({"append", path}, input).exit_code, 64);
  EXPECT_EQ(varve::test::tree_snapshot(path), before);
}

TEST_F(SegmentedStore, AFilterReportsPayloadsThatItCannotDecode) {
  fill(1);
  append(R"({"type":99,"payload":{"$bytes":"AA=="}})", {{"unchecked", "1"}});
  for (const std::vector<std::string>& filter :
       {std::vector<std::string>{"--job", std::string(31, '0') + '1'},
        {"--since", "0"},
        {"--since", "0", "--reverse"}}) {
    std::vector<std::string> words = {"cat", path};
    words.insert(words.end(), filter.begin(), filter.end());
    const auto run = run_tool(words);
    EXPECT_EQ(run.exit_code, 3) << filter[0];
    EXPECT_EQ(std::ranges::count(run.out, '\n'), 1);
    EXPECT_NE(run.err.find("filter-undecided: the filter left out 1 record"), std::string::npos)
        << run.err;
  }
  EXPECT_EQ(run_tool({"cat", path, "--type", "inserted", "--since", "0"}).exit_code, 0);
}

}  // namespace
}  // namespace varve::tay
