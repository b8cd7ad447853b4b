// SPDX-License-Identifier: MIT OR Apache-2.0
// Locks and expiries in the engine, and their file. tests/queue has real workers.
#include <gtest/gtest.h>

#include "tests/life/queue/server.hpp"
#include "tests/tay/crash_checks.hpp"
#include "tests/tay/queue_fixtures.hpp"

namespace varve::tay::test::queues {
namespace {

class TermsTest : public ::testing::Test {
 protected:
  void SetUp() override {
    ASSERT_TRUE(JobStore::create(files, k_root, queue_options(environment)));
    restart();
  }
  void restart() {
    server.reset();
    server = varve::test::QueueServer::start(files, k_root, environment).value();
  }
  JobEngine& engine() { return server->engine; }
  JobEngine::Index add(const JobTerms& terms, const JobDefinition& wanted = work(1)) {
    const Bytes definition = encode_job_definition(wanted).value();
    NewJob job = engine().prepare(engine().new_id(), definition);
    job.terms = terms;
    return engine().insert(job).value().job;
  }
  void commit() { engine().writer().commit().value(); }
  std::size_t locked_jobs() {
    std::size_t count = 0;
    for (JobEngine::Index i = 0; i < engine().jobs().size(); ++i) {
      const JobTerms* const terms = engine().terms().find(engine().job(i));
      count += terms != nullptr && terms->lock == "k" ? 1 : 0;
    }
    return count;
  }
  std::string path_of(std::string_view name) {
    return std::string(k_root) + '/' + std::string(name);
  }
  void flip(std::string_view name, std::size_t offset) {
    const auto file =
        files.open_directory(k_root).value()->open_file(name, io::OpenMode::read_write);
    const std::array wrong{~files.get(path_of(name)).value().at(offset)};
    (*file)->write_at(wrong, offset).value();
  }

