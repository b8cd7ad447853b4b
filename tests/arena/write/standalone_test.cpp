// SPDX-License-Identifier: MIT OR Apache-2.0
// The stored choice of a standalone log, and outboxes that drain on a full disk.
#include <format>

#include "engine/replace/salvage_in_place.hpp"
#include "io/disk_reserve.hpp"
#include "tests/arena/outbox_support.hpp"
#include "tests/small_disk.hpp"

namespace varve::arena::test {
namespace {

io::SimulatedFileSystem::Options without_recording() {
  return {.environment = nullptr, .record = false, .mount = io::Mount::local};
}

// Opened without options, the log has no holes, drops lazily and is read durably.
void expect_standalone(io::SimulatedFileSystem& files, const std::string& path) {
  const auto journal = Journal::open(files, path).value();
  const std::uint64_t first = journal->numbers().value().first;
  const std::string generation = journal->end().generation;
  ASSERT_TRUE(journal->drop_before_number(first + 1));
  EXPECT_EQ(journal->end().generation, generation);
  for (const bool scans : {false, true}) {
    const std::uint64_t last =
        journal->append_numbered(spans_of({"unsynced"}), Durability::written).value();
    const auto read = [&] {
      return scans ? !scan(*open_view(files, path)).lines.empty()
                   : LogReader::open(files, path).value()->read_number(last).value().has_value();
    };
    EXPECT_EQ(calls_of(files, io::mask_of(io::CallKind::sync), read), 1U);
  }
  const StoreMap map = map_store(files, path).value();
  EXPECT_TRUE(map.committed_end);
  for (const SegmentFile& segment : map.segments) {
    EXPECT_LT(segment.file_bytes, 5U << 20) << segment.name;
  }
}

TEST(ArenaStandalone, EveryCommandKeepsTheChoice) {
  io::SimulatedFileSystem files(without_recording());
  ASSERT_TRUE(extend_log(*open_standalone(files).value(), 60));
  EXPECT_TRUE(open_view(files, "/log")->info().value().detail.find("standalone"));
  for (const bool dry_run : {true, false}) {
    WriteRequest request;
    request.dry_run = dry_run;
    EXPECT_TRUE(format().recover(files, "/log", request).value().actions.empty());
  }
  const auto appender = format().open_appender(files, "/log", {}).value();
  ASSERT_TRUE(appender->append_line("{\"payload\":" + bytes_json(noise(20'000)) + "}") &&
              appender->close());
  expect_standalone(files, "/log");

  ASSERT_TRUE(format().backup(files, "/log", "/copy", {}));
  expect_standalone(files, "/copy/log");

  ASSERT_TRUE(files.rot("/log/seg_1.bin", 30, base::as_bytes("rot")) &&
              files.erase("/log/.varve-counts"));
  FindingList findings;
  ASSERT_TRUE(model::salvage_in_place(format(), files, "/log", {}, findings));
  expect_standalone(files, "/log");
}

TEST(ArenaStandalone, RecoverCutsAnUnfinishedBatchOnlyWithTheChoice) {
  io::SimulatedFileSystem files(without_recording());
  auto journal = open_standalone(files).value();
  ASSERT_TRUE(extend_log(*journal, 2));
  const std::uint64_t end = journal->end().offset;
  ASSERT_TRUE(journal->append_all(spans_of({noise(900), noise(900)}), false));
  journal.reset();
  ASSERT_TRUE(files.rot("/log/seg_0.bin", end + 100, base::Bytes(512)));
  io::SimulatedFileSystem plain(files.image(), without_recording());
  ASSERT_TRUE(plain.erase("/log/varve-standalone"));
  for (const bool dry_run : {true, false}) {
    WriteRequest request;
    request.dry_run = dry_run;
    EXPECT_FALSE(format().recover(plain, "/log", request));
    EXPECT_TRUE(format().recover(files, "/log", request));
  }
}

TEST(ArenaStandalone, IsStoredOnceOpeningHasReturned) {
  const auto run = [](io::SimulatedFileSystem& files, Promises& promises) {
    if (open_standalone(files)) {
      promises.acknowledge(1);
    }
  };
  const auto check = [](io::SimulatedFileSystem& files, const Claim& claim) -> std::string {
    if (claim.owed() != 0 && !map_store(files, "/log").value().standalone) {
      return "not stored";
    }
    const auto journal = open_standalone(files);
    return journal && extend_log(**journal, 2) && (*journal)->drop_before_number(1)
               ? verify(files, "/log").words(Severity::warning)
               : "stuck";
  };
  expect_no_problem("create a standalone log", io::SimulatedFileSystem().image(), run, check, 5);
}

JournalOptions small_outbox(bool lazy_drop, bool standalone) {
  JournalOptions options = quiet_options();
  options.segment_bytes = 300'000;
  options.lazy_drop = lazy_drop;
  options.standalone = standalone;
  return options;
}

// Appends records of 10 KB, and returns the error that ends it.
Error append_until_refused(Journal& journal) {
  for (;;) {
    if (auto appended = append(journal, noise(10'000, journal.numbers().value().end)); !appended) {
      return appended.error();
    }
  }
}

TEST(ArenaFullDisk, NeverStopsAnOutboxFromDraining) {
  for (const JournalOptions& options :
       {small_outbox(false, false), small_outbox(true, false), small_outbox(false, true)}) {
    for (const std::uint64_t free_bytes : {0U, 40'000U, 900'000U}) {
      SCOPED_TRACE(std::format("{} {} {}", options.lazy_drop, options.standalone, free_bytes));
      io::SimulatedFileSystem files(without_recording());
      files.limit_space(400'000);
      auto journal = Journal::open_or_create(files, "/log", options).value();
      ASSERT_TRUE(append(*journal, noise(10'000, 0)));
      files.limit_space(free_bytes);
      ASSERT_EQ(append_until_refused(*journal).system_errno, ENOSPC);
      ASSERT_FALSE(journal->poisoned());
      const std::uint64_t end = journal->numbers().value().end;
      files.limit_space(0);
      const auto consumer = open_consumer(files, "mailer");
      for (std::uint64_t number = 0; number < end; ++number) {
        files.limit_space(0);  // another program takes whatever becomes free
        if (number == end / 2) {
          journal.reset();
          journal = Journal::open(files, "/log", options).value();
        }
        const auto batch = consumer->read_batch(1).value();
        ASSERT_EQ(base::as_text(batch.front().payload), noise(10'000, number));
        ASSERT_TRUE(consumer->commit());
        const auto dropped = number % 2 == 0 ? journal->drop_before_number(number + 1).has_value()
                                             : journal->drop_consumed().has_value();
        ASSERT_TRUE(dropped) << number;
        ASSERT_EQ(journal->numbers().value(), (RecordNumbers{number + 1, end}));
      }
      EXPECT_EQ(verify(files, "/log").words(Severity::warning), "");
    }
  }
}

// Without any reserve, the start moves through later segments, which every reader must follow.
TEST(ArenaFullDisk, AStandaloneLogDropsWithoutAnyFreeBlock) {
  io::SimulatedFileSystem files(without_recording());
  auto journal = open_standalone(files, 3000).value();
  for (int batch = 0; batch < 10; ++batch) {
    ASSERT_TRUE(extend_log(*journal, 4));
  }
  files.limit_space(0);
  for (std::uint64_t first = 1; first <= 30; ++first) {
    ASSERT_TRUE(journal->drop_before_number(first));
    journal.reset();
    journal = open_standalone(files, 3000).value();
    ASSERT_EQ(journal->numbers().value(), (RecordNumbers{first, 40}));
    ASSERT_TRUE(reads_back(*LogReader::open(files, "/log").value(), first));
    ASSERT_EQ(scan(*open_view(files, "/log")).lines.size(), 40 - first);
    ASSERT_EQ(open_view(files, "/log")->info().value().records, 40 - first);
    ASSERT_EQ(verify(files, "/log").words(Severity::warning), "");
  }
  ASSERT_GT(map_store(files, "/log").value().start.place.segment, 2U);
  files.limit_space(std::nullopt);
  ASSERT_TRUE(journal->truncate_after(37));
  EXPECT_EQ(take(*open_consumer(files, "mailer"), 100), (RecordNumbers{30, 38}));
  ASSERT_TRUE(journal->drop_before_number(31));
  EXPECT_EQ(map_store(files, "/log").value().start.place.segment, 0U);
  EXPECT_TRUE(reads_back(*LogReader::open(files, "/log").value(), 31));
}

TEST(ArenaFullDisk, AnEmptyLogKeepsRestarting) {
  io::SimulatedFileSystem files(without_recording());
  files.limit_space(1 << 20);
  ASSERT_TRUE(Journal::open_or_create(files, "/place"));
  for (std::uint64_t number = 1; number < 20; ++number) {
    files.limit_space(0);
    const auto restarted = Journal::open_or_create(files, "/place").value()->restart_at(number);
    ASSERT_TRUE(restarted) << number << restarted.error().text();
  }
}

TEST(ArenaFullDisk, AnOutboxLeavesSpaceForASecondLog) {
  VARVE_ON_SMALL_DISK(6 << 20);
  const std::string home = varve::test::small_disk().string();
  io::FileSystem& files = io::posix_file_system();
  const auto outbox = Journal::open_or_create(files, home + "/log", {.lazy_drop = true}).value();
  ASSERT_EQ(append_until_refused(*outbox).system_errno, ENOSPC);
  const RecordNumbers waiting = outbox->numbers().value();
  EXPECT_GT(waiting.end, 400U);
  const auto place = Journal::open_or_create(files, home + "/place").value();
  for (std::uint64_t number = 0; number <= waiting.end; number += 20) {
    // As if the writer tried again while the other log has released its reserve.
    ASSERT_TRUE(io::release_reserve(*files.open_directory(home + "/place").value()));
    append_until_refused(*outbox);
    ASSERT_TRUE(place->restart_at(number) && outbox->drop_before_number(number)) << number;
  }
  const auto reader = LogReader::open(files, home + "/log").value();
  for (auto [number, end] = outbox->numbers().value(); number < end; ++number) {
    ASSERT_TRUE(base::as_text(reader->read_number(number).value()->payload) ==
                noise(10'000, number));
  }
}

}  // namespace
}  // namespace varve::arena::test
