// SPDX-License-Identifier: MIT OR Apache-2.0
// Dependents and unique keys in the engine, at the moments that a random life rarely meets.
// tests/life/queue/workflows_test.cpp has the graphs, and tests/queue real workers.
#include <gtest/gtest.h>

#include <format>

#include "tay/payload/value_json.hpp"
#include "tests/life/queue/server.hpp"
#include "tests/tay/crash_checks.hpp"
#include "tests/tay/queue_fixtures.hpp"

namespace varve::tay::test::queues {
namespace {

class PrecedenceTest : public ::testing::Test {
 protected:
  void SetUp() override {
    JobStoreOptions options = queue_options(environment);
    options.retention = std::chrono::minutes(10);
    ASSERT_TRUE(JobStore::create(files, k_root, options));
    restart();
  }
  void restart() {
    if (server) {
      engine().writer().commit().value();
    }
    server.reset();
    server = varve::test::QueueServer::start(files, k_root, environment).value();
  }
  JobEngine& engine() { return server->engine; }
  JobEngine::Index at(std::uint8_t number) { return engine().require(numbered(number)).value(); }
  Result<JobEngine::Insertion> try_add(std::uint8_t number, const std::vector<std::uint8_t>& after,
                                       const JobDefinition& wanted = work(0, 1)) {
    Predecessors predecessors;
    std::ranges::transform(after, std::back_inserter(predecessors.ids), numbered);
    VARVE_ASSIGN(const Bytes definition, encode_job_definition(wanted, predecessors));
    return engine().insert(engine().prepare(numbered(number), definition));
  }
  void add(std::uint8_t number, const std::vector<std::uint8_t>& after = {}) {
    try_add(number, after).value();
  }
  void run(std::uint8_t number, Outcome outcome = Outcome::success) {
    engine().start(at(number)).value();
    engine()
        .finish(at(number), engine().shown(at(number)).execution, outcome, Failure::raised)
        .value();
    engine().follow_predecessors().value();
  }
  // "1:completed 2:scheduled"
  std::string states() {
    std::string out;
    for (const JobEngine::Index index : engine().jobs().sorted()) {
      out += std::format("{}{}:{}", out.empty() ? "" : " ",
                         std::to_integer<int>(engine().job(index).id.back()),
                         to_text(engine().shown(index).state));
    }
    return out;
  }
  void pass_retention() { environment.advance_ns(11 * k_minute_ns); }
  void compact() { compact_jobs(engine(), {}).value(); }

