// SPDX-License-Identifier: MIT OR Apache-2.0
// The commands that write a Store v2, and `varve job`, checked by the independent reader.
#include <gmock/gmock.h>

#include "tests/tay/epoch_views.hpp"
#include "tests/tay/queue_fixtures.hpp"

namespace varve::tay::test::queues {
namespace {

using testing::HasSubstr;
using varve::test::run_tool;
using varve::test::RunResult;

class QueueCommands : public ::testing::Test {
 protected:
  // The output of a command that must succeed.
  static std::string tool(std::vector<std::string> arguments, const std::string& input = {}) {
    varve::test::RunOptions run;
    run.input = input;
    const RunResult result = run_tool(std::move(arguments), run);
    EXPECT_EQ(result.exit_code, 0) << result.err;
    return result.out;
  }

  static void expect_oracle_reads(const std::string& path) {
    EXPECT_EQ(epochs::verdict_on(path), "clean");
    for (const auto& [option, command] :
         {std::pair("--state", "state"), std::pair("--log", "cat")}) {
      const RunResult oracle = varve::test::run_command(
          {"python3", "-B", std::string(VARVE_TEST_SOURCE_DIR) + "/tests/oracle/read_tay.py",
           option, path});
      EXPECT_EQ(oracle.exit_code, 0) << oracle.err;
      EXPECT_EQ(oracle.out, tool({command, path}));
    }
  }

  // The jobs end in 2024, so any short retention removes them.
  void fill(const std::string& path, unsigned version) {
    add_every_state(
        *JobStore::create(io::posix_file_system(), path, queue_options(environment, version))
             .value());
  }

