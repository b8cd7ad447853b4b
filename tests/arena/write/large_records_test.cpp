// SPDX-License-Identifier: MIT OR Apache-2.0
// What a large record costs a varve::Log, and how it lies among small ones.
#include "tests/arena/crash_checks.hpp"
#include "tests/arena/plain_log_support.hpp"
#include "tests/damage/counting_files.hpp"

namespace varve::arena::test {
namespace {

TEST(LargeRecords, AreWrittenOnceAndMostlyTakeOneSync) {
  constexpr std::uint64_t k_records = 27;
  for (const std::size_t bytes : {std::size_t{256} << 10, std::size_t{1} << 20}) {
    io::SimulatedFileSystem disk({.environment = nullptr, .record = false});
    varve::test::CountingFileSystem files(disk);
    varve::Log log = open_plain(files).value();
    const std::string record = noise(bytes);
    const std::uint64_t before = files.written_bytes();
    std::uint64_t syncs = 0;
    for (std::uint64_t number = 0; number < k_records; ++number) {
      syncs += calls_of(disk, k_sync_calls, [&] { return log.append(record) == number; });
    }
    EXPECT_LE(files.written_bytes() - before, k_records * bytes * 101 / 100);
    EXPECT_LE(syncs, k_records * 14 / 10);
  }
}

// The zeros that a small append writes ahead must not begin inside the large record before it.
std::string mixed_record(std::uint64_t number) {
  return noise(number % 3 == 0 ? 300'000 : 100, number + 1);
}

std::string check_mixed(io::SimulatedFileSystem& files, std::uint64_t owed) {
  auto log = open_plain(files);
  const auto records = log ? replay_from(*log, 0) : std::unexpected(log.error());
  if (!records) {
    return records.error().text();
  }
  const auto is_right = [](const auto& one) { return one.second == mixed_record(one.first); };
  if (records->size() < owed || !std::ranges::all_of(*records, is_right)) {
    return "records are missing or wrong";
  }
  return log->warning() + verify(files, "/log").words(Severity::warning);
}

TEST(LargeRecords, StayIntactAmongSmallOnes) {
  constexpr std::uint64_t k_records = 60;
  io::SimulatedFileSystem files({.environment = nullptr, .record = false});
  varve::Log log = open_plain(files).value();
  for (std::uint64_t number = 0; number < k_records; ++number) {
    ASSERT_TRUE(log.append(mixed_record(number)));
  }
  ASSERT_TRUE(log.close());
  EXPECT_EQ(check_mixed(files, k_records), "");
}

TEST(LargeRecords, SurviveEveryCrashAmongSmallOnes) {
  io::SimulatedFileSystem before;
  ASSERT_TRUE(open_plain(before));
  before.settle();
  const auto run = [](io::SimulatedFileSystem& files, Promises& promises) {
    auto log = open_plain(files);
    for (std::uint64_t number = 0; log && number < 2 && log->append(mixed_record(number));) {
      promises.acknowledge(++number);
    }
  };
  const auto check = [](io::SimulatedFileSystem& files, const Claim& claim) {
    return check_mixed(files, claim.owed());
  };
  expect_no_problem("append large and small records to a varve::Log", before.image(), run, check,
                    50);
}

}  // namespace
}  // namespace varve::arena::test
