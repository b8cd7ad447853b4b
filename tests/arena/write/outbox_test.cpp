// SPDX-License-Identifier: MIT OR Apache-2.0
// A log in constant use: lazy drops, segments without holes, stored counts, durable reads, and a
// bad sector in an old segment.
#include <format>
#include <random>

#include "arena/codec/generation_name.hpp"
#include "engine/replace/salvage_in_place.hpp"
#include "tests/arena/outbox_support.hpp"
#include "tests/damage/counting_files.hpp"

namespace varve::arena::test {
namespace {

JournalOptions outbox_options(std::uint64_t segment_bytes, bool lazy = true, bool dense = true) {
  JournalOptions options = restarting(segment_bytes);
  options.lazy_drop = lazy;
  options.without_holes = dense;
  options.reserve_bytes = 0;
  return options;
}

// The number after the last record, if all from `number` on are right.
std::optional<std::uint64_t> replayed_end(
    LogReader& reader, std::uint64_t number,
    const std::function<std::string(std::uint64_t)>& payload_of = crash_payload) {
  for (auto batch = reader.read_batch(number, 5); batch; batch = reader.read_batch(number, 5)) {
    if (batch->empty()) {
      return number;
    }
    for (const NumberedRecord& record : *batch) {
      if (record.number != number || base::as_text(record.payload) != payload_of(number++)) {
        return std::nullopt;
      }
    }
  }
  return std::nullopt;
}

TEST(ArenaOutbox, MatchesAModelWhileItsOptionsChange) {
  for (const io::Mount mount : {io::Mount::local, io::Mount::fuse}) {
    io::SimulatedFileSystem files({.environment = nullptr, .record = false, .mount = mount});
    auto journal = Journal::open_or_create(files, "/log", outbox_options(4000)).value();
    const auto reader = LogReader::open(files, "/log").value();
    RecordNumbers model;
    // No two appends have the same payload, so a stale record cannot pass for its successor.
    std::map<std::uint64_t, std::string> payloads;
    const auto payload_of = [&](std::uint64_t number) { return payloads.at(number); };
    std::mt19937 random(5);
    base::Bytes old_counts;
    for (std::uint64_t step = 0; step < varve::test::scaled(300); ++step) {
      SCOPED_TRACE(step);
      const std::uint64_t count = std::min<std::uint64_t>(random() % 9, model.end - model.first);
      if (const auto choice = random() % 20; choice < 7 || model.end == count) {
        std::vector<std::string> batch;
        for (std::uint64_t i = 0; i < 7; ++i) {
          payloads[model.end++] = batch.emplace_back(crash_payload(step * 7 + i));
        }
        ASSERT_TRUE(journal->append_all(spans_of(batch), true));
      } else if (choice < 12 || count == 0) {
        ASSERT_TRUE(journal->drop_before_number(model.first += count));
      } else if (choice < 14) {
        const Position last = reader->read_number((model.first += count) - 1).value()->position;
        const auto start = journal->drop_before(reader->read(last).value().next);
        ASSERT_EQ(start.value(), reader->first().value());
        ASSERT_EQ(reader->read(last).error().reason, "stale-position");
      } else if (choice < 16) {
        // The reader is in the middle of its read-ahead when the numbers are used again.
        const std::uint64_t last = (model.end -= count) - 1;
        for (std::uint64_t number = std::max(model.first + 3, last) - 3; number <= last; ++number) {
          ASSERT_TRUE(reader->read_number(number));
        }
        ASSERT_TRUE(journal->truncate_after(last));
        payloads[model.end++] = crash_payload(step * 7);
        ASSERT_TRUE(append(*journal, payloads[last + 1]));
        ASSERT_EQ(base::as_text(reader->read_number(last + 1).value()->payload),
                  payloads[last + 1]);
      } else if (choice < 19) {
        journal.reset();
        const auto counts = files.get("/log/.varve-counts").value_or(base::Bytes());
        ASSERT_TRUE(files.put("/log/.varve-counts", std::exchange(old_counts, counts)));
        journal = Journal::open(files, "/log",
                                outbox_options(2000 + 500 * count, step % 4 != 0, step % 3 != 0))
                      .value();
      } else {
        ASSERT_TRUE(journal->restart_at(model.first = model.end = random() % 50));
      }
      ASSERT_EQ(journal->numbers().value(), model);
      ASSERT_EQ(reader->read_number(model.end + 999).error().reason, "number-ahead");
      ASSERT_TRUE(model.first == 0 ||
                  reader->read_number(model.first - 1).error().reason == "number-dropped");
      ASSERT_EQ(replayed_end(*reader, model.first, payload_of), model.end);
      ASSERT_EQ(replayed_end(*LogReader::open(files, "/log").value(), (model.first + model.end) / 2,
                             payload_of),
                model.end);
      const auto view = open_view(files, "/log");
      std::vector<std::string> expected;
      for (std::uint64_t number = model.first; number < model.end; ++number) {
        expected.push_back(bytes_json(payload_of(number)));
      }
      ASSERT_EQ(payloads_of(scan(*view).lines), expected);
      ASSERT_EQ(view->info().value().records, model.end - model.first);
      ASSERT_EQ(verify(*view).words(Severity::warning), "");
    }
  }
}

TEST(ArenaOutbox, CostsAreTheSameAtTwoSizes) {
  constexpr std::uint64_t k_segment = 32 << 10;
  std::set<std::size_t> polls;
  for (const std::uint64_t records : {300U, 3000U}) {
    io::SimulatedFileSystem files(
        {.environment = nullptr, .record = false, .mount = io::Mount::local});
    ASSERT_TRUE(extend_log(
        *Journal::open_or_create(files, "/log", outbox_options(k_segment)).value(), records));
    varve::test::CountingFileSystem counted(files);
    const auto journal = Journal::open(counted, "/log", outbox_options(k_segment)).value();
    EXPECT_EQ(journal->numbers().value().end, records);
    EXPECT_LT(counted.take_count(), 3 * k_segment);
    const auto reader = LogReader::open(counted, "/log").value();
    EXPECT_TRUE(reads_back(*reader, records - 1));
    EXPECT_LT(counted.take_count(), 2 * k_segment);
    EXPECT_EQ(
        calls_of(files, io::mask_of(io::CallKind::list), [&] { return replayed_end(*reader, 0); }),
        0U);
    polls.insert(
        calls_of(files, io::k_all_calls, [&] { return !reader->read_number(records).value(); }));
    ASSERT_TRUE(journal->drop_before_number(1));
    EXPECT_EQ(calls_of(files, io::k_changing_calls, [&] { return journal->drop_before_number(9); }),
              2U);
    const auto second = files.identity_of("/log/seg_1.bin").value();
    EXPECT_EQ(second.size_bytes, k_segment + k_header_bytes);
    ASSERT_TRUE(journal->drop_before_number(90));
    EXPECT_TRUE(
        files.identity_of("/log/" + journal->end().generation + "/seg_0.bin")->same_object(second));
  }
  EXPECT_EQ(polls.size(), 1U);
}

TEST(ArenaOutbox, EveryCrashLeavesOneOfItsSteps) {
  static constexpr Geometry k_geometry{4, 8192, 4096};
  const auto open = [](io::FileSystem& files) {
    return open_journal(files, "/arena", outbox_options(2000), k_geometry);
  };
  io::SimulatedFileSystem before;
  put_bare_arena(before, k_geometry);
  ASSERT_TRUE(extend_log(*open(before).value(), 11));
  before.settle();
  // Each step changes one end of the log. The last drop reaches a record that is not synced yet.
  const std::map<std::string, std::vector<RecordNumbers>> runs = {
      {"drop lazily, then a whole segment", {{0, 11}, {1, 11}, {2, 11}, {3, 11}, {6, 11}}},
      {"truncate after a lazy drop", {{0, 11}, {1, 11}, {1, 2}, {1, 3}, {3, 3}}},
      {"begin a segment without holes", {{0, 11}, {0, 12}, {0, 13}, {0, 14}, {1, 14}}}};
  for (const auto& named : runs) {
    const std::vector<RecordNumbers>& steps = named.second;
    const auto run = [&](io::SimulatedFileSystem& files, Promises& promises) {
      const auto journal = open(files);
      for (std::size_t i = 1; journal && i < steps.size(); ++i) {
        if (steps[i].end > steps[i - 1].end) {
          if (!(*journal)->append_all(spans_of({crash_payload(steps[i - 1].end)}), false)) {
            return;
          }
        } else if ((*journal)->truncate_after(steps[i].end - 1) &&
                   (*journal)->drop_before_number(steps[i].first)) {
          promises.acknowledge(i);
        } else {
          return;
        }
      }
    };
    const auto check = [&](io::SimulatedFileSystem& files, const Claim& claim) -> std::string {
      const auto journal = open(files);
      if (!journal) {
        return journal.error().text();
      }
      const RecordNumbers now = (*journal)->numbers().value();
      if (std::ranges::count(std::span(steps).subspan(claim.owed()), now) == 0 ||
          !extend_log(**journal, 1)) {
        return std::format("stuck or wrong with records {} to {}", now.first, now.end);
      }
      std::vector<std::string> expected;
      for (std::uint64_t number = now.first; number <= now.end; ++number) {
        expected.push_back(bytes_json(crash_payload(number)));
      }
      const auto view = open_view(files, "/arena", {}, k_geometry);
      return payloads_of(scan(*view).lines) == expected ? verify(*view).words(Severity::warning)
                                                        : "other records";
    };
    expect_no_problem(named.first, before.image(), run, check, 10);
  }
}

TEST(ArenaOutbox, WhatADurableReaderHasSeenSurvivesAPowerFailure) {
  for (const std::string how : {"plain", "number", "position", "scan"}) {
    io::SimulatedFileSystem before;
    ASSERT_TRUE(
        extend_log(*Journal::open_or_create(before, "/log", outbox_options(4000)).value(), 1));
    before.settle();
    const auto run = [&](io::SimulatedFileSystem& files, Promises& promises) {
      const auto journal = Journal::open(files, "/log", outbox_options(4000)).value();
      const auto reader = LogReader::open(files, "/log", {"", how != "plain"}).value();
      const auto at =
          journal->append_all(spans_of({crash_payload(1)}), Durability::written).value();
      EXPECT_TRUE(
          how == "scan"
              ? scan(*open_view(files, "/log", {.options = {{"durable", "1"}}})).lines.size() == 2
          : how == "position" ? reader->read(at.front()).has_value()
                              : replayed_end(*reader, 0) == 2U);
      promises.acknowledge(2);
    };
    const auto check = [](io::SimulatedFileSystem& files, const Claim& claim) -> std::string {
      return Journal::open(files, "/log", outbox_options(4000)).value()->numbers()->end <
                     claim.owed()
                 ? "lost"
                 : "";
    };
    EXPECT_EQ(every_crash(before.image(), run, check, crash_options()).problems != 0,
              how == "plain")
        << how;
  }
}

TEST(ArenaOutbox, ACorruptOrForeignNoteHidesNoRecordAndOnePastTheEndShowsALoss) {
  io::SimulatedFileSystem files;
  const auto open = [&] {
    return Journal::open_or_create(files, "/log", outbox_options(9000)).value();
  };
  ASSERT_TRUE(extend_log(*open(), 5));
  for (const std::string& note : {noise(600), first_record_slot("gen-1-1", {1, {0, 66}})}) {
    put(files, "/log/first_record", note);
    EXPECT_EQ(open()->numbers().value(), (RecordNumbers{0, 5}));
    EXPECT_EQ(replayed_end(*LogReader::open(files, "/log").value(), 0), 5U);
  }
  put(files, "/log/first_record", first_record_slot(k_arena_directory, {9, {0, 8000}}));
  const auto refused = Journal::open(files, "/log", outbox_options(9000));
  ASSERT_FALSE(refused);
  EXPECT_EQ(refused.error().reason, "corrupt-committed");
}

TEST(ArenaOutbox, DamageInADroppedRecordBlocksNothingAndGoesWithTheNextDrop) {
  for (const std::uint64_t first : {6U, 9U}) {
    for (const std::uint64_t damaged : {0U, 5U, 6U}) {
      for (const std::string& bytes : {noise(20), std::string(20, '\0')}) {
        SCOPED_TRACE(std::format("first {}, damaged {}", first, damaged));
        io::SimulatedFileSystem files;
        const auto open = [&] {
          return Journal::open_or_create(files, "/log", outbox_options(20'000));
        };
        ASSERT_TRUE(extend_log(*open().value(), 9));
        ASSERT_TRUE(open().value()->drop_before_number(first));
        const std::uint64_t at = read_log(files, "/log", *geometry_of(3)).at(damaged).place.offset;
        put(files, "/log/seg_0.bin",
            text_of_file(files, "/log/seg_0.bin").replace(at, bytes.size(), bytes));
        ASSERT_EQ(open().has_value(), damaged < first);
        if (damaged >= first) {
          continue;
        }
        ASSERT_TRUE(extend_log(*open().value(), 2));
        EXPECT_EQ(open().value()->numbers().value(), (RecordNumbers{first, 11}));
        const auto reader = LogReader::open(files, "/log").value();
        EXPECT_EQ(replayed_end(*reader, first), 11U);
        EXPECT_EQ(verify(files, "/log").report.verdict, Verdict::damaged);
        ASSERT_TRUE(open().value()->drop_before_number(10));
        EXPECT_EQ(replayed_end(*reader, 10), 11U);
        EXPECT_EQ(verify(files, "/log").words(Severity::warning), "");
      }
    }
  }
}

TEST(ArenaOutbox, SingleReadsShareCallsAndStillSeeEachTrim) {
  io::SimulatedFileSystem files({.environment = nullptr, .record = false});
  const auto journal = Journal::open_or_create(files, "/log", outbox_options(1 << 20)).value();
  ASSERT_TRUE(extend_log(*journal, 300));
  varve::test::CountingFileSystem counted(files);
  std::size_t reads = 0;
  counted.after_read = [&](std::size_t bytes) { reads += bytes >= 512 ? 1 : 0; };
  const auto reader = LogReader::open(counted, "/log").value();
  const auto replay = [&](std::uint64_t number, std::uint64_t end) {
    for (; number < end; ++number) {
      ASSERT_TRUE(reads_back(*reader, number)) << number;
    }
  };
  replay(0, 200);
  EXPECT_LT(reads, 20U);
  ASSERT_TRUE(reader->read(reader->first().value()));
  replay(200, 210);
  ASSERT_TRUE(journal->drop_before_number(211));
  EXPECT_EQ(reader->read_number(210).error().reason, "number-dropped");
  replay(211, 221);
  ASSERT_TRUE(journal->truncate_after(220));
  EXPECT_FALSE(reader->read_number(221).value());
}

TEST(ArenaOutbox, AnAppendDuringASalvageIsNoLoss) {
  io::SimulatedFileSystem files;
  const auto journal = Journal::open_or_create(files, "/log", outbox_options(90'000)).value();
  ASSERT_TRUE(extend_log(*journal, 3));
  varve::test::CountingFileSystem watched(files);
  watched.after_read = [&, left = 3](std::size_t bytes) mutable {
    EXPECT_TRUE(bytes < 1000 || left-- <= 0 || extend_log(*journal, 2));
  };
  SalvageRequest request;
  request.threads = 1;
  FindingList findings;
  const SalvageReport report = format().salvage(watched, "/log", request, findings).value();
  EXPECT_EQ(findings.findings().back().code, "frames-behind-end");
  EXPECT_EQ(report.verdict, Verdict::clean);
  EXPECT_EQ(report.missing_bytes(), 0U);
}

TEST(ArenaOutbox, NumbersContinuePastTheHighestRestart) {
  io::SimulatedFileSystem files;
  const auto journal = Journal::open_or_create(files, "/log", quiet_options()).value();
  ASSERT_TRUE(journal->restart_at(k_max_first_number) && extend_log(*journal, 3) &&
              journal->drop_before_number(k_max_first_number + 1));
  EXPECT_EQ(journal->numbers().value(),
            (RecordNumbers{k_max_first_number + 1, k_max_first_number + 3}));
  EXPECT_GT(first_record_number(renumbered_generation_name(journal->end().generation, 1, 0)),
            k_max_first_number + 3);
}

// A log of 200 records in six segments, of which the second has lost 4 KiB.
struct BadSectorLog {
  BadSectorLog(std::uint64_t offset, const std::string& bytes) {
    EXPECT_TRUE(
        extend_log(*Journal::open_or_create(files, "/log", outbox_options(20'000)).value(), 200));
    std::uint64_t number = 0;
    for (const LogFrame& one : read_log(files, "/log", *geometry_of(3))) {
      const std::uint64_t end = one.place.offset + k_header_bytes + one.payload.size();
      if (one.place.segment == 1 && one.place.offset < offset + bytes.size() && end > offset) {
        lost.push_back(number);
      } else {
        kept.push_back(one.payload);
      }
      ++number;
    }
    put(files, "/log/seg_1.bin",
        text_of_file(files, "/log/seg_1.bin").replace(offset, bytes.size(), bytes));
  }

  io::SimulatedFileSystem files{
      {.environment = nullptr, .record = false, .mount = io::Mount::local}};
  std::vector<std::uint64_t> lost;
  std::vector<std::string> kept;
};

TEST(ArenaBadSector, BlocksNeitherAppendingNorDroppingPastIt) {
  for (const std::uint64_t offset : {0U, 8192U, 15'920U}) {
    for (int variant = 0; variant < (offset == 8192 ? 8 : 4); ++variant) {
      SCOPED_TRACE(std::format("at {}, variant {}", offset, variant));
      BadSectorLog log(offset, (variant & 1) != 0 ? noise(4096) : std::string(4096, '\0'));
      ASSERT_TRUE((variant & 4) == 0 || log.files.erase("/log/.varve-counts"));
      const auto journal =
          Journal::open(log.files, "/log", outbox_options(20'000, (variant & 2) != 0)).value();
      ASSERT_TRUE(extend_log(*journal, 1));
      const auto reader = LogReader::open(log.files, "/log").value();
      EXPECT_FALSE(replayed_end(*reader, 0));
      const std::uint64_t next = log.lost.back() + 1;
      for (const std::uint64_t number : log.lost) {
        const auto refused = reader->read_number(number);
        ASSERT_FALSE(refused);
        EXPECT_TRUE(refused.error().message.ends_with(std::format("continues at record {}", next)))
            << number << refused.error().text();
        EXPECT_EQ(reader->skip_damage(number), next);
      }
      EXPECT_EQ(reader->skip_damage(next), next);
      EXPECT_EQ(reader->skip_damage(201), 201U);
      EXPECT_FALSE(reader->skip_damage(202));
      EXPECT_EQ(replayed_end(*reader, next), 201U);
      const auto dropped = journal->drop_before_number(next);
      ASSERT_TRUE(dropped) << dropped.error().text();
      EXPECT_EQ(replayed_end(*reader, next), 201U);
      EXPECT_EQ(scan(*open_view(log.files, "/log")).lines.size(), 201 - next);
    }
  }
}

TEST(ArenaBadSector, IsCountedAndRepairedAlone) {
  for (const std::uint64_t offset : {0U, 8192U, 15'920U}) {
    SCOPED_TRACE(offset);
    BadSectorLog log(offset, noise(4096));
    const VerifyReport verified = verify(log.files, "/log").report;
    EXPECT_EQ(verified.lost_records, log.lost.size());
    EXPECT_EQ(verified.unknown_records, 0U);
    FindingList findings;
    const auto report = model::salvage_in_place(format(), log.files, "/log", {}, findings, {});
    ASSERT_TRUE(report) << report.error().text();
    EXPECT_EQ(report->lost.records, verified.lost_records);
    EXPECT_EQ(report->unknown_records, verified.unknown_records);
    EXPECT_EQ(payloads_in(read_log(log.files, "/log", *geometry_of(3))), log.kept);
    EXPECT_EQ(verify(log.files, "/log").words(Severity::warning), "");
    const StoreMap map = map_store(log.files, "/log").value();
    std::string links;
    for (const SegmentFile& segment : map.segments) {
      EXPECT_LE(segment.file_bytes, 20'000 + k_header_bytes);
      links += std::to_string(map.live->identity_of(segment.name)->links);
    }
    EXPECT_EQ(links, "212221");
    const auto [first, end] = Journal::open(log.files, "/log").value()->numbers().value();
    EXPECT_EQ(end - first, log.kept.size());
  }
}

// A log with a few records in each segment.
struct ShortLog {
  explicit ShortLog(std::uint64_t records = 40) {
    EXPECT_TRUE(extend_log(*open().value(), records));
  }
  Result<std::unique_ptr<Journal>> open() {
    return Journal::open_or_create(files, "/log", outbox_options(4000));
  }
  void flip(std::uint32_t segment, std::uint64_t offset, std::byte bit) {
    const std::string path = "/log/" + segment_name(segment);
    const std::byte byte = files.get(path).value().at(offset) ^ bit;
    EXPECT_TRUE(files.rot(path, offset, {&byte, 1}));
  }
  std::vector<std::string> rows() {
    OpenOptions options;
    options.options["numbers"] = "1";
    return scan(*open_view(files, "/log", options)).lines;
  }

  io::SimulatedFileSystem files;
};

TEST(ArenaLosses, AnOddSeqLosesNothing) {
  for (std::uint64_t number = 0; number < 26; ++number) {
    SCOPED_TRACE(number);
    const std::uint64_t records = number < 13 ? number + 1 : 40;  // first as the last record
    ShortLog log(records);
    const LogFrame one = read_log(log.files, "/log", *geometry_of(3)).at(number);
    log.flip(one.place.segment, one.place.offset + k_seq_offset, std::byte{64});
    ASSERT_TRUE(log.files.erase("/log/.varve-counts"));
    EXPECT_EQ(verify(log.files, "/log").words(Severity::warning), "");
    ASSERT_TRUE(extend_log(*log.open().value(), 9));
    EXPECT_EQ(replayed_end(*LogReader::open(log.files, "/log").value(), 0), records + 9);
  }
}

TEST(ArenaLosses, ACorruptMarkerShiftsNoNumber) {
  ShortLog log;
  const std::vector<std::string> rows = log.rows();
  const std::size_t marker_at = text_of_file(log.files, "/log/seg_0.bin").rfind(marker());
  log.flip(0, marker_at + k_raw_len_offset + 1, std::byte{1});
  EXPECT_EQ(log.rows(), rows);
  EXPECT_EQ(replayed_end(*LogReader::open(log.files, "/log").value(), 0), 40U);
  FindingList findings;
  ASSERT_TRUE(model::salvage_in_place(format(), log.files, "/log", {}, findings, {}));
  EXPECT_EQ(log.open().value()->numbers().value(), (RecordNumbers{0, 40}));
}

TEST(ArenaLosses, AClosedSegmentOfZerosShowsWithoutTheCounts) {
  ShortLog log;
  put(log.files, "/log/seg_1.bin", std::string(4016, '\0'));
  ASSERT_TRUE(log.files.erase("/log/.varve-counts"));
  EXPECT_EQ(verify(log.files, "/log").words(Severity::error), "early-end@0");
  EXPECT_TRUE(log.rows().back().starts_with("{\"number\":null,"));
  EXPECT_FALSE(LogReader::open(log.files, "/log").value()->read_number(30));
}

TEST(ArenaLosses, AMissingSegmentIsNoFaultOfItsNeighbour) {
  ShortLog log;
  const std::string last = log.rows().back();
  ASSERT_TRUE(log.files.erase("/log/seg_1.bin"));
  EXPECT_EQ(verify(log.files, "/log").words(Severity::warning), "segment-gap");
  EXPECT_EQ(log.rows().back(), last);
}

TEST(ArenaLosses, ALostDurableEndStopsAReaderAndItsNumbersAreNotUsedAgain) {
  ShortLog log;
  const auto reader = LogReader::open(log.files, "/log").value();
  const LogPlace last = read_log(log.files, "/log", *geometry_of(3)).back().place;
  ASSERT_TRUE(log.files.set_size("/log/" + segment_name(last.segment), last.offset + 20));
  EXPECT_EQ(reader->read_number(39).error().reason, "committed-end-ahead");
  FindingList findings;
  ASSERT_TRUE(model::salvage_in_place(format(), log.files, "/log", {}, findings, {}));
  EXPECT_GT(log.open().value()->numbers().value().first, 40U);
}

TEST(ArenaLosses, AReaderThatHasMovedOnKeepsNoSegmentOnDisk) {
  ShortLog log;
  const auto reader = LogReader::open(log.files, "/log").value();
  ASSERT_EQ(replayed_end(*reader, 0), 40U);
  log.files.limit_space(0);
  ASSERT_TRUE(log.files.erase("/log/seg_1.bin"));
  EXPECT_TRUE(log.files.open_directory("/").value()->make_directory("freed", 0700));
}

TEST(ArenaLosses, TheWriterRenewsACorruptSpareManifest) {
  ShortLog log;
  ASSERT_TRUE(log.open().value()->truncate_after(38));
  put(log.files, "/log/" + text_of_file(log.files, "/log/CURRENT") + "/format.json", "{");
  ASSERT_TRUE(extend_log(*log.open().value(), 1));
  EXPECT_EQ(verify(log.files, "/log").words(Severity::warning), "");
}

}  // namespace
}  // namespace varve::arena::test
