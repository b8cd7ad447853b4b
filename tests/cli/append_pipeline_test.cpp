// SPDX-License-Identifier: MIT OR Apache-2.0
// `append` on several threads leaves the same store and says the same as on one.
#include <gmock/gmock.h>

#include <functional>
#include <map>

#include "tests/cli/fake_format.hpp"

namespace varve::test {
namespace {

using testing::HasSubstr;

class AppendPipeline : public testing::Test {
 protected:
  using Odd = std::function<std::string(int)>;

  static std::string row(int number, const std::string& more = "") {
    return "{" + more +
           R"("witnessed_at":7,"kind":"create","did":"did:plc:a","collection":"a.b.c",)" +
           R"("rkey":")" + std::to_string(number) + R"(","record":{"n":1}})";
  }
  static std::string streamed(int seq) {
    return R"({"did":"did:plc:a","time_us":)" + std::to_string(seq) + R"(,"cursor":)" +
           std::to_string(seq) +
           R"(,"kind":"commit","commit":{"rev":"r","operation":"delete",)"
           R"("collection":"a.b.c","rkey":"k"}})";
  }
  // Lines 1 to 1,234; those for which `odd` returns nothing are plain rows.
  static std::string input(const Odd& odd) {
    std::string text;
    for (int number = 1; number <= 1234; ++number) {
      const std::string line = odd(number);
      text += (line.empty() ? row(number) : line) + '\n';
    }
    return text;
  }
  static Odd at(int odd_number, const std::string& line) {
    return [=](int number) { return number == odd_number ? line : ""; };
  }

  std::string fresh_store() const {
    const fs::path store = scratch_ / "store";
    fs::remove_all(store);
    fs::create_directory(store);
    EXPECT_EQ(run_real({"init", "--format", "jss", store}).exit_code, 0);
    return store;
  }

  // Returns the run on several threads.
  RunResult expect_as_on_one_thread(const std::string& text, const std::string& batch = "100") {
    write_file(scratch_ / "input", text);
    std::vector<RunResult> results;
    std::vector<std::map<std::string, std::string>> stores;
    for (const char* threads : {"1", "3"}) {
      const std::string store = fresh_store();
      results.push_back(run_real({"append", "--ack", "--threads", threads, "--batch", batch,
                                  "--block-rows", "128", "--rotation-bytes", "2000", "--max-memory",
                                  "1M", store, scratch_ / "input"}));
      stores.emplace_back();
      for (const auto& entry : fs::directory_iterator(store)) {
        stores.back()[entry.path()] = read_file(entry.path());
      }
    }
    EXPECT_EQ(results[1].exit_code, results[0].exit_code);
    EXPECT_EQ(results[1].out, results[0].out);
    EXPECT_EQ(results[1].err, results[0].err);
    EXPECT_TRUE(stores[1] == stores[0]);
    return results[1];
  }

