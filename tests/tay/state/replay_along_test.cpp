// SPDX-License-Identifier: MIT OR Apache-2.0
// Readers replay in the pass that proves the records: with any number of threads, over pieces and
// segments, they must see the jobs that recovery sees, and say of a wrong event what replay says.
#include "tay/state/replay_along.hpp"

#include "tay/queue/engine/job_engine.hpp"
#include "tay/read/examine.hpp"
#include "tests/tay/stores.hpp"

namespace varve::tay::test {
namespace {

constexpr int k_replayed_jobs = 6000;  // three pieces' worth of records in each of two segments

LogWriterOptions options(io::Environment& environment) {
  LogWriterOptions out;
  out.environment = &environment;
  out.durability = Durability::write;
  out.rotation_bytes = std::uint64_t{3} << 20;
  return out;
}

// Three queues, some jobs run, some cancelled.
void fill(JobEngine& engine, io::Environment& environment) {
  for (int i = 0; i < k_replayed_jobs; ++i) {
    JobDefinition work;
    work.worker_key = "worker " + std::to_string(i % 7);
    work.queue_key = "queue " + std::to_string(i % 3);
    work.args_json = "{\"text\":\"" + std::string(static_cast<std::size_t>(i % 900), 'x') + "\"}";
    const auto definition = encode_job_definition(work);
    Id id{};
    environment.random(id);
    const auto job = engine.insert(engine.prepare(id, *definition));
    ASSERT_TRUE(job) << job.error().text();
    if (i % 2 == 0) {
      ASSERT_TRUE(engine.start(job->job));
    }
    if (i % 4 == 0) {
      ASSERT_TRUE(engine.finish(job->job, engine.job(job->job).execution, Outcome::success, {}));
    }
    if (i % 5 == 0 && i % 4 != 0) {
      ASSERT_TRUE(engine.cancel(job->job));
    }
  }
  ASSERT_TRUE(engine.writer().commit());
}

std::string replay_text(const JobTable& table) {
  std::string out;
  for (const std::uint32_t index : table.sorted()) {
    const Job& job = table.jobs()[index];
    out += std::to_string(job.revision) + " " + std::string(to_text(job.state)) + " " +
           std::to_string(job.cycle) + " " + std::to_string(job.execution) + " " +
           std::string(table.text(job.queue)) + " " + std::string(table.text(job.worker)) + " " +
           std::to_string(job.definition_segment) + ":" + std::to_string(job.definition_offset) +
           "+" + std::to_string(job.definition_length) + "\n";
  }
  return out;
}

struct Look {
  std::string jobs;
  std::vector<std::string> refusals;
};

Look look(io::FileSystem& files, unsigned threads) {
  const auto snapshot = take_snapshot(files, k_root, 1000);
  EXPECT_TRUE(snapshot);
  Look out;
  ExamineRequest request;
  request.threads = threads;
  request.refused = [&](const Refusal& refusal) {
    out.refusals.push_back(to_json(refusal).text());
  };
  const auto found = examine(*snapshot, request);
  EXPECT_TRUE(found);
  out.jobs = replay_text(found->jobs);
  return out;
}

TEST(ReplayAlong, SeesWhatRecoverySeesAndSaysWhatReplaySays) {
  io::SimulatedFileSystem files(io::SimulatedFileSystem::Options{nullptr, false});
  io::FixedEnvironment environment;
  ASSERT_TRUE(make_store(files, environment));
  {
    auto writer = open_writer(recover_at(files, &environment), options(environment));
    ASSERT_TRUE(writer);
    JobEngine engine(JobTable(false), *std::move(writer), {});
    fill(engine, environment);
    EXPECT_GE(engine.writer().segment_id(), 2U);
  }
  {
    RecoveryOptions plain;
    plain.environment = &environment;
    const auto recovered = recover(files, k_root, plain);
    ASSERT_TRUE(recovered);
    const std::string jobs = replay_text(recovered->jobs);
    for (const unsigned threads : {1U, 2U, 5U}) {
      const Look seen = look(files, threads);
      EXPECT_EQ(seen.jobs, jobs) << threads;
      EXPECT_TRUE(seen.refusals.empty());
    }
  }
  // The first record once more under a later sequence: whole, and not allowed.
  {
    auto writer = open_writer(recover_at(files, &environment), options(environment));
    ASSERT_TRUE(writer);
    const auto first = records_of(*files.get(segment_path(1))).front();
    ASSERT_TRUE(writer->add(first.type, first.schema, first.payload));
    ASSERT_TRUE(writer->commit());
  }
  const Look alone = look(files, 1);
  ASSERT_EQ(alone.refusals.size(), 1U);
  EXPECT_NE(alone.refusals[0].find("invalid_transition"), std::string::npos);
  for (const unsigned threads : {2U, 5U}) {
    const Look seen = look(files, threads);
    EXPECT_EQ(seen.refusals, alone.refusals);
    EXPECT_EQ(seen.jobs, alone.jobs);
  }
}

}  // namespace
}  // namespace varve::tay::test
