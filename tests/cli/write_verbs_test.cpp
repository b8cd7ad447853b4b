// SPDX-License-Identifier: MIT OR Apache-2.0
// The verbs that write, over a format that exists only here.
#include <gmock/gmock.h>

#include "model/consequences.hpp"
#include "tests/cli/fake_format.hpp"

namespace varve::test {
namespace {

using testing::HasSubstr;

TEST(WriteVerbs, InitMakesAndNeverReplaces) {
  const ScratchDirectory scratch;
  const std::string store = (scratch / "new").string();
  EXPECT_EQ(run_fake({"init", store}).exit_code, 64);
  const RunResult rehearsal = run_fake({"init", "--dry-run", "--format", "lines", store});
  EXPECT_EQ(rehearsal.exit_code, 0);
  EXPECT_THAT(rehearsal.out, HasSubstr("would write (nothing was changed)"));
  EXPECT_FALSE(fs::exists(store));
  const RunResult made = run_fake({"init", "--json", "--format", "lines", store});
  EXPECT_EQ(made.exit_code, 0);
  EXPECT_EQ(made.out, "{\"schema\":\"varve.write/1\",\"verb\":\"init\",\"path\":\"" + store +
                          "\",\"format\":\"lines\",\"dry_run\":false,\"actions\":[{\"file\":\"\","
                          "\"what\":\"create\",\"offset\":0,\"length\":8}],\"detail\":{}}\n");
  EXPECT_EQ(run_fake({"init", "--format", "lines", store}).exit_code, 73);
  EXPECT_EQ(run_fake({"init", "--format", "bare", (scratch / "other").string()}).exit_code, 64);
}

class Append : public testing::Test {
 protected:
  Append() { write_file(scratch_ / "store", "LINES 1\n"); }
  RunResult append(std::vector<std::string> options, const std::string& input) {
    options.insert(options.begin(), "append");
    options.push_back((scratch_ / "store").string());
    return run_fake(options, input);
  }
  std::string stored() { return read_file(scratch_ / "store").substr(8); }
  ScratchDirectory scratch_;
};

TEST_F(Append, TakesLinesAndAcknowledgesEverySync) {
  const RunResult each =
      append({"--sync", "each", "--ack"}, "{\"text\":\"a\"}\n\n{\"text\":\"b\"}\n");
  EXPECT_EQ(each.exit_code, 0);
  EXPECT_EQ(each.out, "{\"acknowledged\":1}\n{\"acknowledged\":2}\n");
  EXPECT_THAT(each.err, HasSubstr("appended 2 records, all durable"));
  EXPECT_EQ(stored(), "7 a\n7 b\n");
  const RunResult batch =
      append({"--batch", "2", "--ack"}, "{\"text\":\"c\"}\n{\"text\":\"d\"}\n{\"text\":\"e\"}");
  EXPECT_EQ(batch.out, "{\"acknowledged\":2}\n{\"acknowledged\":3}\n");
  EXPECT_EQ(stored(), "7 a\n7 b\n7 c\n7 d\n7 e\n");
  const RunResult none = append({"--sync", "none", "--ack"}, "{\"text\":\"f\"}\n");
  EXPECT_EQ(none.out, "");
  EXPECT_THAT(none.err, HasSubstr("appended 1 record, not synced"));
  EXPECT_THAT(stored(), HasSubstr("7 f\n"));
}

TEST_F(Append, ABadLineEndsTheRunAndKeepsWhatCameBefore) {
  const RunResult result =
      append({"--ack"}, "{\"text\":\"a\"}\n\n{\"text\":\"refuse\"}\n{\"text\":\"b\"}\n");
  EXPECT_EQ(result.exit_code, 64);
  EXPECT_EQ(result.out, "{\"acknowledged\":1}\n");
  EXPECT_THAT(result.err, HasSubstr("standard input: line 3: a record has a text"));
  EXPECT_EQ(stored(), "7 a\n");
}

TEST_F(Append, ManyAndLongLines) {
  std::string input;
  std::string wanted;
  for (int i = 0; i < 30'000; ++i) {
    const std::string text(static_cast<std::size_t>(i % 97), 'x');
    input += "{\"text\":\"" + text + "\"}\n";
    wanted += "7 " + text + '\n';
  }
  EXPECT_EQ(append({}, input).exit_code, 0);
  EXPECT_EQ(stored(), wanted);
  const std::string long_line = "{\"text\":\"" + std::string(3 << 20, 'y') + "\"}\n";
  EXPECT_EQ(append({"--max-memory", "1M"}, long_line).exit_code, 3);
  EXPECT_EQ(stored(), wanted);
  EXPECT_EQ(append({"--max-memory", "4M"}, long_line).exit_code, 0);
}

TEST_F(Append, ReportsAsADocument) {
  EXPECT_THAT(append({"--json"}, "{\"text\":\"a\"}\n").out, HasSubstr("\"verb\":\"append\""));
  EXPECT_EQ(append({"--batch", "0"}, "").exit_code, 64);
}

// A transaction of kladde's is refused as a whole: nothing of it was appended.
TEST(AppendedCount, LeavesOutWhatWasRefusedLater) {
  const ScratchDirectory scratch;
  const std::string store = (scratch / "s").string();
  ASSERT_EQ(run_tool({"init", "--format", "kladde", store}).exit_code, 0);
  RunOptions options;
  options.input =
      "{\"txn\":1,\"op\":\"resize\",\"id\":1,\"size\":5}\n"
      "{\"txn\":1,\"op\":\"resize\",\"id\":0,\"size\":5}\n";
  const RunResult result = run_tool({"append", "--ack", store}, options);
  EXPECT_EQ(result.exit_code, 64);
  EXPECT_THAT(result.err, HasSubstr("appended 0 records"));
  EXPECT_EQ(run_tool({"state", store}).out, "");
  options.input =
      "{\"txn\":1,\"op\":\"resize\",\"id\":3,\"size\":4294967295}\n"
      "{\"txn\":2,\"op\":\"splice\",\"id\":3,\"offset\":0,\"old_len\":0,\"bytes\":"
      "{\"$bytes\":\"aGk\"}}\n"
      "{\"txn\":3,\"op\":\"resize\",\"id\":9,\"size\":5}\n";
  EXPECT_THAT(run_tool({"append", store}, options).err,
              HasSubstr("line 3: the transaction before it: a splice would make"));
}

// A file that a format does not know makes a store a damaged one.
TEST(Output, NeverLandsInTheStoreItself) {
  const ScratchDirectory scratch;
  const std::string store = (scratch / "jobs").string();
  ASSERT_EQ(run_tool({"init", "--format", "tay", store}).exit_code, 0);
  for (const std::vector<std::string>& arguments : std::vector<std::vector<std::string>>{
           {"salvage", store, "-o", store + "/new"},
           {"backup", store, "-o", store + "/segments/../copy"},
           {"export", store, "--to", "jsonl", "-o", store + "/STORE", "--force"},
           {"map", store, "--html", store + "/segments/page.html"},
           {"verify", store, "--receipt", store + "/r.json"}}) {
    const RunResult result = run_tool(arguments);
    EXPECT_EQ(result.exit_code, 64) << arguments.front();
    EXPECT_THAT(result.err, HasSubstr("would be inside the store")) << arguments.front();
  }
  EXPECT_EQ(run_tool({"verify", store}).exit_code, 0);
  EXPECT_EQ(run_tool({"backup", store, "-o", store + "-copy"}).exit_code, 0);
  const std::string file = (scratch / "s").string();
  ASSERT_EQ(run_tool({"init", "--format", "kladde", file}).exit_code, 0);
  EXPECT_EQ(run_tool({"export", file, "--to", "jsonl", "-o", file, "--force"}).exit_code, 64);
}

TEST(Output, NeverLandsInAnotherStoreThatItWouldHurt) {
  const ScratchDirectory scratch;
  const std::string jobs = (scratch / "jobs").string();
  const std::string file = (scratch / "s").string();
  const std::string archive = (scratch / "archive").string();
  ASSERT_EQ(run_tool({"init", "--format", "tay", jobs}).exit_code, 0);
  ASSERT_EQ(run_tool({"init", "--format", "kladde", file}).exit_code, 0);
  ASSERT_EQ(run_tool({"init", "--format", "jss", archive}).exit_code, 0);
  for (const std::vector<std::string>& arguments : std::vector<std::vector<std::string>>{
           {"backup", file, "-o", jobs + "/copy"},
           {"export", file, "--to", "csv", "-o", jobs + "/segments/rows.csv"},
           {"init", "--format", "jss", jobs + "/new"}}) {
    const RunResult result = run_tool(arguments);
    EXPECT_EQ(result.exit_code, 73) << arguments.front();
    EXPECT_THAT(result.err, HasSubstr("inside an existing tay store")) << arguments.front();
  }
  EXPECT_EQ(run_tool({"verify", jobs}).out.substr(0, 5), "clean");
  // People work in the directories of archives.
  EXPECT_EQ(run_tool({"backup", file, "-o", archive + "/copy"}).exit_code, 0);
  EXPECT_EQ(run_tool({"verify", archive}).exit_code, 0);
}

TEST(Backup, CopiesAndOpensAsTheStoreInIt) {
  const ScratchDirectory scratch;
  write_file(scratch / "store", "LINES 1\n10 one\n");
  const std::string store = (scratch / "store").string();
  const std::string copy = (scratch / "copy").string();
  EXPECT_EQ(run_fake({"backup", store}).exit_code, 64);
  EXPECT_EQ(run_fake({"backup", store, "-o", copy}).exit_code, 0);
  EXPECT_EQ(run_fake({"backup", store, "-o", copy}).exit_code, 73);
  EXPECT_EQ(run_fake({"backup", store, "-o", copy + "/no/such"}).exit_code, 73);
  EXPECT_EQ(run_fake({"cat", copy}).out, "{\"seq\":1,\"text\":\"one\"}\n");
  EXPECT_EQ(run_fake({"cat", "--format", "lines", copy}).out, "{\"seq\":1,\"text\":\"one\"}\n");
  // The catalogue cannot lead anywhere else.
  write_file(scratch / "copy/backup.json",
             "{\"schema\":\"varve.backup/1\",\"store\":\"../store\"}");
  EXPECT_EQ(run_fake({"cat", copy}).exit_code, 66);
}

// Its recovery loses a record. Another process may hold the store during the dry run.
class LosingFormat final : public Format {
 public:
  explicit LosingFormat(bool locked_at_first) : locked_at_first_(locked_at_first) {}
  std::string_view name() const override { return "losing"; }
  std::string_view summary() const override { return ""; }
  std::span<const FilterSpec> filters() const override { return {}; }
  std::span<const OptionSpec> options() const override {
    static constexpr std::array k_options{OptionSpec{"discard", "", "discard", "recover"}};
    return k_options;
  }
  bool has_seq() const override { return false; }
  bool has_time() const override { return false; }
  Confidence detect(io::FileSystem&, const std::string&) const override {
    return Confidence::by_content;
  }
  Result<std::unique_ptr<StoreView>> open(io::FileSystem& files, const std::string& path,
                                          const OpenOptions& options) const override {
    return lines_format().open(files, path, options);
  }
  Result<WriteReport> recover(io::FileSystem&, const std::string&,
                              const WriteRequest& request) const override {
    if (request.dry_run && locked_at_first_) {
      return fail(ErrorCode::locked, "locked", "held");
    }
    WriteReport report;
    model::add_consequence(report.detail,
                           {"lost", model::Harm::lost, model::Bound::exact, 1, "1 record is lost"});
    return report;
  }

 private:
  bool locked_at_first_;
};

TEST(WriteVerbs, RecoverNamesALossOnceEvenIfItsDryRunFailed) {
  const ScratchDirectory scratch;
  write_file(scratch / "store", "LINES 1\n");
  for (const bool locked_at_first : {false, true}) {
    const RunResult run = run_over(LosingFormat(locked_at_first),
                                   {"recover", "--discard", (scratch / "store").string()});
    EXPECT_EQ(run.exit_code, 0) << run.err;
    EXPECT_EQ(std::ranges::count(lines_of(run.out), "  1 record is lost"), 1) << run.out;
  }
}

}  // namespace
}  // namespace varve::test