  ScratchDirectory scratch_;
};

TEST_F(AppendPipeline, CutsTheSameBlocksAndBatches) {
  for (const char* batch : {"100", "300", "100000"}) {
    EXPECT_THAT(expect_as_on_one_thread(input(at(0, "")), batch).out,
                testing::EndsWith("{\"acknowledged\":1234}\n"));
  }
}

TEST_F(AppendPipeline, TakesMostLinesOfEitherFormInParallel) {
  for (const Odd& form : {at(0, ""), Odd(streamed)}) {
    write_file(scratch_ / "input", input(form));
    const auto report = [&](const char* threads) {
      return run_real({"append", "--json", "--threads", threads, "--batch", "100", "--block-rows",
                       "128", "--rotation-bytes", "2000", "--max-memory", "1M", fresh_store(),
                       scratch_ / "input"})
          .out;
    };
    EXPECT_THAT(report("3"), HasSubstr("\"in_parallel\":1100"));
    EXPECT_THAT(report("1"), testing::Not(HasSubstr("in_parallel")));
  }
}

TEST_F(AppendPipeline, NumbersRowsAfterGaps) {
  for (const int number : {401, 450, 500}) {
    EXPECT_EQ(expect_as_on_one_thread(input(at(number, row(0, R"("seq":9000,)")))).exit_code, 0);
  }
  const Odd doubled = [](int n) { return row(n, "\"seq\":" + std::to_string(2 * n) + ','); };
  EXPECT_EQ(expect_as_on_one_thread(input(doubled)).exit_code, 0);
}

TEST_F(AppendPipeline, KeepsTheLinesBeforeARefusedOne) {
  for (const int number : {401, 457, 1220}) {
    for (const std::string& line : {std::string("{\"kind\":"), row(0, R"("seq":5,)"),
                                    row(0, "\"rev\":\"" + std::string(2 << 20, 'x') + "\",")}) {
      const RunResult result = expect_as_on_one_thread(input(at(number, line)));
      EXPECT_THAT(result.err, HasSubstr("line " + std::to_string(number) + " is the first"));
      EXPECT_THAT(result.out, testing::EndsWith(":" + std::to_string(number - 1) + "}\n"));
    }
  }
}

TEST_F(AppendPipeline, ChecksEveryCid) {
  const auto with_wrong_cid_at = [](int wrong) {
    return input([wrong](int seq) {
      // The CID is that of {"n":1}.
      return R"({"did":"did:plc:a","time_us":)" + std::to_string(seq) + R"(,"cursor":)" +
             std::to_string(seq) +
             R"(,"kind":"commit","commit":{"operation":"create","collection":"a.b.c","rkey":"k",)"
             R"("cid":"bafyreigfqy7j4pd2mndwscktqcj5ktaahdujpwrnxjupjbsehji3mgrtx4",)"
             R"("record":{"n":)" +
             (seq == wrong ? "2" : "1") + "}}}";
    });
  };
  for (const int number : {401, 457, 500}) {
    const RunResult result = expect_as_on_one_thread(with_wrong_cid_at(number));
    EXPECT_THAT(result.err, HasSubstr("does not match the record"));
    EXPECT_THAT(result.err, HasSubstr("line " + std::to_string(number) + " is the first"));
  }
  write_file(scratch_ / "input", with_wrong_cid_at(0));
  EXPECT_THAT(run_real({"append", "--json", "--threads", "3", "--batch", "100", "--block-rows",
                        "128", fresh_store(), scratch_ / "input"})
                  .out,
              HasSubstr("\"in_parallel\":1100"));
}

TEST_F(AppendPipeline, TakesALongLineWarnsAndSkipsRepeats) {
  const std::string start = R"({"witnessed_at":7,"kind":"create","did":"did:plc:a","record":)";
  EXPECT_EQ(expect_as_on_one_thread(
                input(at(555, start + "{\"a\":\"" + std::string(500'000, 'x') + "\"}}")))
                .exit_code,
            0);
  EXPECT_THAT(expect_as_on_one_thread(input(at(555, start + "[]}"))).err,
              HasSubstr("line 555: a record must be an object"));
  const Odd repeating = [](int number) { return streamed(number > 700 ? number - 30 : number); };
  EXPECT_THAT(expect_as_on_one_thread(input(repeating)).err, HasSubstr("skipped 30 lines"));
}

// The feed stays open, without another line, until the incomplete batch was acknowledged.
TEST_F(AppendPipeline, AcknowledgesTheRestOfABurstWhileTheFeedIsIdle) {
  RunOptions options;
  options.input = input(at(0, ""));
  const char* const script = R"(
      { cat; for i in {1..600}; do grep -qs 1234 "$1.ack" && exit; sleep 0.1; done; echo late; } |
        "$0" append --threads 3 --batch 100 --ack "$1" > "$1.ack")";
  const RunResult result =
      run_command({"/bin/bash", "-c", script, VARVE_TEST_TOOL, fresh_store()}, options);
  EXPECT_EQ(result.exit_code, 0) << result.err;
}

}  // namespace
}  // namespace varve::test
