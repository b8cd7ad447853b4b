// SPDX-License-Identifier: MIT OR Apache-2.0
// The local side of `record` on the simulated file system: sealing, retention and crashes.
#include "remote/record/recorded_archive.hpp"

#include <gmock/gmock.h>

#include "remote/record/retention.hpp"
#include "tests/jss/crash_support.hpp"

namespace varve::serve::test {
namespace {

using jss::test::Sight;

const std::string k_recorded_path = "/recorded";
constexpr std::int64_t k_recorded_time = 1'783'000'000'000'000;  // row N was witnessed N us later

// Four sealed segments of four rows each.
void make_four_segments(io::SimulatedFileSystem& files) {
  ASSERT_TRUE(jss::Writer::create(files, k_recorded_path));
  const auto writer = jss::Writer::open(files, k_recorded_path, jss::test::crash_options(1));
  ASSERT_TRUE(writer && jss::test::append_until(**writer, 16) && (*writer)->close());
  files.settle();
}

Result<std::uint64_t> retain(io::FileSystem& files, const Retention& keep) {
  VARVE_ASSIGN(const auto directory, files.open_directory(k_recorded_path));
  return apply_retention(*directory, keep, k_recorded_time + 16);
}

TEST(RecordRetention, KeepsASegmentWhileItsLastRowIsYoungEnough) {
  io::SimulatedFileSystem files;
  make_four_segments(files);
  EXPECT_EQ(retain(files, {std::chrono::microseconds(12), {}}).value(), 0U);
  EXPECT_EQ(retain(files, {std::chrono::microseconds(11), {}}).value(), 1U);
  EXPECT_EQ(Sight::of(files, k_recorded_path).lines.size(), 12U);
}

TEST(RecordRetention, StopsAtALockedSegmentAndAtTheNewestOne) {
  io::SimulatedFileSystem files;
  make_four_segments(files);
  auto held = files.open_file(k_recorded_path + "/seg_0000000001.jss", io::OpenMode::read).value();
  ASSERT_TRUE(held->lock(io::LockKind::exclusive));
  EXPECT_EQ(retain(files, {{}, 1}).value(), 1U);
  held.reset();
  EXPECT_EQ(retain(files, {{}, 1}).value(), 2U);
  EXPECT_THAT(files.paths(k_recorded_path), testing::ElementsAre("seg_0000000003.jss"));
}

TEST(RecordRetention, DoesNotTrustTheTimeInADamagedHeader) {
  io::SimulatedFileSystem files;
  make_four_segments(files);
  const auto file =
      files.open_file(k_recorded_path + "/seg_0000000000.jss", io::OpenMode::read_write).value();
  ASSERT_TRUE(file->write_at(base::Bytes(8), jss::k_max_witnessed_at_offset));
  EXPECT_EQ(retain(files, {std::chrono::hours(1), {}}).error().code, ErrorCode::damaged);
  EXPECT_EQ(files.paths(k_recorded_path).size(), 4U);
}

// A run that writes its note, appends rows 17 and 18, seals by age and removes the old segments.
void record_and_expire(io::SimulatedFileSystem& files, varve::test::Promises& promises) {
  RecordOptions options;
  options.threads = 1;
  options.seal_age = std::chrono::microseconds(0);
  options.keep.bytes = 1;
  options.seal_bytes = 1 << 20;
  options.notify = [](const std::string&) {};
  RecordCounters counters;
  const auto archive =
      RecordedArchive::open(files, io::system_environment(), k_recorded_path, options, counters);
  if (!archive || !(*archive)->set_note({"http://127.0.0.1", "", true, {}})) {
    return;
  }
  for (std::uint64_t seq = counters.last_seq + 1; seq <= 18; ++seq) {
    const jss::test::Row row = jss::test::crash_row(seq);
    const bool appended = (*archive)->append(std::array{row.event()}).has_value();
    if (counters.durable == counters.recorded && counters.recorded != 0) {
      promises.acknowledge(seq);
    }
    if (!appended) {
      return;
    }
  }
  (void)(*archive)->close();
}

TEST(RecordCrashes, LeaveAnUnbrokenRunOfRowsThatEndsAfterTheDurableOnes) {
  io::SimulatedFileSystem start;
  make_four_segments(start);
  const jss::test::Lines& all = jss::test::crash_lines(18);
  const auto check = [&](io::SimulatedFileSystem& files, const varve::test::Claim& claim) {
    const Sight seen = Sight::of(files, k_recorded_path);
    const auto found = std::ranges::search(all, seen.lines);
    if (seen.lines.empty() || found.empty()) {
      return std::string("the rows are not consecutive");
    }
    const auto last = static_cast<std::uint64_t>(found.end() - all.begin());
    return std::string(last < std::max<std::uint64_t>(claim.owed(), 16) ? "a row was lost" : "");
  };
  io::CrashOptions options;
  options.max_candidates = varve::test::scaled(3000);
  const auto outcome = varve::test::every_crash(start.image(), record_and_expire, check, options);
  EXPECT_EQ(outcome.problems, 0U) << outcome.first_problem;
  EXPECT_GT(outcome.report.states, 20U);
}

}  // namespace
}  // namespace varve::serve::test
