// SPDX-License-Identifier: MIT OR Apache-2.0
// What the reads of a varve::Log cost, and varve::Log::Reader.
#include <fstream>

#include "tests/arena/plain_log_support.hpp"

namespace varve::arena::test {
namespace {

std::string page_record(std::uint64_t number) {
  return std::to_string(number) + noise(250, number);
}

void append_page_records(varve::Log& log, std::uint64_t count) {
  const std::uint64_t first = log.numbers().value().end;
  std::vector<std::string> texts;
  for (std::uint64_t number = first; number < first + count; ++number) {
    texts.push_back(page_record(number));
  }
  ASSERT_TRUE(log.append_batch(std::vector<std::string_view>(texts.begin(), texts.end())));
}

bool reads_page(auto& log, std::uint64_t first, std::uint64_t count) {
  return log.for_each(first, [&](std::uint64_t number, std::string_view record) {
    return record == page_record(number) && number + 1 < first + count;
  }) == count;
}

// What `work` reads from the operating system.
std::uint64_t process_bytes_read(const auto& work) {
  const auto total = [] {
    std::string name;
    std::uint64_t bytes = 0;
    std::ifstream("/proc/self/io") >> name >> bytes;
    return bytes;
  };
  const std::uint64_t before = total();
  EXPECT_TRUE(work());
  return total() - before;
}

TEST(PlainLogReads, APageCostsAboutItsOwnBytesWhoeverHasFoundItsPlace) {
  if (!std::ifstream("/proc/self/io")) {
    GTEST_SKIP() << "this system does not count the bytes that a process reads";
  }
  // Its records have 5,400 bytes. The first read also counts frames from the nearest known place.
  constexpr std::uint64_t k_max_first_bytes = 64 << 10;
  constexpr std::uint64_t k_max_later_bytes = 24 << 10;
  for (const std::uint64_t records : {2'000U, 20'000U}) {
    const varve::test::ScratchDirectory scratch;
    const std::string path = scratch.path() / "log";
    varve::Log log = varve::Log::open(path).value();
    const auto expect_cheap_pages = [&](std::uint64_t first, const char* known_by) {
      for (; first + 20 < records - 1; first += records / 7) {
        for (const std::uint64_t most : {k_max_first_bytes, k_max_later_bytes}) {
          EXPECT_LT(process_bytes_read([&] { return reads_page(log, first, 20); }), most)
              << known_by << ", record " << first << " of " << records;
        }
      }
    };
    append_page_records(log, records);
    const std::string filler = noise(4000);  // displaces the records from the writer's memory
    ASSERT_TRUE(log.append_batch(
        std::vector<std::string_view>(RecentRecords::k_max_bytes / filler.size() + 1, filler)));
    expect_cheap_pages(100, "the appends");

    ASSERT_TRUE(log.truncate_from(records) && log.close());
    log = varve::Log::open(path).value();
    ASSERT_TRUE(log.for_each(0, [&](std::uint64_t number, auto) {
      if (number + 1 == records) {
        expect_cheap_pages(150, "a replay that is still running");
      }
    }));
    ASSERT_TRUE(log.truncate_from(records - 1));
    expect_cheap_pages(200, "the generation before");
  }
}

class PlainLogReader : public testing::Test {
 protected:
  io::SimulatedFileSystem files_{{.environment = nullptr, .record = false}};
  varve::Log log_ = open_plain(files_, 3000).value();
  varve::Log::Reader reader_ = open_plain_reader(files_);
};

TEST_F(PlainLogReader, ReadsAsTheWriterDoesInEveryOrder) {
  EXPECT_EQ(reader_.numbers(), LogNumbers());
  EXPECT_EQ(replay_from(reader_, 0), NumberedTexts());
  append_page_records(log_, 100);
  for (const std::uint64_t first : {0U, 5U, 33U}) {
    ASSERT_TRUE(log_.drop_before(first) && log_.close());
    ASSERT_TRUE(files_.erase("/log/.varve-counts"));
    log_ = open_plain(files_, 3000).value();
    EXPECT_EQ(reader_.numbers(), (LogNumbers{first, 100}));
    for (std::uint64_t i = 0; i < 100; ++i) {
      const std::uint64_t number = first + i * 37 % (100 - first);
      EXPECT_EQ(log_.read(number), page_record(number));
      EXPECT_EQ(reader_.read(number), page_record(number));
    }
    EXPECT_EQ(replay_from(reader_, 0).value(), replay_from(log_, first).value());
    EXPECT_TRUE(reads_page(reader_, 40, 20));
  }
  EXPECT_EQ(reader_.read(32).error().reason, "number-dropped");
  EXPECT_EQ(reader_.read(100).error().reason, "number-ahead");
  EXPECT_EQ(replay_from(reader_, 1).error().reason, "number-dropped");
  EXPECT_EQ(replay_from(reader_, 100), NumberedTexts());
  EXPECT_EQ(replay_from(reader_, 101).error().reason, "number-ahead");
  EXPECT_EQ(reader_.read_batch(0, 5).value().front().number, 33U);
}

TEST_F(PlainLogReader, ChangesNothingAndMakesDurableWhatItReturns) {
  ASSERT_TRUE(log_.append("a") && reader_.numbers());
  const auto syncs = [&](const auto& work) { return calls_of(files_, k_sync_calls, work); };
  EXPECT_EQ(syncs([&] { return reader_.read(0) == "a"; }), 0U);
  ASSERT_TRUE(log_.append_unsynced("b"));
  EXPECT_EQ(syncs([&] { return reader_.read(1) == "b"; }), 1U);
  ASSERT_TRUE(log_.append_unsynced("c"));
  const std::uint64_t before = files_.hash();
  EXPECT_EQ(syncs([&] { return reader_.numbers() == LogNumbers{0, 3}; }), 1U);
  EXPECT_EQ(files_.hash(), before);
  EXPECT_EQ(log_.drop_consumed(), 0U);
}

TEST_F(PlainLogReader, TellsAFollowerOfATruncationButNotASingleRead) {
  append_page_records(log_, 3);
  ASSERT_EQ(reader_.read_batch(0, 10).value().size(), 3U);
  EXPECT_TRUE(reader_.read_batch(3, 10, std::chrono::milliseconds(1)).value().empty());
  ASSERT_TRUE(log_.truncate_from(2) && log_.append("new") && log_.append("newer"));
  EXPECT_EQ(reader_.numbers(), (LogNumbers{0, 4}));
  EXPECT_EQ(reader_.read_batch(3, 10).error().reason, "truncated");
  EXPECT_EQ(reader_.read(3), "newer");
}

TEST_F(PlainLogReader, NeverMixesTwoHistoriesInAReplay) {
  const auto expect_truncated = [&](auto& log) {
    ASSERT_TRUE(log_.restart_at(0));
    append_page_records(log_, 60);
    const auto replayed = log.for_each(0, [&](std::uint64_t number, std::string_view record) {
      EXPECT_EQ(record, page_record(number));
      if (number == 1) {
        EXPECT_EQ(log.read(50), page_record(50));
        EXPECT_TRUE(log_.truncate_from(1));
        EXPECT_TRUE(log_.append_batch(std::vector<std::string_view>(70, "other")));
        // More truncations than a generation's name has space for.
        for (std::uint64_t end = 70; end < 76; ++end) {
          EXPECT_TRUE(log_.truncate_from(end) && log_.append("other") && log_.append("other"));
        }
      }
    });
    EXPECT_EQ(replayed.error().reason, "truncated");
  };
  expect_truncated(log_);
  expect_truncated(reader_);
}

TEST_F(PlainLogReader, ReportsADamagedEndInsteadOfEndingEarly) {
  append_page_records(log_, 5);
  ASSERT_TRUE(log_.close());
  log_ = open_plain(files_, 3000).value();  // so that it reads the records from the file
  const std::uint64_t third =
      LogReader::open(files_, "/log").value()->read_number(2).value()->position.offset;
  ASSERT_TRUE(files_.rot("/log/seg_0.bin", third, base::Bytes(k_header_bytes)));
  EXPECT_EQ(reader_.numbers().error().code, ErrorCode::damaged);
  const auto expect_damage = [](auto& log) {
    std::uint64_t visited = 0;
    EXPECT_EQ(log.for_each(0, [&](auto, auto) { ++visited; }).error().code, ErrorCode::damaged);
    EXPECT_EQ(visited, 2U);
  };
  expect_damage(reader_);
  expect_damage(log_);
}

TEST_F(PlainLogReader, RefusesWhatIsNotALogAndCreatesNothing) {
  ASSERT_TRUE(create_store(files_, "/warm"));
  EXPECT_EQ(varve::Log::Reader::Impl::open(files_, "/warm").error().reason, "not-bare");
  EXPECT_FALSE(varve::Log::Reader::Impl::open(files_, "/missing"));
  EXPECT_FALSE(files_.identity_of("/missing"));
}

}  // namespace
}  // namespace varve::arena::test