  varve::test::ScratchDirectory scratch;
  const std::string store = scratch / "jobs";
  const std::string other = scratch / "other";
  io::FixedEnvironment environment;
};

TEST_F(QueueCommands, CompactionKeepsTheStateAndAppliesTheRetention) {
  fill(store, 2);
  expect_oracle_reads(store);
  const std::string state = tool({"state", store});
  tool({"compact", store});
  EXPECT_EQ(tool({"state", store}), state);
  expect_oracle_reads(store);

  const std::string before = varve::test::tree_snapshot(store);
  EXPECT_THAT(tool({"compact", store, "--retention", "2d", "--dry-run", "--json"}),
              HasSubstr(R"("jobs":5,"expired_jobs":3,"retention":"48h")"));
  for (const char* bad : {"0m", "5", "3M", "90s", "-1h", "99999999999999999d"}) {
    EXPECT_EQ(run_tool({"compact", store, std::string("--retention=") + bad}).exit_code, 64) << bad;
  }
  EXPECT_EQ(varve::test::tree_snapshot(store), before);
  tool({"compact", store, "--retention", "90m"});
  tool({"job", "retry", store, base::to_hex(numbered(4))});
  EXPECT_EQ(epochs::jobs_in(store), "4:available 5:executing 6:scheduled 7:available 8:available");
  expect_oracle_reads(store);
  EXPECT_THAT(tool({"compact", store, "--json"}), HasSubstr(R"("retention":"90m")"));
}

TEST_F(QueueCommands, InfiniteRetriesAndGatesAreShownCopiedAndCompacted) {
  {
    const auto queue =
        JobStore::create(io::posix_file_system(), store, queue_options(environment)).value();
    JobDefinition definition = work(1);
    definition.retries_forever = true;
    definition.availability_key = "smtp";
    ASSERT_TRUE(queue->insert(numbered(1), definition));
    run_once(*queue, 1, Outcome::dependency_unavailable);
  }
  expect_oracle_reads(store);
  const std::string state = tool({"state", store});
  EXPECT_THAT(state,
              HasSubstr(R"("retries_forever":true,"availability_key":"smtp","gate_retry_at":)"));
  const std::string shown = tool({"job", "show", store, base::to_hex(numbered(1))});
  EXPECT_THAT(shown, HasSubstr("attempt 1 of infinity"));
  EXPECT_THAT(shown, HasSubstr("smtp, unavailable"));
  EXPECT_THAT(tool({"stats", store}), HasSubstr("jobs by availability key"));

  tool({"init", "--format", "tay", "--format-version", "2", other});
  tool({"append", other}, tool({"cat", store}));
  EXPECT_EQ(tool({"state", other}), state);
  tool({"compact", store});
  EXPECT_EQ(tool({"state", store}), state);
  expect_oracle_reads(store);
  EXPECT_THAT(tool({"explain", store}), HasSubstr("seq 2, gate"));
}

TEST_F(QueueCommands, WhatTheEngineRefusesIsNeitherWrittenNorClean) {
  EXPECT_THAT(tool({"init", "--format", "tay", other}), HasSubstr("only Store v2"));
  EXPECT_THAT(tool({"init", "--format", "tay", "--format-version", "2", "--retention=9d", store}),
              HasSubstr("engine ignores"));
  tool({"append", store},
       R"({"type":"schedule_registered","event":{"at":1,"expected_revision":0,"next_at":2,)"
       R"("schedule_id":"s","definition":{"args":{},"catch_up":"all","expression":5,)"
       R"("kind":"every","options":{},"overlap":"skip","task":"t","timezone":null}}})");
  varve::test::RunOptions delivery;
  for (const std::string& id : {std::string(32, '0'), std::string(32, 'A'), std::string("7")}) {
    delivery.input = R"({"type":"schedule_delivered","schema":2,"event":{"at":2,"due_at":2,)"
                     R"("expected_revision":1,"next_at":7,"schedule_id":"s","active_job_id":")" +
                     id + "\"}}";
    EXPECT_THAT(run_tool({"append", store}, delivery).err, HasSubstr("lowercase hex")) << id;
  }
  // Earlier releases stored such a record. The store still opens, and compaction repairs it.
  tool({"append", "--unchecked", store}, delivery.input);
  const auto expect_reported = [&](const char* code) {
    const RunResult verified = run_tool({"verify", store});
    EXPECT_EQ(verified.exit_code, 2);
    EXPECT_THAT(verified.out, HasSubstr(code));
    EXPECT_EQ(run_tool({"salvage", store}).exit_code, 2);
    tool({"state", "--schedules", store});
  };
  expect_reported("invalid_schedule_member");
  tool({"compact", store});
  tool({"verify", store});
  varve::test::write_file(store + "/ADOPTION", "");
  expect_reported("leftover_adoption");
}

TEST_F(QueueCommands, ConversionGivesTheJobsThatAStoreV2WouldHave) {
  fill(store, 1);
  const std::string before = varve::test::tree_snapshot(store);
  EXPECT_EQ(run_tool({"compact", store}).exit_code, 64);
  tool({"convert", store, "-o", other, "--dry-run"});
  EXPECT_FALSE(fs::exists(other));
  tool({"convert", store, "-o", other + '/'});
  EXPECT_EQ(varve::test::tree_snapshot(store), before);
  expect_oracle_reads(other);

  // Only the random delay of the retryable job differs.
  const std::string native = scratch / "native";
  fill(native, 2);
  for (const std::string& path : {other, native}) {
    tool({"append", path}, R"({"type":"cancelled","event":{"at":1,"execution_token":null,)"
                           R"("expected_revision":3,"job_id":")" +
                               base::to_hex(numbered(4)) + "\"}}\n");
  }
  EXPECT_EQ(tool({"state", other}), tool({"state", native}));
  EXPECT_EQ(run_tool({"convert", store, "-o", other}).exit_code, 73);
  EXPECT_EQ(run_tool({"convert", other, "-o", scratch / "again"}).exit_code, 64);
  EXPECT_THAT(tool({"convert", store, "-o", scratch / "short", "--retention", "1h", "--json"}),
              HasSubstr(R"("jobs":5,"expired_jobs":3)"));
}

