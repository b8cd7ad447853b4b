// SPDX-License-Identifier: MIT OR Apache-2.0
// A batch of a standalone log is all or nothing. batch_crash_test.cpp has the crashes.
#include "arena/write/frame_batch.hpp"
#include "engine/replace/salvage_in_place.hpp"
#include "tests/arena/batch_support.hpp"

namespace varve::arena::test {
namespace {

constexpr std::uint64_t k_batch_frame_bytes = 116;

// A log with a batch of 3 records, and then one of `records`, of which a kill has left
// `kept_bytes`.
class ArenaUnfinishedBatch : public testing::Test {
 protected:
  static constexpr std::uint64_t k_begin = 3 * k_batch_frame_bytes;

  void kill_writer(std::uint64_t records, std::uint64_t kept_bytes) {
    auto log = open_log();
    ASSERT_TRUE(append_batch(log, batch_of(3, 100, 1)));
    const auto note = files.get("/log/committed_end").value();
    ASSERT_TRUE(append_batch(log, batch_of(records, 100, 2)) && log.close());
    const base::Bytes zeros(records * k_batch_frame_bytes + k_header_bytes - kept_bytes);
    ASSERT_TRUE(files.rot("/log/committed_end", 0, note) &&
                files.rot("/log/seg_0.bin", k_begin + kept_bytes, zeros));
  }
  varve::Log open_log(const std::string& path = "/log") {
    return path == "/log" ? open_plain(files, 100'000).value()
                          : varve::Log::Impl::open(files, path).value();
  }
  std::uint64_t end_of(const std::string& path) { return open_log(path).numbers().value().end; }

  io::SimulatedFileSystem files;
};

TEST_F(ArenaUnfinishedBatch, IsWithheldAndCutWhereverItEnds) {
  for (const std::uint64_t frames : {1U, 2U, 254U, 255U, 256U, 510U, 511U}) {
    for (const std::uint64_t more_bytes : {0U, 50U}) {
      SCOPED_TRACE(std::format("{} frames and {} bytes", frames, more_bytes));
      std::ignore = files.erase("/log");
      kill_writer(512, frames * k_batch_frame_bytes + more_bytes);
      EXPECT_EQ(records_read(files), 3U);
      EXPECT_EQ(records_scanned(files), 3U);
      EXPECT_EQ(open_plain_reader(files).numbers().value().end, 3U);
      const Verified verified = verify(files, "/log");
      EXPECT_EQ(verified.report.verdict, Verdict::torn);
      EXPECT_EQ(verified.report.intact_records, 3U);
      EXPECT_EQ(end_of("/log"), 3U);
      EXPECT_EQ(verify(files, "/log").report.verdict, Verdict::clean);
      EXPECT_EQ(files.paths("/log/lost+found").size(), 1U);
    }
  }
}

TEST_F(ArenaUnfinishedBatch, IsWholeWithoutItsEndMarker) {
  kill_writer(256, 256 * k_batch_frame_bytes);
  EXPECT_EQ(records_read(files), 259U);
  EXPECT_EQ(end_of("/log"), 259U);
}

TEST_F(ArenaUnfinishedBatch, IsReplacedForAConsumerThatWaitsAtIt) {
  kill_writer(10, 6 * k_batch_frame_bytes);
  const auto consumer = open_consumer(files, "mailer");
  EXPECT_EQ(take(*consumer, 100).end, 3U);
  const auto reader = LogReader::open(files, "/log").value();
  EXPECT_FALSE(reader->read_number(7).value_or(std::nullopt));
  // At no step of the cut does the consumer see records or damage.
  bool is_reading = false;
  files.set_hook([&](const io::Call&) {
    if (!std::exchange(is_reading, true)) {
      const auto batch = consumer->read_batch(100);
      EXPECT_TRUE(batch && batch->empty());
      is_reading = false;
    }
  });
  auto log = open_log();
  files.set_hook(nullptr);
  const Texts retry = batch_of(8, 70, 3);
  ASSERT_EQ(append_batch(log, retry).value(), 3U);
  Texts taken;
  for (const NumberedRecord& record : consumer->read_batch(100).value()) {
    taken.emplace_back(base::as_text(record.payload));
  }
  EXPECT_EQ(taken, retry);
  EXPECT_EQ(base::as_text(reader->read_number(7).value().value().payload), retry[4]);
}

TEST_F(ArenaUnfinishedBatch, IsInNoBackupAndNoSalvage) {
  kill_writer(10, 6 * k_batch_frame_bytes + 20);
  ASSERT_TRUE(format().backup(files, "/log", "/idle", {}));
  EXPECT_EQ(records_read(files, "/idle/log"), 3U);
  EXPECT_EQ(end_of("/idle/log"), 3U);
  {
    const auto lock = StoreLock::take(map_store(files, "/log").value(), io::system_environment());
    ASSERT_TRUE(lock && format().backup(files, "/log", "/busy", {}));
    EXPECT_EQ(end_of("/busy/log"), 3U);
  }
  FindingList findings;
  ASSERT_TRUE(model::salvage_in_place(format(), files, "/log", {}, findings));
  auto log = open_log();
  EXPECT_EQ(texts_in(log), batch_of(3, 100, 1));
}

TEST_F(ArenaUnfinishedBatch, DoesNotKeepALogOnAFullDiskFromOpening) {
  kill_writer(500, 400 * k_batch_frame_bytes);
  files.limit_space(0);
  EXPECT_EQ(end_of("/log"), 3U);
}

// As after an older release has opened the log.
TEST_F(ArenaUnfinishedBatch, IsKeptOnceCommittedEndCoversIt) {
  kill_writer(10, 6 * k_batch_frame_bytes);
  const std::string note = committed_end_bytes({0, k_begin + 6 * k_batch_frame_bytes});
  ASSERT_TRUE(files.rot("/log/committed_end", 0, base::as_bytes(note)));
  EXPECT_EQ(records_read(files), 9U);
  EXPECT_EQ(end_of("/log"), 9U);
}

// As in an older release's backup.
TEST_F(ArenaUnfinishedBatch, IsKeptWithoutCommittedEnd) {
  kill_writer(10, 6 * k_batch_frame_bytes);
  ASSERT_TRUE(files.erase("/log/committed_end"));
  EXPECT_EQ(records_read(files), 9U);
  EXPECT_EQ(end_of("/log"), 9U);
}

TEST_F(ArenaUnfinishedBatch, IsDamageIfItWasAcknowledged) {
  auto log = open_log();
  ASSERT_TRUE(append_batch(log, batch_of(10, 100, 1)) && log.close());
  ASSERT_TRUE(files.rot("/log/seg_0.bin", 6 * k_batch_frame_bytes, base::Bytes(1000)));
  EXPECT_EQ(records_read(files), 6U);
  EXPECT_EQ(open_plain(files).error().reason, "corrupt-committed");
}

// The note is out of date, as after a power failure.
TEST_F(ArenaUnfinishedBatch, IsDamageIfALaterWriteFollowsItsGap) {
  for (const std::uint64_t records : {10U, 256U, 600U}) {
    for (const bool has_later_write : {false, true}) {
      std::ignore = files.erase("/log");
      auto log = open_log();
      const auto note = files.get("/log/committed_end").value();
      ASSERT_TRUE(append_batch(log, batch_of(records, 100, 1)));
      ASSERT_TRUE((!has_later_write || log.append("later")) && log.close());
      ASSERT_TRUE(files.rot("/log/committed_end", 0, note) &&
                  files.rot("/log/seg_0.bin", 512, base::Bytes(512)));
      EXPECT_EQ(verify(files, "/log").report.verdict,
                has_later_write ? Verdict::damaged : Verdict::torn);
      EXPECT_EQ(records_scanned(files), 0U);
      EXPECT_EQ(LogReader::open(files, "/log").value()->read_number(0).has_value(),
                !has_later_write);
    }
  }
}

TEST(ArenaAtomicBatch, AboveTheSizeOfASegmentIsRefusedWhole) {
  io::SimulatedFileSystem files;
  put_bare_arena(files, k_small_fixed);
  JournalOptions options = quiet_options();
  options.standalone = true;
  const auto journal = must_open(files, "/arena", k_small_fixed, options);
  ASSERT_TRUE(append(*journal, "first"));
  const auto refused = journal->append_all(spans_of({noise(488), noise(489)}), true);
  ASSERT_FALSE(refused);
  EXPECT_EQ(refused.error().reason, "batch-size");
  ASSERT_TRUE(journal->append_all(spans_of({noise(488), noise(488)}), true));
  const std::vector<LogFrame> frames = read_log(files, "/arena", k_small_fixed);
  ASSERT_EQ(frames.size(), 3U);
  EXPECT_EQ(frames[1].place, (LogPlace{1, 0}));
  EXPECT_EQ(frames[2].place.segment, 1U);
}

TEST(ArenaAtomicBatch, WhoseSegmentCannotBeCreatedLeavesNothing) {
  io::SimulatedFileSystem files;
  auto log = open_plain(files, 1000).value();
  ASSERT_TRUE(append_batch(log, batch_of(3, 100, 1)));
  files.set_fault(io::Fault{0, io::FaultKind::io_error, true, io::mask_of(io::CallKind::open)});
  const auto refused = append_batch(log, batch_of(30, 100, 2));
  files.set_fault(std::nullopt);
  ASSERT_FALSE(refused);
  EXPECT_EQ(records_read(files), 3U);
  EXPECT_EQ(append_batch(log, batch_of(30, 100, 2)).value(), 3U);
}

TEST(ArenaAtomicBatch, HasNoMarkInAnotherLog) {
  io::SimulatedFileSystem files;
  put_bare_arena(files, k_small_fixed);
  const auto journal = must_open(files, "/arena", k_small_fixed);
  ASSERT_TRUE(journal->append_all(spans_of(batch_of(20, 100, 1)), true));
  std::uint32_t count = 0;
  for (const LogFrame& frame : read_log(files, "/arena", k_small_fixed)) {
    EXPECT_EQ(frame.seq, count++);
  }
  EXPECT_EQ(count, 20U);
}

TEST(ArenaAtomicBatch, CostsOneWriteAndOneSync) {
  for (const std::uint64_t record_bytes : {100U, 20'000U}) {
    io::SimulatedFileSystem files;
    auto log = open_plain(files, 1'000'000).value();
    const auto append_one = [&] { return append_batch(log, batch_of(20, record_bytes, 1)); };
    EXPECT_EQ(calls_of(files, k_sync_calls, append_one), 1U);
    // The other write is that of committed_end.
    EXPECT_EQ(calls_of(files, io::mask_of(io::CallKind::write), append_one), 2U);
  }
}

// Each frame in turn loses its header, in a closed segment whose counts are not stored.
TEST(ArenaAtomicBatch, MarksCountLostRecordsAsSeqsDo) {
  io::SimulatedFileSystem intact;
  auto log = open_plain(intact, 1100).value();
  for (std::uint64_t seed = 0; seed < 9; ++seed) {
    ASSERT_TRUE(append_batch(log, batch_of(3, 100, seed)));
  }
  ASSERT_TRUE(log.close() && intact.erase("/log/.varve-counts"));
  for (std::uint64_t frame = 1; frame < 6; ++frame) {
    io::SimulatedFileSystem files(intact.image(), {});
    const std::string garbage(k_batch_frame_bytes + k_header_bytes, 'x');
    ASSERT_TRUE(files.rot("/log/seg_1.bin", frame * k_batch_frame_bytes, base::as_bytes(garbage)));
    const auto reader = LogReader::open(files, "/log").value();
    EXPECT_EQ(reader->skip_damage(9 + frame).value_or(0), 11 + frame) << frame;
  }
}

TEST(ArenaAtomicBatch, SamplesCompressionAfterRecordsThatDidNotShrink) {
  const auto compressed_frames = [](const Texts& texts, FrameBatch::Compression compression) {
    FrameBatch frames;
    std::size_t count = 0;
    for (const std::string& text : texts) {
      const std::size_t before = frames.bytes().size();
      frames.add(base::as_bytes(text), compression);
      count += decode_header(frames.frame_at(before).data()).compressed() ? 1 : 0;
    }
    return count;
  };
  Texts texts = batch_of(2, 1000, 1);
  texts.resize(100, std::string(1000, 'a'));
  EXPECT_EQ(compressed_frames(texts, FrameBatch::Compression::each), 98U);
  EXPECT_EQ(compressed_frames(texts, FrameBatch::Compression::sampled), 84U);
  texts[2] = std::string(5000, 'a');
  EXPECT_EQ(compressed_frames(texts, FrameBatch::Compression::sampled), 98U);
}

}  // namespace
}  // namespace varve::arena::test