  io::SimulatedFileSystem files;
  io::FixedEnvironment environment;
  std::unique_ptr<varve::test::QueueServer> server;
};

// Choosing a job looks at the first job of each group in the index, and at nothing else.
TEST_F(TermsTest, JobsThatWaitForALockAreInNoIndex) {
  const JobDemand any{.tasks = {}, .all_tasks = true, .queues = {}};
  const auto holder = add({"k"});
  for (const int waiting : {10, 1000}) {
    for (int i = 0; i < waiting; ++i) {
      JobDefinition definition = work(i);
      definition.worker_key += std::to_string(i % 5);
      add({"k"}, definition);
    }
    if (engine().job(holder).state == JobState::available) {
      EXPECT_EQ(engine().first_ready_of_each().size(), 6U);
      ASSERT_TRUE(engine().start(holder));
    }
    const auto other = add({"other" + std::to_string(waiting)});
    EXPECT_EQ(engine().first_ready_of_each(), std::vector{other});
    EXPECT_EQ(engine().first_ready_for(any), other);
    ASSERT_TRUE(engine().start(other));
  }
  EXPECT_EQ(engine().start(holder + 1).error().reason, "invalid_transition");
  ASSERT_TRUE(engine().cancel(holder));
  EXPECT_EQ(engine().first_ready_for(any), holder + 1);
}

TEST_F(TermsTest, AJobKeepsItsTurnAfterItsFirstCrashOnly) {
  JobDefinition other_task = work(2);
  other_task.worker_key = "other";
  const auto first = add({"k"});
  const auto second = add({"k"}, other_task);
  add({"k"});
  const JobDemand any{.tasks = {}, .all_tasks = true, .queues = {}};
  const JobDemand only_other{.tasks = {"other"}, .all_tasks = false, .queues = {}};
  ASSERT_TRUE(engine().start(first));
  commit();
  restart();
  EXPECT_EQ(engine().first_ready_for(any), std::nullopt);
  environment.advance_ns(k_minute_ns);
  ASSERT_TRUE(engine().make_due_available());
  EXPECT_EQ(engine().first_ready_for(only_other), std::nullopt);
  EXPECT_EQ(engine().first_ready_for(any), first);
  ASSERT_TRUE(engine().start(first));
  commit();
  restart();
  EXPECT_EQ(engine().first_ready_for(any), second);
}

TEST_F(TermsTest, NoJobOutlivesItsLockInAPowerFailure) {
  for (std::uint64_t seed = 0; seed < 20; ++seed) {
    add({"k"});
    commit();
    add({"k"});
    server.reset();
    files.cut_power(seed);
    restart();
    EXPECT_EQ(engine().jobs().size(), seed + 1);
    EXPECT_EQ(locked_jobs(), seed + 1);
  }
}

TEST_F(TermsTest, TheSecondCopyAloneHasEveryLockAfterAPowerFailure) {
  for (std::uint64_t seed = 0; seed < 20; ++seed) {
    add({"k"});
    commit();
    server.reset();
    files.cut_power(seed);
    ASSERT_TRUE(files.erase(path_of(k_terms_name)));
    restart();
    EXPECT_EQ(locked_jobs(), seed + 1);
  }
}

TEST_F(TermsTest, DamageToOneFileLosesNothingAndToBothIsReported) {
  for (int i = 0; i < 3; ++i) {
    add({"k"});
    commit();
  }
  for (const std::string_view name : {k_terms_name, k_terms_copy_name}) {
    for (const bool is_removed : {false, true}) {
      server.reset();
      is_removed ? files.erase(path_of(name)).value() : flip(name, 30);
      restart();
      EXPECT_EQ(locked_jobs(), 3U);
      EXPECT_EQ(files.get(path_of(k_terms_name)).value(),
                files.get(path_of(k_terms_copy_name)).value());
    }
  }
  server.reset();
  flip(k_terms_name, 30);
  flip(k_terms_copy_name, 30);
  EXPECT_EQ(varve::test::QueueServer::start(files, k_root, environment).error().reason,
            "damaged_terms");
}

TEST_F(TermsTest, ACompactionKeepsOnlyTheTermsOfTheJobsThatItKeeps) {
  ASSERT_TRUE(engine().cancel(add({"ended"})));
  add({"k"});
  commit();
  environment.advance_ns(2 * k_minute_ns);
  ASSERT_TRUE(compact_jobs(engine(), {std::chrono::minutes(1)}));
  EXPECT_FALSE(base::as_text(files.get(path_of(k_terms_name)).value()).contains("ended"));
  restart();
  EXPECT_EQ(locked_jobs(), 1U);
}

TEST_F(TermsTest, UnknownFlagsAndRecordsLastAsLongAsTheirJob) {
  constexpr std::size_t k_head_bytes = 40;
  constexpr std::size_t k_first_flags_byte = 56;
  constexpr std::uint8_t k_new_type = 2;
  const Id id = engine().job(add({"k", engine().now_ms() + 1000})).id;
  commit();
  server.reset();
  // The job's own record is the last. A later release adds a flag to it, and a record of its own.
  Bytes bytes = files.get(path_of(k_terms_name)).value();
  const std::size_t last = base::as_text(bytes).rfind(k_record_magic);
  const DecodedRecord own = decode_record(ByteSpan(bytes).subspan(last));
  Bytes payload(own.payload.begin(), own.payload.end());
  payload[k_first_flags_byte] = std::byte{0x80};
  ASSERT_FALSE(encode_record(1, 1, own.header.sequence + 1, payload, bytes));
  const std::string body(1000, 'p');
  payload.resize(k_head_bytes);
  base::ByteWriter(payload).text(body);
  ASSERT_FALSE(encode_record(k_new_type, 1, own.header.sequence + 2, payload, bytes));
  const auto root = files.open_directory(k_root).value();
  root->open_file(k_terms_name, io::OpenMode::read_write).value()->write_at(bytes, 0).value();

  restart();  // which writes both files again, because they differ
  environment.advance_ns(k_minute_ns);
  ASSERT_TRUE(engine().forfeit_expired());  // which writes the job's record again
  commit();
  EXPECT_EQ(locked_jobs(), 1U);
  bytes = files.get(path_of(k_terms_copy_name)).value();
  EXPECT_TRUE(base::as_text(bytes).contains(body));
  const DecodedRecord latest =
      decode_record(ByteSpan(bytes).subspan(base::as_text(bytes).rfind(k_record_magic)));
  EXPECT_EQ(load_id(latest.payload.data()), id);
  EXPECT_EQ(base::u64be(&latest.payload[k_first_flags_byte]), (std::uint64_t{1} << 63) | 2U);

  environment.advance_ns(2 * k_minute_ns);
  ASSERT_TRUE(compact_jobs(engine(), {std::chrono::minutes(1)}));
  EXPECT_FALSE(base::as_text(files.get(path_of(k_terms_name)).value()).contains(body));
}

TEST_F(TermsTest, AJobStaysExpiredIfOnlyAPartOfItsRecordsIsStored) {
  const auto job = add({.expires_after_ms = 1000});
  commit();
  const std::string segment = path_of(engine().writer().segments_path() + '/' +
                                      segment_name(engine().writer().segment_id()));
  const std::size_t size = files.get(segment).value().size();
  environment.advance_ns(k_minute_ns);
  ASSERT_TRUE(engine().forfeit_expired());
  commit();
  server.reset();
  const Bytes bytes = files.get(segment).value();
  const auto start = decode_record(ByteSpan(bytes).subspan(size));
  ASSERT_TRUE(files.set_size(segment, size + start.header.frame_bytes()));
  ASSERT_TRUE(files.erase(path_of(".varve-end")));
  restart();
  ASSERT_EQ(engine().job(job).state, JobState::retryable);
  environment.advance_ns(k_minute_ns);
  EXPECT_EQ(engine().next_ready("default").value(), std::nullopt);
  EXPECT_EQ(engine().job(job).state, JobState::discarded);
  ASSERT_TRUE(engine().retry(job));
  EXPECT_EQ(engine().next_ready("default").value(), job);
}

}  // namespace
}  // namespace varve::tay::test::queues
