// SPDX-License-Identifier: MIT OR Apache-2.0
// Which records a consumer's batch has, and what it costs.
#include "arena/log/consumer_batch.hpp"

#include <cerrno>

#include "arena/log/durable.hpp"
#include "tests/arena/outbox_support.hpp"
#include "tests/damage/counting_files.hpp"

namespace varve::arena::test {
namespace {

constexpr std::size_t k_message_bytes = 20'000;

// A standalone log with the default segments, and its consumer.
class ArenaBatch : public ::testing::Test {
 protected:
  static std::unique_ptr<Journal> open_outbox(io::FileSystem& files) {
    JournalOptions options = quiet_options();
    options.standalone = true;
    options.reserve_bytes = 0;
    return Journal::open_or_create(files, "/log", options).value();
  }
  bool append(std::size_t count, const std::string& message, bool sync = true) {
    return journal_->append_all(std::vector(count, base::as_bytes(message)), sync).has_value();
  }
  RecordNumbers read(std::size_t limit) {
    const auto batch = mailer_->read_batch(limit).value();
    return {batch.front().number, batch.back().number + 1};
  }

  io::SimulatedFileSystem disk_{
      {.environment = nullptr, .record = false, .mount = io::Mount::local}};
  varve::test::CountingFileSystem files_{disk_};
  std::unique_ptr<Journal> journal_ = open_outbox(files_);
  std::unique_ptr<Consumer> mailer_ = open_consumer(files_, "mailer");
  const std::string message_ = noise(k_message_bytes);
};

TEST_F(ArenaBatch, IsFullAcrossReadsAndSegments) {
  journal_.reset();
  journal_ = open_standalone(files_, 300'000).value();
  std::vector<std::string> sent;
  for (std::uint64_t i = 0; i < 173; ++i) {  // every third one is compressed
    sent.push_back(noise(1 + i * 7919 % 30'000, i) + std::string(i % 3 == 0 ? 50'000 : 0, 'x'));
  }
  ASSERT_TRUE(journal_->append_all(spans_of(sent), true));
  for (const RecordNumbers expected : {RecordNumbers{0, 100}, RecordNumbers{100, 173}}) {
    for (int attempt = 0; attempt < 3; ++attempt) {
      const auto batch = mailer_->read_batch(100).value();
      ASSERT_EQ(batch.size(), expected.end - expected.first);
      std::uint64_t number = expected.first;
      for (const NumberedRecord& record : batch) {
        EXPECT_EQ(record.number, number);
        EXPECT_TRUE(base::as_text(record.payload) == sent[number]) << number;
        ++number;
      }
    }
    ASSERT_TRUE(mailer_->commit());
  }
}

TEST_F(ArenaBatch, IsTheSameInARetryAlthoughTheLogChanges) {
  ASSERT_TRUE(append(3, "first") && take(*mailer_, 1).end == 1);
  EXPECT_EQ(read(10), (RecordNumbers{1, 3}));
  ASSERT_TRUE(append(20, "later") && journal_->drop_consumed() && journal_->truncate_after(19));
  EXPECT_EQ(read(10), (RecordNumbers{1, 3}));
  disk_.set_fault({{.calls = io::mask_of(io::CallKind::write)}});
  EXPECT_FALSE(mailer_->commit());
  EXPECT_EQ(read(10), (RecordNumbers{1, 3}));
  EXPECT_EQ(read(11), (RecordNumbers{1, 12})) << "another limit asks for another batch";
  ASSERT_TRUE(mailer_->commit(1));
  EXPECT_EQ(read(11), (RecordNumbers{2, 13}));
  ASSERT_TRUE(journal_->truncate_after(4));
  EXPECT_EQ(read(11), (RecordNumbers{2, 5}));
}

TEST_F(ArenaBatch, EndsBeforeDamage) {
  ASSERT_TRUE(append(60, message_));
  ASSERT_TRUE(disk_.rot("/log/seg_0.bin", 40 * (k_message_bytes + k_header_bytes) + 100,
                        base::as_bytes("rot")));
  EXPECT_EQ(read(100), (RecordNumbers{0, 40}));
  ASSERT_TRUE(mailer_->commit());
  EXPECT_EQ(mailer_->read_batch(100).error().code, ErrorCode::damaged);
}

TEST_F(ArenaBatch, ArrivesWhileTheGenerationKeepsChanging) {
  ASSERT_TRUE(append(40, message_) && read(2).end == 2);
  // Each attempt to gather the batch is interrupted once it has read more than one window.
  std::size_t read_bytes = 0;
  bool is_writing = false;
  int changes = 0;
  files_.after_read = [&](std::size_t bytes) {
    read_bytes += is_writing || bytes < 200'000 ? 0 : bytes;
    if (read_bytes > 400'000 && !std::exchange(is_writing, true)) {
      EXPECT_TRUE(append(1, "extra") && journal_->truncate_after(39));
      ++changes;
      read_bytes = 0;
      is_writing = false;
    }
  };
  EXPECT_EQ(read(100).first, 0U);
  EXPECT_GT(changes, 1);
}

// SQLite in WAL mode needs at least one sync per transaction, so this is a bound of 1.2 times its
// syncs, even without its checkpoints. bench/arena_consumer.hpp counts them.
TEST_F(ArenaBatch, OfLargeMessagesCostsOneSync) {
  const std::size_t batches = varve::test::small_run() ? 5 : 20;
  std::size_t syncs = 0;
  for (std::size_t round = 0; round < batches; ++round) {
    ASSERT_TRUE(append(100, message_));
    syncs += calls_of(disk_, k_sync_calls, [&] {
      return mailer_->read_batch(100).value().size() == 100 && mailer_->commit();
    });
    ASSERT_TRUE(round % 10 != 9 || journal_->drop_consumed());
  }
  EXPECT_GE(syncs, batches);
  EXPECT_LE(syncs, batches + batches / 5);
}

TEST_F(ArenaBatch, OfLargeMessagesIsReadOnceInFewCalls) {
  constexpr std::size_t k_batches = 10;  // they fill more than one segment
  ASSERT_TRUE(append(100, message_) && take(*mailer_, 100).end == 100);
  std::size_t calls = 0;
  std::uint64_t bytes = 0;
  for (std::size_t round = 0; round < k_batches; ++round) {
    ASSERT_TRUE(append(100, message_));
    files_.take_count();
    calls += calls_of(disk_, ~io::CallMask(), [&] {
      return mailer_->read_batch(100).value().size() == 100 && mailer_->commit();
    });
    bytes += files_.take_count();
  }
  EXPECT_TRUE(disk_.identity_of("/log/seg_1.bin"));
  EXPECT_LE(calls, k_batches * 30);
  EXPECT_LE(bytes, k_batches * 105 * k_message_bytes);
}

TEST_F(ArenaBatch, CostsTheSameInALogOfManySegments) {
  journal_.reset();
  journal_ = open_standalone(files_, k_message_bytes).value();
  const auto calls_after = [&](std::uint64_t segments) {
    for (std::uint64_t i = 0; i < segments; ++i) {
      EXPECT_TRUE(append(1, message_));
    }
    take(*mailer_, segments);
    EXPECT_TRUE(append(1, message_) && append(1, message_));
    const std::size_t calls = calls_of(disk_, ~io::CallMask(), [&] {
      return mailer_->read_batch(100).value().size() == 2 && mailer_->commit();
    });
    EXPECT_EQ(std::ranges::count(disk_.trace(), io::CallKind::list, &io::Call::kind), 0);
    return calls;
  };
  const std::size_t young = calls_after(5);
  EXPECT_LE(calls_after(100), young);
}

TEST_F(ArenaBatch, NoticesTheLossOfANewSegmentBehindAnother) {
  journal_.reset();
  journal_ = open_standalone(files_, k_message_bytes).value();
  ASSERT_TRUE(append(1, message_) && take(*mailer_, 1).end == 1);
  ASSERT_TRUE(append(1, message_) && append(1, message_) && append(1, message_));
  const std::string last = segment_name(journal_->end().segment);
  journal_.reset();
  ASSERT_TRUE(disk_.erase("/log/" + last));
  EXPECT_EQ(read(100), (RecordNumbers{1, 3}));
  ASSERT_TRUE(mailer_->commit());
  EXPECT_EQ(mailer_->read_batch(100).error().code, ErrorCode::damaged);
}

TEST_F(ArenaBatch, DoesNotWaitForEachAppendOfABusyWriter) {
  ASSERT_TRUE(append(1, "in flight", false));
  int polls = 0;
  disk_.set_hook([&](const io::Call& call) {
    if (call.kind != io::CallKind::read) {
      return;
    }
    polls = call.path.ends_with("committed_end") ? polls + 1 : 0;
    if (polls == 3) {
      EXPECT_TRUE(journal_->sync() && append(1, "in flight", false));
    }
  });
  EXPECT_LE(mailer_->read_batch(100, std::chrono::seconds(5)).value().size(), 2U);
  disk_.set_hook(nullptr);
}

TEST_F(ArenaBatch, SyncsTheWritersRecordsOnce) {
  ASSERT_TRUE(append(1, "first") && take(*mailer_, 1).end == 1 && append(100, message_, false));
  EXPECT_EQ(calls_of(disk_, k_sync_calls, [&] { return read(100).end == 101; }), 1U);
}

TEST_F(ArenaBatch, IsNotDurableOnAFileSystemThatAnErrorHasMadeReadOnly) {
  struct Aborted final : io::ForwardingDirectory {
    using ForwardingDirectory::ForwardingDirectory;
    Result<void> sync() override { return fail_errno(EROFS, "fsync", path()); }
  };
  StoreMap map = map_store(files_, "/log").value();
  map.arena = std::make_unique<Aborted>(files_.open_directory("/log").value());
  EXPECT_FALSE(make_generation_durable(map));
}

TEST_F(ArenaBatch, TakesBoundedMemoryWhateverTheBacklog) {
  const std::string large(std::size_t{1} << 20, 'x');
  const auto bytes_read = [&](std::size_t more) {
    EXPECT_TRUE(append(more, large));
    mailer_.reset();
    mailer_ = open_consumer(files_, "mailer");
    files_.take_count();
    EXPECT_EQ(read(SIZE_MAX), (RecordNumbers{0, 15}));
    return files_.take_count();
  };
  const std::uint64_t small = bytes_read(20);
  EXPECT_LT(bytes_read(100), 4 * small);
  ASSERT_TRUE(mailer_->commit());
  EXPECT_EQ(read(SIZE_MAX), (RecordNumbers{15, 30}));
}

TEST_F(ArenaBatch, CopiesOnlyPayloadsThatFillLittleOfTheirBuffer) {
  ASSERT_TRUE(append(10, message_));
  const auto file = files_.open_file("/log/seg_0.bin", io::OpenMode::read).value();
  const Geometry geometry = map_store(files_, "/log").value().geometry;
  ConsumerBatch batch;
  FrameReader source;
  for (const std::size_t count : {10U, 2U, 10U}) {
    std::vector<NumberedRecord> records;
    for (const Record& record : source.read(*file, geometry, {{}, 0, count, 250'000})) {
      records.push_back({0, record.position, record.payload});
    }
    ASSERT_TRUE(records.size() == count && batch.add(records, source));
    EXPECT_EQ(batch.records().back().payload.data() == records.back().payload.data(), count == 10);
  }
  for (const NumberedRecord& record : batch.records()) {
    EXPECT_TRUE(base::as_text(record.payload) == message_);
  }
}

TEST(ArenaBatchBound, AdmitsOneHugeRecordAndCountsTinyOnes) {
  const std::string huge(ConsumerBatch::k_max_bytes + 1, 'x');
  FrameReader source;
  ConsumerBatch alone;
  EXPECT_FALSE(alone.add(std::vector<NumberedRecord>(2, {0, {}, base::as_bytes(huge)}), source));
  EXPECT_EQ(alone.records().size(), 1U);
  ConsumerBatch many;
  EXPECT_FALSE(many.add(
      std::vector<NumberedRecord>(300'000, {0, {}, base::as_bytes(huge).first(1)}), source));
  EXPECT_EQ(many.records().size(),
            ConsumerBatch::k_max_bytes / (1 + ConsumerBatch::k_record_overhead_bytes));
}

}  // namespace
}  // namespace varve::arena::test
