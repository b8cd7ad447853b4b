// SPDX-License-Identifier: MIT OR Apache-2.0
// A varve::Log reads its recent records from memory, and they are always the log's own.
#include "arena/log/recent_records.hpp"

#include <map>
#include <random>

#include "tests/arena/plain_log_support.hpp"

namespace varve::arena::test {
namespace {

TEST(RecentRecords, KeepsTheLastOnesWithinItsBudgetWhateverTheirSizes) {
  RecentRecords recent;
  std::map<std::uint64_t, std::string_view> appended;
  const std::string source = noise(2 * RecentRecords::k_max_record_bytes);
  std::mt19937 random(1);
  std::uint64_t number = 1000;
  for (int step = 1; step <= 2000; ++step) {
    number -= step % 100 == 0 ? random() % 20 : 0;
    appended.erase(appended.lower_bound(number), appended.end());
    const std::size_t size = 1 + random() % (step % 5 == 0 ? 300'000 : 300);
    appended[number] = std::string_view(source).substr(random() % 1000, size);
    recent.add(number, base::as_bytes(appended[number]));
    EXPECT_EQ(recent.find(number).empty(), size > RecentRecords::k_max_record_bytes);
    EXPECT_TRUE(recent.find(++number).empty());
    if (step % 50 != 49) {
      continue;
    }
    std::size_t kept_bytes = 0;
    for (const auto& [at, payload] : appended) {
      const std::string_view found = base::as_text(recent.find(at));
      ASSERT_TRUE(found.empty() || found == payload) << "record " << at << ", step " << step;
      kept_bytes += found.size();
    }
    EXPECT_LE(kept_bytes, RecentRecords::k_max_bytes);
    EXPECT_TRUE(step < 400 || kept_bytes > RecentRecords::k_max_bytes / 2) << step;
  }
}

TEST(RecentRecords, BoundsTheNumberOfTinyOnes) {
  RecentRecords recent;
  for (std::uint64_t number = 0; number <= RecentRecords::k_max_records; ++number) {
    recent.add(number, base::as_bytes("x"));
  }
  EXPECT_TRUE(recent.find(0).empty());
  EXPECT_FALSE(recent.find(1).empty());
}

class PlainLogRecent : public testing::Test {
 protected:
  bool append(std::size_t count, const std::string& record) {
    return log_.append_batch(std::vector<std::string_view>(count, record)).has_value();
  }
  std::size_t file_calls(const auto& work) { return calls_of(files_, ~io::CallMask(), work); }
  // Both ways of reading give these records, from `first` on, without a call to the file system.
  void expect_in_memory(std::uint64_t first, const std::vector<std::string>& records) {
    NumberedTexts expected;
    for (const std::string& record : records) {
      const std::uint64_t number = first + expected.size();
      EXPECT_EQ(file_calls([&] { return log_.read(number) == record; }), 0U) << number;
      expected.emplace_back(number, record);
    }
    EXPECT_EQ(file_calls([&] { return replay_from(log_, first) == expected; }), 0U);
    EXPECT_EQ(log_.read(first + records.size()).error().reason, "number-ahead");
  }

  io::SimulatedFileSystem files_{{.environment = nullptr, .record = false}};
  varve::Log log_ = open_plain(files_).value();
};

TEST_F(PlainLogRecent, FollowDropsTruncationsAndRestarts) {
  ASSERT_TRUE(append(2, "old") && log_.append("b") && log_.append_unsynced("c"));
  expect_in_memory(0, {"old", "old", "b", "c"});
  ASSERT_TRUE(log_.drop_before(1) && log_.truncate_from(3));
  EXPECT_EQ(log_.read(0).error().reason, "number-dropped");
  expect_in_memory(1, {"old", "b"});
  ASSERT_TRUE(append(2, "new"));
  expect_in_memory(1, {"old", "b", "new", "new"});
  for (const std::uint64_t first : {2U, 100U, 0U}) {
    ASSERT_TRUE(log_.restart_at(first));
    expect_in_memory(first, {});
    ASSERT_TRUE(log_.append(std::to_string(first)));
    expect_in_memory(first, {std::to_string(first)});
  }
  ASSERT_TRUE(log_.close());
  EXPECT_EQ(log_.read(0).error().code, ErrorCode::poisoned);
}

TEST_F(PlainLogRecent, LackThoseOfAFailedAppend) {
  ASSERT_TRUE(log_.append("kept"));
  EXPECT_FALSE(log_.append("misnumbered", 7));
  ASSERT_TRUE(log_.append("also kept"));
  files_.set_fault({{.calls = io::mask_of(io::CallKind::sync)}});
  EXPECT_FALSE(append(3, "failed"));
  EXPECT_NE(log_.read(2), "failed");
  EXPECT_NE(log_.read(4), "failed");
  EXPECT_LE(replay_from(log_, 0).value_or(NumberedTexts()).size(), 2U);
}

TEST_F(PlainLogRecent, IncludeLargeOnesOnlyIfTheWriterReads) {
  const std::string large = noise(20'000);
  ASSERT_TRUE(log_.append(large));
  EXPECT_GT(file_calls([&] { return log_.read(0) == large; }), 0U);
  ASSERT_TRUE(log_.append(large));
  expect_in_memory(1, {large});
}

TEST_F(PlainLogRecent, JoinTheOlderOnesInAReplayWhoseVisitorOverwritesThem) {
  const auto record_of = [](std::uint64_t number) {
    return std::string(number % 50 == 49 ? 300'000 : 40'000, static_cast<char>(number));
  };
  const auto append_more = [&](int count) {
    for (int i = 0; i < count; ++i) {
      ASSERT_TRUE(log_.append_unsynced(record_of(log_.numbers().value().end)));
    }
  };
  append_more(1);
  EXPECT_EQ(log_.read(0), record_of(0));
  append_more(149);
  const auto count = log_.for_each(0, [&](std::uint64_t number, std::string_view record) {
    append_more(number == 120 ? 120 : 0);
    EXPECT_TRUE(record == record_of(number)) << number;
  });
  EXPECT_EQ(count, 150U);
}

}  // namespace
}  // namespace varve::arena::test