  io::SimulatedFileSystem files;
  io::FixedEnvironment environment;
  std::unique_ptr<varve::test::QueueServer> server;
};

TEST_F(PrecedenceTest, AJobThatWaitsIsInNoIndexAndCannotBeStarted) {
  add(1);
  add(2, {1});
  EXPECT_EQ(engine().first_ready_of_each(), std::vector{at(1)});
  EXPECT_EQ(engine().start(at(2)).error().reason, "invalid_transition");
  environment.advance_ns(60 * k_minute_ns);
  run(1);
  EXPECT_EQ(engine().first_ready_of_each(), std::vector{at(2)});
  EXPECT_EQ(engine().oldest_ready_ms(), engine().job(at(1)).terminal_at);
}

// As after a crash between the two retries, or a retry by a server that knows no dependents.
TEST_F(PrecedenceTest, ADependentResumesBeforeItsPredecessorStarts) {
  add(1);
  add(2, {1});
  add(3, {2});
  run(1, Outcome::worker_failure);
  ASSERT_TRUE(engine().retry(at(1)));
  restart();
  EXPECT_EQ(states(), "1:available 2:discarded 3:discarded");
  ASSERT_TRUE(engine().start(at(1)));
  EXPECT_EQ(states(), "1:executing 2:scheduled 3:scheduled");
}

TEST_F(PrecedenceTest, AFailureSpreadsInBoundedStepsAndContinuesAfterARestart) {
  add(1);
  for (std::uint8_t number = 2; number <= 4; ++number) {
    add(number, {static_cast<std::uint8_t>(number - 1)});
  }
  ASSERT_TRUE(engine().cancel(at(1)));
  ASSERT_TRUE(engine().follow_predecessors(1));
  restart();
  EXPECT_EQ(states(), "1:cancelled 2:discarded 3:available 4:scheduled");
  EXPECT_EQ(engine().idle_ms(), 0U);
  EXPECT_EQ(engine().next_ready("default").value(), std::nullopt);
  EXPECT_EQ(
      engine().last_error(at(4)).value().message,
      "the job did not run, because job " + base::to_hex(numbered(1)) + " (mail) was cancelled");
}

// A cancellation, by which give_up() ends such a case, would keep the job from resuming.
TEST_F(PrecedenceTest, AFullDiskOnlyDelaysTheSpreadOfAFailure) {
  files.limit_space(1 << 20);  // only a limited disk remembers what is reserved
  add(1);
  ASSERT_TRUE(try_add(2, {1}, work(0, 1000)));  // whose attempts exceed the reserved space
  add(3, {2});
  ASSERT_TRUE(engine().writer().commit());
  files.limit_space(0);
  ASSERT_TRUE(engine().start(at(1)));
  ASSERT_TRUE(engine().finish(at(1), engine().shown(at(1)).execution, Outcome::worker_failure,
                              Failure::raised));
  const Result<void> refused = engine().follow_predecessors();
  ASSERT_FALSE(refused);
  EXPECT_TRUE(io::is_out_of_space(refused.error()));
  EXPECT_FALSE(is_terminal(engine().job(at(2)).state));
  EXPECT_TRUE(server->round().value().empty());
  files.limit_space(std::nullopt);
  for (int rounds = 0; rounds < 3; ++rounds) {
    environment.advance_ns(2 * k_minute_ns);
    ASSERT_TRUE(server->round());
  }
  EXPECT_EQ(states(), "1:discarded 2:discarded 3:discarded");
  ASSERT_TRUE(engine().retry_on_request(at(1)));
  EXPECT_EQ(states(), "1:available 2:scheduled 3:scheduled");
}

TEST_F(PrecedenceTest, APredecessorIsKeptAsLongAsItsDependentMayRun) {
  add(1);
  add(2);
  add(3, {1, 2});
  add(4);
  add(5, {3, 4});
  run(1);
  run(2, Outcome::worker_failure);
  pass_retention();
  compact();
  EXPECT_EQ(states(), "1:completed 2:discarded 3:discarded 4:available 5:scheduled");
  EXPECT_EQ(engine().first_end_ms(), k_nil);  // or compactions would follow each other
  run(4);
  pass_retention();
  compact();
  EXPECT_EQ(states(), "");
}

TEST_F(PrecedenceTest, NoStepOfACompactionAdmitsAJobWhosePredecessorItRemoves) {
  for (int trial = 0, steps = 1; trial < 2 * steps; ++trial) {
    add(1);
    add(2, {1});
    run(1);
    run(2, Outcome::worker_failure);
    pass_retention();
    steps = 0;
    const LendEngine lend = [&](const auto& step) {
      if (steps++ == trial / 2 && engine().jobs().size() == 2) {
        std::ignore = trial % 2 == 0 ? try_add(3, {1}).has_value()
                                     : engine().retry_on_request(at(2)).has_value();
      }
      step(engine());
    };
    ASSERT_TRUE(compact_shared_jobs(lend, {}));
    EXPECT_TRUE(states().empty() || states().starts_with("1:completed")) << states();
    for (const std::uint32_t index : engine().jobs().sorted()) {
      std::ignore = engine().cancel(index);
    }
    pass_retention();
    compact();
  }
}

TEST_F(PrecedenceTest, WhatCouldNotBeReadBackOrResumedIsRefused) {
  add(1);
  JobDefinition named = work(0);
  named.worker_key = "after:mail";
  JobDefinition too_long = work(0);
  too_long.worker_key.assign(250, 'x');
  JobDefinition forged = work(0);
  forged.args_json = R"({"varve:always":true})";
  for (const JobDefinition& wanted : {named, too_long, forged, work(0, 1002)}) {
    EXPECT_EQ(try_add(2, {1}, wanted).error().code, ErrorCode::invalid_argument);
  }
  EXPECT_EQ(try_add(2, {1, 9}).error().reason, "unknown_job");
  EXPECT_EQ(try_add(2, {2}).error().reason, "unknown_job");
  ASSERT_TRUE(try_add(2, {1}, work(0, 1001)));
  run(1, Outcome::worker_failure);
  EXPECT_EQ(states(), "1:discarded 2:discarded");
}

TEST_F(PrecedenceTest, ADefinitionWithOnlyAPartOfTheFormIsAnOrdinaryJob) {
  for (const char* const json : {"{}", R"({"varve:after":[]})", R"({"varve:after":["x"]})",
                                 R"({"varve:after":7})", R"({"varve:always":true})"}) {
    Bytes args;
    ASSERT_TRUE(encode_json(json, false, args));
    DefinitionFields fields;
    fields.args = args;
    fields.worker_key = "after:mail";
    Bytes definition;
    encode_definition(fields, definition);
    const auto index = engine().insert(engine().prepare(engine().new_id(), definition)).value().job;
    EXPECT_EQ(job_info(engine().copy(index).value()).definition.worker_key, "after:mail") << json;
    EXPECT_EQ(engine().jobs().text(engine().job(index).worker), "after:mail") << json;
  }
}

TEST_F(PrecedenceTest, TheJobsOfAKeyKeepTheirOrderIfTheClockIsSetBack) {
  std::vector<Id> ids;
  for (std::uint8_t number = 3; number != 0; --number) {
    const Bytes definition = encode_job_definition(work(number)).value();
    NewJob job = engine().prepare(keyed_job_id("mail", "k", numbered(number)), definition);
    job.event.due_at = job.event.at -= 1000 * ids.size();
    ASSERT_TRUE(engine().insert(job));
    ids.push_back(job.event.job_id);
  }
  restart();
  for (const Id& id : ids) {
    const JobEngine::Index index = engine().require(id).value();
    EXPECT_EQ(engine().first_ready_of_each(), std::vector{index});
    ASSERT_TRUE(engine().cancel(index));
  }
}

}  // namespace
}  // namespace varve::tay::test::queues