TEST_F(QueueCommands, ConvertsEveryValidFixture) {
  for (const std::string& source : stores("valid")) {
    SCOPED_TRACE(source);
    fs::remove_all(store);
    fs::remove_all(other);
    varve::test::copy_tree(source, store);
    tool({"convert", store, "-o", other});
    const std::string query =
        "select job_id, state, attempt, next_attempt, eligible_at, inserted_at, attempted_at, "
        "completed_at, diagnostic_code, hex(definition) from state order by available_sequence, 1";
    EXPECT_EQ(tool({"sql", other, query}), tool({"sql", store, query}));
    EXPECT_EQ(epochs::verdict_on(other), "clean");
  }
}

TEST_F(QueueCommands, AppendTakesWhatCatPrints) {
  using epochs::job_step, epochs::job_result, epochs::map_of, epochs::str;
  epochs::Builder source(store);
  source.begin_epoch({});
  source.publish({job_step(EventType::inserted, 1, 1), job_step(EventType::started, 1),
                  job_step(EventType::finished, 1),
                  job_result(1, map_of({{"at", str("2026-01-01")}, {"version", str("7")}})),
                  epochs::schedule_registered("s", 0, 2000), job_step(EventType::inserted, 2, 2)});
  const std::string log = tool({"cat", store});
  for (const char* form : {"json", "base64"}) {
    fs::remove_all(other);
    tool({"init", "--format", "tay", "--format-version", "2", other});
    tool({"append", other}, tool({"cat", store, "--payload", form}));
    EXPECT_EQ(tool({"cat", other}), log);
  }
  expect_oracle_reads(other);

  const auto refusal = [&](const std::string& line) {
    varve::test::RunOptions run;
    run.input = line + '\n';
    const RunResult result = run_tool({"append", other}, run);
    EXPECT_NE(result.exit_code, 0);
    return result.err;
  };
  const std::string id = R"("job_id":")" + base::to_hex(numbered(2)) + "\"}}";
  const std::string cancel =
      R"({"type":"mutation","event":{"kind":"cancelled","at":1,"execution_token":null,)";
  EXPECT_THAT(refusal(cancel + R"("expected_revision":2,"new_revision":3,)" + id),
              HasSubstr("not allow"));
  EXPECT_THAT(refusal(cancel + R"("expected_revision":1,"new_revision":3,)" + id),
              HasSubstr("invalid_event"));
  EXPECT_THAT(refusal(R"({"type":"result","event":{"at":1,"result":1,"expected_revision":1,)" + id),
              HasSubstr("not allow"));
  EXPECT_THAT(refusal(R"({"type":"snapshot","event":{)" + id), HasSubstr("compaction"));
  EXPECT_EQ(tool({"cat", other}), log);
}

TEST_F(QueueCommands, CompactionOfAnIndexedStoreKeepsResultsSchedulesAndModes) {
  epochs::indexed_store(store);
  for (const auto& entry : fs::recursive_directory_iterator(store)) {
    fs::permissions(entry, entry.is_directory() ? fs::perms{0750} : fs::perms{0640});
  }
  tool({"job", "cancel", store, base::to_hex(numbered(4))});
  const std::string state = tool({"state", store});
  const auto schedules = epochs::schedules_in(store);
  tool({"compact", store, "--retention", "infinity"});
  EXPECT_EQ(tool({"state", store}), state);
  EXPECT_EQ(epochs::jobs_in(store), R"(1:completed="one" 2:executing 4:cancelled 5:available)");
  EXPECT_EQ(epochs::schedules_in(store), schedules);
  EXPECT_EQ(std::distance(fs::directory_iterator(store + "/epochs"), {}), 1);
  for (const auto& entry : fs::recursive_directory_iterator(store)) {
    EXPECT_EQ(entry.status().permissions(),
              entry.is_directory() ? fs::perms{0750} : fs::perms{0640})
        << entry;
  }
  expect_oracle_reads(store);
}

