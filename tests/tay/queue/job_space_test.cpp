// SPDX-License-Identifier: MIT OR Apache-2.0
// A JobStore whose disk is full when its segment is.
#include <gmock/gmock.h>

#include "tests/small_disk.hpp"
#include "tests/tay/crash_checks.hpp"
#include "tests/tay/queue_fixtures.hpp"

namespace varve::tay::test::queues {
namespace fs = std::filesystem;
namespace {

JobDefinition padded_work(std::size_t bytes) {
  JobDefinition out = work(0);
  out.args_json = R"({"text":")" + std::string(bytes, 'x') + "\"}";
  return out;
}

class FullSegment : public ::testing::Test {
 protected:
  // Leaves the first segment nearly full, with the jobs `waiting` still to run.
  void fill(unsigned version) {
    path = varve::test::small_disk() / "jobs";
    options = queue_options(environment, version);
    options.rotation_bytes = k_min_rotation_bytes;
    if (version == 2) {
      options.retention = std::chrono::hours(1);
    }
    store = JobStore::create(io::posix_file_system(), path, options).value();
    segments = (version == 2 ? fs::directory_iterator(path / "epochs")->path() : path) / "segments";
    const auto left = [&] {
      return k_min_rotation_bytes - fs::file_size(segments / segment_name(1));
    };
    while (left() > 200'000) {
      const JobId id = store->new_id();
      ASSERT_TRUE(store->insert(id, padded_work(100'000)) && store->cancel(id));
    }
    while (left() > 4000) {
      waiting.push_back(store->insert(store->new_id(), padded_work(1000)).value().job.id);
    }
  }
  // Runs jobs until none is left or a call is refused.
  Result<void> drain() {
    for (; !waiting.empty(); waiting.pop_back()) {
      if (store->find(waiting.back()).value().value().state == JobState::available) {
        VARVE_TRY(store->start(waiting.back()));
      }
      const JobInfo run = store->find(waiting.back()).value().value();
      VARVE_TRY(store->finish(run.id, run.execution.value(), Outcome::success));
    }
    return {};
  }
  void expect_rotated_and_intact() {
    EXPECT_EQ(std::distance(fs::directory_iterator(segments), {}), 2);
    EXPECT_TRUE(fs::exists(segments / segment_name(2)));
    store.reset();
    const auto verified = varve::test::run_tool({"verify", path.string()});
    EXPECT_EQ(verified.exit_code, 0) << verified.out;
  }

  io::FixedEnvironment environment;
  JobStoreOptions options;
  fs::path path;
  fs::path segments;
  std::unique_ptr<JobStore> store;
  std::vector<JobId> waiting;
};

TEST_F(FullSegment, AcceptedJobsRunInTheNextSegmentOfAFullDisk) {
  VARVE_ON_SMALL_DISK(20 << 20);
  fill(2);
  varve::test::fill_small_disk();
  const auto drained = drain();
  ASSERT_TRUE(drained) << drained.error().text();
  EXPECT_EQ(store->insert(numbered(1), padded_work(250'000)).error().system_errno, ENOSPC);
  environment.advance_ns(61 * k_minute_ns);
  EXPECT_TRUE(fs::exists(segments / segment_name(2)));
  EXPECT_TRUE(store->insert(numbered(1), padded_work(250'000)));
  EXPECT_EQ(store->jobs().value().size(), 1U);
}

TEST_F(FullSegment, ARotationWithoutSpaceIsRefusedAndSucceedsLater) {
  VARVE_ON_SMALL_DISK(20 << 20);
  fill(1);
  ASSERT_TRUE(fs::remove(path / ".varve-reserve"));
  const fs::path ballast = varve::test::fill_small_disk();
  EXPECT_EQ(drain().error().system_errno, ENOSPC);
  EXPECT_EQ(store->insert(numbered(1), padded_work(5000)).error().system_errno, ENOSPC);
  EXPECT_EQ(store->seal().error().system_errno, ENOSPC);
  ASSERT_FALSE(store->poisoned());
  fs::remove(ballast);
  ASSERT_TRUE(drain());
  EXPECT_FALSE(fs::exists(path / ".varve-reserve"));
  expect_rotated_and_intact();
}

// The second job needs the next segment, which commits the first one early.
TEST(FullSegmentInMemory, NoJobIsAcknowledgedIfTheCommitBeforeARotationFails) {
  io::SimulatedFileSystem files;
  io::FixedEnvironment environment;
  JobStoreOptions options = queue_options(environment);
  options.rotation_bytes = k_min_rotation_bytes;
  options.insertion.args_bytes = options.insertion.payload_bytes = 10'000'000;
  const auto store = JobStore::create(files, k_root, options).value();
  const std::array batch = {JobStore::Submission{numbered(1), padded_work(9'000'000)},
                            JobStore::Submission{numbered(2), padded_work(9'000'000)}};
  files.set_fault(io::Fault{0, io::FaultKind::io_error, false, mask_of(io::CallKind::sync)});
  EXPECT_FALSE(store->insert_all(batch));
  EXPECT_TRUE(store->poisoned());
}

}  // namespace
}  // namespace varve::tay::test::queues
