// SPDX-License-Identifier: MIT OR Apache-2.0
// Reads of a varve::Log while other threads change it. Also for ThreadSanitizer.
#include <atomic>
#include <format>
#include <future>
#include <thread>

#include "tests/arena/plain_log_support.hpp"

namespace varve::arena::test {
namespace {

TEST(PlainLogLive, ReadsWaitForNoSyncAndSeeNothingBeforeIt) {
  io::SimulatedFileSystem files({.environment = nullptr, .record = false});
  varve::Log log = open_plain(files, 1000).value();
  const std::string record = noise(600);
  ASSERT_TRUE(log.append(record) && log.append(record) && log.append(record));

  // Another thread reads the whole log during each sync of the change.
  const auto expect_reads_during = [&](const auto& change) {
    const NumberedTexts before = replay_from(log, 0).value();
    const auto read_all = [&] {
      const LogNumbers now = log.numbers().value();
      return log.read(now.end - 1) == record && !log.read(now.end) ? replay_from(log, 0).value()
                                                                   : NumberedTexts();
    };
    std::vector<std::future<NumberedTexts>> reads;
    files.set_hook([&](const io::Call& call) {
      if ((io::mask_of(call.kind) & k_sync_calls) != 0) {
        reads.push_back(std::async(std::launch::async, read_all));
        EXPECT_EQ(reads.back().wait_for(std::chrono::seconds(30)), std::future_status::ready);
      }
    });
    EXPECT_TRUE(change());
    files.set_hook(nullptr);
    ASSERT_FALSE(reads.empty());
    // Only the removal of old files is synced after the change has taken effect.
    const NumberedTexts after = replay_from(log, 0).value();
    for (auto& read : reads) {
      const NumberedTexts seen = read.get();
      const bool is_removal = &read == &reads.back() && after.size() < before.size();
      EXPECT_TRUE(seen == before || (is_removal && seen == after));
    }
  };
  expect_reads_during([&] { return log.append(record); });
  ASSERT_TRUE(log.append_unsynced(record));
  expect_reads_during([&] { return log.sync(); });
  expect_reads_during([&] { return log.truncate_from(4); });
  expect_reads_during([&] { return log.drop_before(2); });
}

// "<number> <term> " and filling. The term rises with each truncation.
std::string live_entry(std::uint64_t number, std::uint64_t term) {
  return std::format("{} {} {}", number, term, noise(number * 53 % 400, number));
}

// Reads the last record and replays the log, and returns whether both succeeded.
bool read_live_log(auto& log) {
  const auto is_overtaken = [](const Error& error) {
    EXPECT_TRUE(error.reason == "truncated" || error.reason == "number-dropped" ||
                error.reason == "number-ahead" || error.reason == "changing")
        << error.text();
    return false;
  };
  std::uint64_t last_term = 0;
  const auto check = [&](std::uint64_t number, std::string_view record) {
    const std::uint64_t term = std::stoull(std::string(record.substr(record.find(' '))));
    EXPECT_EQ(record, live_entry(number, term));
    EXPECT_GE(term, std::exchange(last_term, term));
  };
  const auto now = log.numbers();
  if (!now) {
    return is_overtaken(now.error());
  }
  if (const auto replayed = log.for_each(0, check); !replayed) {
    return is_overtaken(replayed.error());
  }
  last_term = 0;
  const auto last = log.read(now->end - 1);
  if (!last) {
    return is_overtaken(last.error());
  }
  check(now->end - 1, *last);
  return true;
}

TEST(PlainLogLive, ReadsAreRightDuringAppendsTruncationsAndDrops) {
  const varve::test::ScratchDirectory scratch;
  const std::string path = scratch.path() / "log";
  varve::Log log =
      varve::Log::Impl::open(io::posix_file_system(), path, {.segment_bytes = 4000}).value();
  ASSERT_TRUE(log.append(live_entry(0, 0)));
  std::atomic<std::uint64_t> committed = 0;  // no truncation removes this record
  std::atomic<std::uint64_t> reads = 0;
  const auto repeat = [](auto step) {
    return std::jthread([step](const std::stop_token& stop) {
      while (!stop.stop_requested()) {
        step();
        std::this_thread::sleep_for(std::chrono::microseconds(200));
      }
    });
  };
  varve::Log::Reader other = varve::Log::Reader::open(path).value();
  std::vector<std::jthread> threads;
  for (int i = 0; i < 3; ++i) {
    threads.push_back(repeat([&] { reads += read_live_log(log) ? 1U : 0U; }));
  }
  threads.push_back(repeat([&] { read_live_log(other); }));
  threads.push_back(repeat([&] { EXPECT_TRUE(log.drop_before(committed) && log.sync()); }));

  const std::uint64_t terms = varve::test::scaled(320);
  std::uint64_t end = 1;
  for (std::uint64_t term = 0; term < terms || reads < 20; ++term) {
    for (int i = 0; i < 8; ++i, ++end) {
      const std::string entry = live_entry(end, term);
      ASSERT_TRUE(i % 4 == 0 ? log.append(entry, end) : log.append_unsynced(entry, end));
      EXPECT_EQ(log.read(end), entry);
    }
    end -= 1 + term % 3;
    ASSERT_TRUE(log.truncate_from(end));
    committed = end - std::min<std::uint64_t>(end, 30);
  }
  threads.clear();
  EXPECT_TRUE(read_live_log(log) && read_live_log(other));
  EXPECT_EQ(other.numbers().value(), log.numbers().value());
}

}  // namespace
}  // namespace varve::arena::test