TEST_F(QueueCommands, NoWriterTouchesADamagedEpoch) {
  epochs::indexed_store(store);
  epochs::flip_byte(fs::path(store) / epochs::segment_of(1, 1), 100);
  const std::string before = varve::test::tree_snapshot(store);
  EXPECT_EQ(run_tool({"compact", store}).exit_code, 2);
  EXPECT_EQ(run_tool({"job", "add", store, "--worker", "w"}).exit_code, 2);
  EXPECT_EQ(varve::test::tree_snapshot(store), before);
  fs::remove(fs::path(store) / "CURRENT");
  EXPECT_EQ(
      run_tool({"init", "--format", "tay", "--format-version", "2", "--existing", store}).exit_code,
      73);
  EXPECT_TRUE(fs::exists(fs::path(store) / epochs::segment_of(2, 2)));
}

TEST_F(QueueCommands, JobChangesComputeRevisionsInBothVersions) {
  for (const unsigned version : {1U, 2U}) {
    SCOPED_TRACE(version);
    fs::remove_all(store);
    fill(store, version);
    const std::string id = base::to_hex(numbered(9));
    std::vector<std::string> add = {"job",        "add",  store,       "--worker", "w",
                                    "--id",       id,     "--queue",   "slow",     "--args",
                                    R"({"n":9})", "--at", "2100-01-01"};
    EXPECT_EQ(tool(add), id + '\n');
    EXPECT_EQ(tool(add), id + '\n');
    add.back() = "2100-01-02";
    EXPECT_THAT(run_tool(add).err, HasSubstr("different definition"));
    EXPECT_THAT(tool({"job", "list", store, "--queue", "slow"}),
                testing::EndsWith("\n" + id + "  scheduled  0        slow   w       {\"n\":9}\n"));
    EXPECT_EQ(tool({"job", "cancel", store, id}), id + " cancelled\n");
    EXPECT_THAT(run_tool({"job", "retry", store, id}).err, HasSubstr("the job is cancelled"));
    tool({"job", "retry", store, base::to_hex(numbered(2))});
    tool({"job", "cancel", store, base::to_hex(numbered(5))});
    EXPECT_EQ(epochs::jobs_in(store),
              "1:completed 2:available 3:cancelled 4:retryable 5:cancelled 6:scheduled 7:available "
              "8:available 9:cancelled");
    EXPECT_EQ(tool({"job", "add", store, "--worker", "w"}).size(), 33U);
    EXPECT_EQ(tool({"job", "list", store, "--json", "--state", "available"}),
              tool({"state", store, "--state", "available"}));
    expect_oracle_reads(store);
  }
}

TEST_F(QueueCommands, JobRefusesBadUsageAndASecondOwner) {
  fill(store, 2);
  const std::string before = varve::test::tree_snapshot(store);
  const std::vector<std::vector<std::string>> bad = {
      {"job", "run", store},
      {"job", "add", store},
      {"job", "add", store, "--worker", "w", "--args", "[]"},
      {"job", "add", store, "--worker", "w", "--max-attempts", "4294967297"},
      {"job", "cancel", store},
      {"job", "cancel", store, "7"},
      {"job", "cancel", store, base::to_hex(numbered(77))},
      {"job", "list", store, "--args", "{}"}};
  for (const auto& arguments : bad) {
    EXPECT_EQ(run_tool(arguments).exit_code, 64) << testing::PrintToString(arguments);
  }
  EXPECT_EQ(varve::test::tree_snapshot(store), before);
  const auto owner = JobStore::open(io::posix_file_system(), store).value();
  EXPECT_EQ(run_tool({"job", "add", store, "--worker", "w"}).exit_code, 75);
  EXPECT_EQ(run_tool({"compact", store}).exit_code, 75);
  EXPECT_THAT(tool({"job", "list", store}), HasSubstr("discarded"));
}

}  // namespace
}  // namespace varve::tay::test::queues
