// SPDX-License-Identifier: MIT OR Apache-2.0
// Logs whose segments end early: what trimming and reading cost, and restarts after a power cut.
#include <format>
#include <random>
#include <thread>

#include "arena/format.hpp"
#include "engine/replace/salvage_in_place.hpp"
#include "io/read_meter.hpp"
#include "store/backup/restore.hpp"
#include "tests/arena/short_log.hpp"
#include "tests/arena/transactions.hpp"
#include "varve/arena_reader.hpp"

namespace varve::arena::test {
namespace {

TEST(ArenaShortSegments, MatchAModelWithAndWithoutHardLinks) {
  for (const io::Mount mount : {io::Mount::local, io::Mount::fuse}) {
    io::SimulatedFileSystem files({.environment = nullptr, .record = false, .mount = mount});
    auto journal = Journal::open_or_create(files, "/log", restarting(0)).value();
    ASSERT_TRUE(extend_log(*journal, 20));
    const auto reader = LogReader::open(files, "/log").value();
    RecordNumbers model{0, 20};
    std::mt19937 random(3);
    for (int step = 0; step < (varve::test::small_run() ? 24 : 80); ++step) {
      if (step % 7 == 0) {
        journal.reset();
        journal = Journal::open(files, "/log", restarting(1200)).value();
      }
      ASSERT_TRUE(extend_log(*journal, 9));
      model.end += 9;
      const Position old = reader->read_number(model.end - 2).value()->position;
      const std::uint64_t count = 1 + random() % 8;
      if (step % 20 == 19) {
        model.first = model.end = random() % 200;
        ASSERT_TRUE(journal->restart_at(model.first));
      } else if (step % 3 == 0) {
        ASSERT_TRUE(journal->truncate_after((model.end -= count) - 1));
      } else if (step % 3 == 1) {
        ASSERT_TRUE(journal->drop_before_number(model.first += count));
      } else {  // `next` may be the end of a segment
        const Position last = reader->read_number((model.first += count) - 1).value()->position;
        ASSERT_TRUE(journal->drop_before(reader->read(last).value().next));
      }
      ASSERT_EQ(journal->numbers().value(), model) << step;
      ASSERT_FALSE(reader->read(old)) << step;
      for (std::uint64_t number = model.end; number-- > model.first;) {
        ASSERT_TRUE(reads_back(*reader, number)) << step << ' ' << number;
      }
      ASSERT_EQ(verify(files, "/log").words(Severity::warning), "") << step;
    }
    EXPECT_EQ(journal->restart_at(UINT64_MAX).error().reason, "number-range");
  }
}

TEST(ArenaShortSegments, LostRecordsAreNoPlannedEnd) {
  io::SimulatedFileSystem files;
  ASSERT_TRUE(extend_log(*Journal::open_or_create(files, "/log", restarting(1200)).value(), 9));
  const std::string first = frame(crash_payload(0), 0);
  for (const std::string& left : {first, first + marker()}) {
    put(files, "/log/seg_0.bin", left);
    EXPECT_EQ(verify(files, "/log").words(Severity::error),
              std::format("early-end@{}", first.size()));
    const auto reader = LogReader::open(files, "/log").value();
    EXPECT_TRUE(reads_back(*reader, 0));
    EXPECT_EQ(reader->read_number(1).error().reason, "early-end");
    EXPECT_TRUE(reads_back(*reader, 5));  // by the stored counts
  }
  ASSERT_TRUE(files.erase("/log/.varve-counts"));
  EXPECT_EQ(LogReader::open(files, "/log").value()->read_number(5).error().reason, "early-end");
}

TEST(ArenaShortSegments, DropsRunBesideAppendsAndTruncations) {
  io::SimulatedFileSystem files({.environment = nullptr, .record = false});
  const auto journal = Journal::open_or_create(files, "/log", restarting(2000)).value();
  ASSERT_TRUE(extend_log(*journal, 30));
  std::thread dropping([&] {
    for (std::uint64_t number = 1; number <= 20; ++number) {
      EXPECT_TRUE(journal->drop_before_number(number));
    }
  });
  for (std::uint64_t number = 30; number < 50; ++number) {
    EXPECT_TRUE(extend_log(*journal, 6) && journal->truncate_after(number));
  }
  dropping.join();
  EXPECT_EQ(journal->numbers().value(), (RecordNumbers{20, 50}));
  const auto reader = LogReader::open(files, "/log").value();
  for (std::uint64_t number = 20; number < 50; ++number) {
    EXPECT_TRUE(reads_back(*reader, number)) << number;
  }
}

// A trim reads back all that it writes, so the bytes read bound both.
TEST(ArenaShortSegments, CostsDoNotGrowWithTheLog) {
  constexpr std::uint64_t k_segment = 128 << 10;
  const auto cost = [](auto call) {
    const std::uint64_t before = io::read_meter().bytes_read();
    EXPECT_TRUE(call());
    return io::read_meter().bytes_read() - before;
  };
  for (const std::uint64_t records : {3000U, 12'000U}) {
    const varve::test::ScratchDirectory scratch;
    const std::string path = (scratch.path() / "log").string();
    io::FileSystem& files = io::posix_file_system();
    const auto journal = Journal::open_or_create(files, path, restarting(k_segment)).value();
    ASSERT_TRUE(extend_log(*journal, records));
    const auto reader = LogReader::open(files, path).value();
    EXPECT_LT(cost([&] { return reads_back(*reader, records - 1); }), 2 * k_segment);
    for (std::uint64_t number = records; number > 0; number -= 5) {  // finds the marks
      ASSERT_TRUE(reads_back(*reader, number - 1));
    }
    std::uint64_t bytes = 0;
    for (std::uint64_t i = 0; i < 100; ++i) {
      bytes += cost([&] { return reads_back(*reader, i * 7919 % records); });
    }
    EXPECT_LT(bytes / 100, 3 * 4096U);
    EXPECT_LT(cost([&] { return journal->truncate_after(records - 2); }), 8 * k_segment);
    EXPECT_LT(cost([&] { return journal->drop_before_number(records / 10); }), 8 * k_segment);
    EXPECT_LT(cost([&] { return reads_back(*reader, records - 2); }), 8 * k_segment);
  }
}

TEST(ArenaShortSegments, AreBackedUpWithoutTheirHoles) {
  const varve::test::ScratchDirectory scratch;
  const auto at = [&](const std::string& name) { return (scratch.path() / name).string(); };
  io::FileSystem& files = io::posix_file_system();
  const auto segment = [&](const std::string& log) {
    return files.identity_of(at(log + "/seg_1.bin")).value();
  };
  const Format* const arena = &format();
  const auto journal = Journal::open_or_create(files, at("log"), restarting(5000)).value();
  ASSERT_TRUE(extend_log(*journal, 60));
  ASSERT_TRUE(arena->backup(files, at("log"), at("live"), {}));
  ASSERT_TRUE(journal->close());
  WriteRequest since;
  since.options["since"] = at("live");
  ASSERT_TRUE(arena->backup(files, at("log"), at("idle"), since));
  EXPECT_TRUE(segment("idle/log").same_object(segment("live/log")));

  ASSERT_TRUE(extend_log(*Journal::open(files, at("live/log")).value(), 1));
  EXPECT_LT(segment("idle/log").size_bytes, segment("log").size_bytes / 16);
  ASSERT_TRUE(store::restore({&arena, 1}, files, {at("idle"), at("restored")}));
  EXPECT_EQ(segment("restored").size_bytes, segment("log").size_bytes);
  for (const char* log : {"live/log", "idle/log", "restored"}) {
    EXPECT_EQ(verify(files, at(log)).words(Severity::warning), "") << log;
    const auto reader = LogReader::open(files, at(log)).value();
    for (std::uint64_t number = 0; number < 60; ++number) {
      ASSERT_TRUE(reads_back(*reader, number)) << log << ' ' << number;
    }
  }
}

TEST(ArenaShortSegments, AreAcceptedByTheEnginesVerifier) {
  const char* const warm = std::getenv("WARM_BIN");
  if (warm == nullptr) {
    GTEST_SKIP() << "WARM_BIN is not set; run scripts/warm";
  }
  const varve::test::ScratchDirectory scratch;
  const std::string path = (scratch.path() / k_arena_directory).string();
  const std::string bare = (scratch.path() / "log").string();
  const auto journal =
      Journal::open_or_create(io::posix_file_system(), bare, restarting(100)).value();
  const std::vector<std::string> records(12, txn(R"({"Delete":{"id":"a"}})"));
  ASSERT_TRUE(journal->append_all(spans_of(records), true) && journal->drop_before_number(1) &&
              journal->truncate_after(8));
  ASSERT_GT(journal->end().segment, 1U);
  ASSERT_TRUE(journal->close());
  std::filesystem::rename(bare, path);
  varve::test::write_file(scratch.path() / "store.json", k_schema_2);
  const auto verified = varve::test::run_command(
      {std::string(warm) + "/warm-format", "verify", "--deep", scratch.path().string()});
  EXPECT_EQ(verified.exit_code, 0) << verified.out << verified.err;
}

// Each state must open without help, have one of `allowed`'s ranges, and take another record.
void expect_restarts(const std::string& operation, auto change, auto allowed) {
  static constexpr Geometry k_geometry{4, 8192, 4096};
  const auto open = [](io::FileSystem& files) {
    return open_journal(files, "/arena", restarting(1500), k_geometry);
  };
  io::SimulatedFileSystem before;
  put_bare_arena(before, k_geometry);
  ASSERT_TRUE(extend_log(*open(before).value(), 10));
  before.settle();
  const auto run = [&](io::SimulatedFileSystem& files, Promises& promises) {
    if (const auto journal = open(files); journal && change(**journal)) {
      promises.acknowledge(1);
    }
  };
  const auto check = [&](io::SimulatedFileSystem& files, const Claim& claim) -> std::string {
    const auto journal = open(files);
    if (!journal) {
      return "refused: " + journal.error().text();
    }
    const RecordNumbers numbers = (*journal)->numbers().value();
    if (!allowed(numbers, claim.owed() != 0) || !extend_log(**journal, 1)) {
      return std::format("stuck or wrong with records {} to {}", numbers.first, numbers.end);
    }
    std::vector<std::string> expected;
    for (std::uint64_t number = numbers.first; number <= numbers.end; ++number) {
      expected.push_back(crash_payload(number));
    }
    return payloads_in(read_log(files, "/arena", k_geometry)) == expected
               ? verify(*open_view(files, "/arena", {}, k_geometry)).words(Severity::warning)
               : "other records";
  };
  expect_no_problem(operation, before.image(), run, check, 10);
}

// The old log, or the new one with the record that was appended to it.
void expect_atomic(const std::string& operation, auto trim, RecordNumbers after) {
  expect_restarts(
      operation, [&](Journal& journal) { return trim(journal) && extend_log(journal, 1); },
      [&](RecordNumbers now, bool done) {
        return now == RecordNumbers{after.first, after.end + 1} ||
               (!done && (now == after || now == RecordNumbers{0, 10}));
      });
}

TEST(ArenaRestarts, AfterABatchAcrossSegments) {
  expect_restarts(
      "append a batch, keep the valid prefix",
      [](Journal& journal) { return extend_log(journal, 6); },
      [](RecordNumbers now, bool done) { return now.first == 0 && now.end >= (done ? 16U : 10U); });
}

TEST(ArenaRestarts, AfterALinkingDrop) {
  expect_atomic("drop by links", [](Journal& log) { return log.drop_before_number(2); }, {2, 10});
}

TEST(ArenaRestarts, AfterALinkingTruncation) {
  expect_atomic("truncate by links", [](Journal& log) { return log.truncate_after(5); }, {0, 6});
}

TEST(ArenaRestarts, AfterARestartAtANumber) {
  expect_atomic("restart at a number", [](Journal& log) { return log.restart_at(70); }, {70, 70});
}

// A log of one durable record and three more, of which the first is overwritten in its middle.
void put_broken_batch(io::SimulatedFileSystem& files, const std::string& bytes,
                      std::optional<std::uint64_t> durable_end) {
  std::string log =
      frame("one", 0) + frame(noise(1100), 1) + frame("x", 2) + frame("y", 3) + marker();
  put_bare_arena(files, k_small_growing);
  put(files, "/arena/seg_0.bin", log.replace(512, bytes.size(), bytes));
  if (durable_end) {
    put(files, "/arena/committed_end", committed_end_bytes({0, *durable_end}));
  }
  files.settle();
}

TEST(ArenaRestarts, AfterAnInterruptedRestart) {
  io::SimulatedFileSystem before;
  put_broken_batch(before, std::string(512, '\0'), std::nullopt);
  const auto run = [](io::SimulatedFileSystem& files, Promises& promises) {
    if (open_journal(files, "/arena", restarting(0), k_small_growing)) {
      promises.acknowledge(1);
    }
  };
  const auto check = [](io::SimulatedFileSystem& files, const Claim&) -> std::string {
    const auto journal = open_journal(files, "/arena", restarting(0), k_small_growing);
    if (!journal) {
      return journal.error().text();
    }
    const bool saved = std::ranges::any_of(files.paths("/arena/lost+found"), [&](const auto& path) {
      return path.contains("seg_0.bin-19-") &&
             text_of_file(files, "/arena/lost+found/" + path).contains(frame("y", 3));
    });
    return saved && (*journal)->numbers().value().end == 1 && append(**journal, "next")
               ? ""
               : "not saved or not cut";
  };
  expect_no_problem("keep the valid prefix", before.image(), run, check, 5);
}

TEST(ArenaRestarts, AreOfferedOnlyWhereTheyWouldWork) {
  for (const std::uint64_t durable_end : {19U, 1135U}) {
    io::SimulatedFileSystem files;
    put_broken_batch(files, std::string(512, '\0'), durable_end);
    const auto journal = open_journal(files, "/arena", quiet_options(), k_small_growing);
    ASSERT_FALSE(journal);
    EXPECT_EQ(journal.error().message.contains("power failure"), durable_end == 19);
  }
}

TEST(ArenaRestarts, NotAtThePriceOfAcknowledgedRecords) {
  const auto reason = [](const std::string& bytes, std::optional<std::uint64_t> durable_end,
                         const JournalOptions& options) {
    io::SimulatedFileSystem files;
    put_broken_batch(files, bytes, durable_end);
    const auto journal = open_journal(files, "/arena", options, k_small_growing);
    return journal ? std::string() : journal.error().reason;
  };
  const std::string zeros(512, '\0');
  EXPECT_EQ(reason(zeros, 19, restarting(0)), "");
  EXPECT_EQ(reason(zeros, 19, quiet_options()), "corrupt-committed");
  EXPECT_EQ(reason(zeros, 1135, restarting(0)), "corrupt-committed");
  EXPECT_EQ(reason(zeros + zeros, 1135, restarting(0)), "corrupt-committed");
  EXPECT_EQ(reason("rot", std::nullopt, restarting(0)), "corrupt-committed");
}

// A log at /log whose segments have frames with these seqs, and no stored counts.
void put_seqs(io::SimulatedFileSystem& files,
              const std::vector<std::vector<std::uint32_t>>& segments) {
  put(files, "/log/format.json", manifest_text({3, k_step_bytes}));
  std::uint64_t number = 0;
  for (std::uint32_t segment = 0; segment < segments.size(); ++segment) {
    std::string bytes;
    for (const std::uint32_t seq : segments[segment]) {
      bytes += frame(crash_payload(number++), seq);
    }
    put(files, "/log/" + segment_name(segment), bytes + marker());
  }
}

void flip_bit_at(io::SimulatedFileSystem& files, const std::string& path, std::uint64_t offset) {
  const std::byte byte = files.get(path).value().at(offset) ^ std::byte{1};
  ASSERT_TRUE(files.rot(path, offset, {&byte, 1}));
}

TEST(ArenaRestarts, AreNotAdvisedIfAClosedSegmentIsDamagedToo) {
  io::SimulatedFileSystem files;
  put_seqs(files, {{0, 1, 2}, {3}});
  const std::string durable = frame(crash_payload(3), 3);
  put(files, "/log/committed_end", committed_end_bytes({1, durable.size()}));
  std::string broken = frame(crash_payload(4), 4);
  broken.back() ^= 1;
  put(files, "/log/seg_1.bin", durable + broken + frame(crash_payload(5), 5) + marker());
  EXPECT_TRUE(verify(files, "/log").words().contains("unfinished-batch"));
  flip_bit_at(files, "/log/seg_0.bin", k_header_bytes);
  EXPECT_FALSE(verify(files, "/log").words().contains("unfinished-batch"));
}

TEST(ArenaSeqs, AWriterContinuesThemPastAnOddOneAndIntoAnEmptySegment) {
  using Segments = std::vector<std::vector<std::uint32_t>>;
  for (const Segments& segments : {Segments{{0, 1, 2}, {3, 4, 69, 6}}, Segments{{0, 1, 2}, {3, 68}},
                                   Segments{{0, 1, 2}, {67}}, Segments{{0, 1, 2}, {}}}) {
    io::SimulatedFileSystem files;
    put_seqs(files, segments);
    ASSERT_TRUE(extend_log(*Journal::open(files, "/log", restarting(4000)).value(), 1));
    const std::vector<LogFrame> frames = read_log(files, "/log", *geometry_of(3));
    EXPECT_EQ(frames.back().seq, frames.size() - 1);
  }
}

// A salvage lets the last seq of a rewritten segment jump to meet the next, linked one.
TEST(ArenaSeqs, AJumpIsNoLossWhereADropOrTruncationSplitsItsSegment) {
  for (const bool drops : {true, false}) {
    io::SimulatedFileSystem files;
    put_seqs(files, {{0, 1}, {2, 3, 4, 29}, {30, 31}});
    const auto journal = Journal::open(files, "/log", restarting(100)).value();
    ASSERT_TRUE(drops ? journal->drop_before_number(3) : journal->truncate_after(5));
    ASSERT_TRUE(extend_log(*journal, 3));
    ASSERT_TRUE(files.erase("/log/.varve-counts"));  // as in a backup
    EXPECT_EQ(verify(files, "/log").words(Severity::warning), "") << drops;
    EXPECT_TRUE(reads_back(*LogReader::open(files, "/log").value(), 8)) << drops;
  }
}

TEST(ArenaSeqs, AFlippedBitBesideAJumpIsNoLoss) {
  const auto warnings = [](const std::vector<std::vector<std::uint32_t>>& segments) {
    io::SimulatedFileSystem files;
    put_seqs(files, segments);
    return verify(files, "/log").words(Severity::warning);
  };
  EXPECT_EQ(warnings({{8, 9, 12 + 128}, {13, 14}}), "");
  EXPECT_EQ(warnings({{8, 9, 12}, {13 + 128}}), "");
  EXPECT_TRUE(warnings({{6, 7, 8}, {13, 14}}).starts_with("early-end"));  // 8 is confirmed
}

TEST(ArenaSeqs, ATruncationDoesNotContinueAnOddOne) {
  io::SimulatedFileSystem files;
  put_seqs(files, {{0, 1, 2}, {3 + 64, 4, 5}});
  const auto journal = Journal::open(files, "/log", restarting(4000)).value();
  ASSERT_TRUE(journal->truncate_after(3));
  ASSERT_TRUE(extend_log(*journal, 2));
  EXPECT_EQ(read_log(files, "/log", *geometry_of(3)).back().seq, 5U);
}

TEST(ArenaSeqs, AnOddOneDoesNotHideACutFrame) {
  io::SimulatedFileSystem files;
  put_seqs(files, {{0, 1, 2, 3, 4}, {1, 6, 7}});
  ASSERT_TRUE(files.set_size("/log/seg_0.bin", frame(crash_payload(0), 0).size() + 30));
  EXPECT_FALSE(LogReader::open(files, "/log").value()->read_number(1));
}

TEST(ArenaShortSegments, ASalvageOfNothingStillGivesHigherNumbers) {
  io::SimulatedFileSystem files;
  put_seqs(files, {});
  put(files, "/log/gen-n900000000000-1-1/format.json", manifest_text({3, k_step_bytes}));
  FindingList findings;
  ASSERT_TRUE(model::salvage_in_place(format(), files, "/log", {}, findings, {}));
  EXPECT_GT(LogReader::open(files, "/log").value()->first_number().value(), 900'000'000'000U);
}

TEST(ArenaShortSegments, ASalvageRenewsALostEndMarker) {
  io::SimulatedFileSystem files;
  ASSERT_TRUE(extend_log(*Journal::open_or_create(files, "/log", restarting(1200)).value(), 6));
  const LogFrame last = read_log(files, "/log", *geometry_of(3)).at(3);
  const std::uint64_t end = last.place.offset + frame(last.payload, last.seq).size();
  ASSERT_TRUE(files.set_size("/log/seg_0.bin", end));
  put(files, "/log/seg_1.bin", std::string(512, 'x'));
  FindingList findings;
  ASSERT_TRUE(model::salvage_in_place(format(), files, "/log", {}, findings, {}));
  EXPECT_EQ(verify(files, "/log").words(Severity::warning), "");
}

TEST(ArenaShortSegments, ARestoredOrSalvagedLogDrainsOnAFullDisk) {
  for (const std::string target : {"/log", "/restored", "/salvaged"}) {
    io::SimulatedFileSystem files;
    ASSERT_TRUE(extend_log(*Journal::open_or_create(files, "/log", restarting(1200)).value(), 9));
    ASSERT_TRUE(format().backup(files, "/log", "/backup", {}));
    if (target == "/salvaged") {
      SalvageRequest request;
      request.target = target;
      FindingList findings;
      ASSERT_TRUE(format().salvage(files, "/backup/log", request, findings));
    } else {
      store::RestoreRequest request;
      request.backup = "/backup";
      request.target = target;
      request.replace = true;
      const Format* const formats[] = {&format()};
      ASSERT_TRUE(store::restore(formats, files, request));
    }
    files.limit_space(0);
    const auto journal = Journal::open(files, target, restarting(1200)).value();
    EXPECT_TRUE(journal->drop_before_number(1)) << target;
    EXPECT_TRUE(journal->drop_before_number(9)) << target;
  }
}

TEST(ArenaShortSegments, ADropThatCopiesGivesNoLostNumberToALaterRecord) {
  io::SimulatedFileSystem files(
      {.environment = nullptr, .record = false, .mount = io::Mount::fuse});  // no hard links
  const auto journal = Journal::open_or_create(files, "/log", restarting(1200)).value();
  ASSERT_TRUE(extend_log(*journal, 12));
  const LogPlace lost = read_log(files, "/log", *geometry_of(3)).at(5).place;
  ASSERT_EQ(lost.segment, 1U);
  ASSERT_TRUE(files.set_size("/log/seg_1.bin", lost.offset));
  EXPECT_FALSE(journal->drop_before_number(1));
  EXPECT_TRUE(reads_back(*LogReader::open(files, "/log").value(), 11));
}

TEST(ArenaShortSegments, TheCountsOfLostSegmentsDoNotNumberTheirSuccessors) {
  io::SimulatedFileSystem files;
  ASSERT_TRUE(extend_log(*Journal::open_or_create(files, "/log", restarting(1200)).value(), 9));
  for (std::uint32_t lost = 1; files.erase("/log/" + segment_name(lost));) {
    ++lost;
  }
  ASSERT_TRUE(files.erase("/log/committed_end"));
  auto journal = Journal::open(files, "/log", restarting(2400)).value();
  const std::string durable_counts = text_of_file(files, "/log/.varve-counts");
  ASSERT_TRUE(extend_log(*journal, 8));
  journal.reset();
  put(files, "/log/.varve-counts", durable_counts);  // a power failure undoes the later entries
  flip_bit_at(files, "/log/seg_1.bin", 0);
  flip_bit_at(files, "/log/seg_1.bin", 1);
  for (std::uint64_t number = 0; number < 12; ++number) {
    const auto reader = LogReader::open(files, "/log").value();
    EXPECT_TRUE(reads_back(*reader, number) || !reader->read_number(number)) << number;
  }
}

TEST(ArenaShortSegments, AFillCountsTheRecordsOfACopyWithAnOddSeq) {
  io::SimulatedFileSystem files;
  put_seqs(files, {{2, 1, 2}, {3, 4}, {5, 6}});
  for (const std::string name : {"/format.json", "/seg_0.bin", "/seg_1.bin", "/seg_2.bin"}) {
    put(files, "/copy" + name, text_of_file(files, "/log" + name));
  }
  ASSERT_TRUE(Journal::open(files, "/log", restarting(1200)).value()->drop_before_number(3));
  flip_bit_at(files, "/log/" + text_of_file(files, "/log/CURRENT") + "/seg_0.bin", k_header_bytes);
  SalvageRequest request;
  request.options["fill-from"] = "/copy";
  FindingList findings;
  ASSERT_TRUE(model::salvage_in_place(format(), files, "/log", request, findings, {}));
  const auto reader = LogReader::open(files, "/log").value();
  EXPECT_EQ(reader->first_number().value(), 3U);
  EXPECT_TRUE(reads_back(*reader, 3));
}

TEST(ArenaShortSegments, AFillKeepsAnInterruptedDropRecognisable) {
  io::SimulatedFileSystem files;
  put_seqs(files, {{0, 1, 2}, {3, 4}});
  for (const std::string name : {"/format.json", "/seg_0.bin", "/seg_1.bin"}) {
    put(files, "/copy" + name, text_of_file(files, "/log" + name));
  }
  put(files, "/log/.CURRENT.gen-n2-1-1.tmp", "gen-n2-1-1");
  put(files, "/log/gen-n2-1-1/seg_0.bin", frame(crash_payload(2), 2) + marker());
  flip_bit_at(files, "/log/seg_0.bin", k_header_bytes);
  SalvageRequest request;
  request.options["fill-from"] = "/copy";
  FindingList findings;
  ASSERT_TRUE(model::salvage_in_place(format(), files, "/log", request, findings, {}));
  EXPECT_TRUE(reads_back(*LogReader::open(files, "/log").value(), 0));
  EXPECT_EQ(verify(files, "/log").words(Severity::warning), "");
}

}  // namespace
}  // namespace varve::arena::test
