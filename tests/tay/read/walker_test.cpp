// SPDX-License-Identifier: MIT OR Apache-2.0
// The walk over records of all sizes beside the plain decoder, and at whichever record it ends.
#include "tay/read/walker.hpp"

#include <gtest/gtest.h>

#include <random>

#include "tests/sim/simulated.hpp"
#include "tests/support.hpp"

namespace varve::tay {
namespace {

constexpr std::uint64_t k_first = 70;

// Keeps what it was given, and stops where it is told to.
class Keeper final : public RecordCollector {
 public:
  explicit Keeper(std::uint64_t most) : most_(most) {}
  bool record(const RecordHeader& header, std::uint64_t offset, ByteSpan payload) override {
    EXPECT_EQ(offset, taken);
    EXPECT_EQ(header.sequence, k_first + count);
    EXPECT_EQ(payload.size(), header.payload_length);
    waiting_.emplace_back(payload, Bytes(payload.begin(), payload.end()));
    taken += header.frame_bytes();
    return ++count < most_;
  }
  // What was lent until now still is what it was.
  void let_go() override {
    for (const auto& [lent, copy] : waiting_) {
      EXPECT_TRUE(std::ranges::equal(lent, copy));
    }
    waiting_.clear();
  }
  std::uint64_t taken = 0;
  std::uint64_t count = 0;

 private:
  std::uint64_t most_;
  std::vector<std::pair<ByteSpan, Bytes>> waiting_;
};

struct RecordRun {
  Bytes bytes;
  std::vector<std::size_t> begins;
};

RecordRun make_log(std::mt19937_64& random) {
  RecordRun out;
  for (std::uint64_t sequence = k_first; out.bytes.size() < 900'000; ++sequence) {
    // Mostly as large as events are; now and then longer than the window.
    Bytes payload(random() % 50 == 0 ? random() % 400'000 : random() % 1500);
    for (std::byte& b : payload) {
      b = static_cast<std::byte>(random());
    }
    out.begins.push_back(out.bytes.size());
    const auto type = static_cast<std::uint8_t>(1 + random() % 254);
    EXPECT_FALSE(encode_record(type, 1, sequence, payload, out.bytes));
  }
  return out;
}

Walk walk(io::SimulatedFileSystem& files, const Bytes& bytes, const WalkRequest& request) {
  EXPECT_TRUE(files.put("/log", bytes));
  const auto file = files.open_file("/log", io::OpenMode::read);
  Window window;
  window.open(**file, bytes.size());
  return walk_records(window, request);
}

TEST(Walker, HashesWhatItProvesAndHandsOnEachRecord) {
  std::mt19937_64 random(11);
  io::SimulatedFileSystem files;
  for (int round = 0; round < 10; ++round) {
    const RecordRun log = make_log(random);
    const std::uint64_t most = 1 + random() % (2 * log.begins.size());
    const std::uint64_t count = std::min<std::uint64_t>(most, log.begins.size());
    const std::size_t end = count < log.begins.size() ? log.begins[count] : log.bytes.size();
    Keeper keeper(most);
    for (RecordCollector* collector :
         {static_cast<RecordCollector*>(nullptr), static_cast<RecordCollector*>(&keeper)}) {
      WalkRequest request;
      request.collector = collector;
      if (round % 2 == 0) {
        request.expected_sequence = k_first;
      }
      if (collector == nullptr) {
        request.limit = end;
      }
      const Walk found = walk(files, log.bytes, request);
      EXPECT_EQ(found.first_sequence, k_first);
      EXPECT_EQ(found.count, count);
      EXPECT_EQ(found.end, end);
      EXPECT_EQ(found.crc, base::crc32c(ByteSpan(log.bytes).first(end)));
    }
    EXPECT_EQ(keeper.count, count);
    EXPECT_EQ(keeper.taken, end);
  }
}

// Payloads are hashed in different ways by their length.
TEST(Walker, ProvesPayloadsOfEveryLength) {
  constexpr std::size_t k_lengths = 2200;
  io::SimulatedFileSystem files;
  Bytes payload(k_lengths);
  std::mt19937_64 random(13);
  for (std::byte& b : payload) {
    b = static_cast<std::byte>(random());
  }
  Bytes log;
  for (std::size_t length = 0; length < k_lengths; ++length) {
    ASSERT_FALSE(encode_record(1, 1, k_first + length, ByteSpan(payload).first(length), log));
  }
  WalkRequest request;
  request.expected_sequence = k_first;
  const Walk found = walk(files, log, request);
  EXPECT_EQ(found.count, k_lengths);
  EXPECT_EQ(found.end, log.size());
  EXPECT_EQ(found.crc, base::crc32c(log));
}

// Whichever byte of a record is hurt, the walk ends right before it and says what the decoder says.
TEST(Walker, EndsBeforeTheRecordThatIsHurt) {
  std::mt19937_64 random(12);
  io::SimulatedFileSystem files;
  const RecordRun log = make_log(random);
  for (int round = 0; round < 60; ++round) {
    const std::size_t victim = random() % log.begins.size();
    const std::size_t begin = log.begins[victim];
    const std::size_t end =
        victim + 1 < log.begins.size() ? log.begins[victim + 1] : log.bytes.size();
    Bytes bytes = log.bytes;
    const std::size_t at = begin + (round % 2 == 0 ? random() % 24 : random() % (end - begin));
    bytes[at] ^= std::byte{1} << (random() % 8);
    WalkRequest request;
    request.expected_sequence = k_first;
    const Walk found = walk(files, bytes, request);
    EXPECT_EQ(found.end, begin) << at;
    EXPECT_EQ(found.count, victim);
    EXPECT_EQ(found.crc, base::crc32c(ByteSpan(bytes).first(begin)));
    const DecodedRecord record = decode_record(ByteSpan(bytes).subspan(begin));
    ASSERT_NE(record.status, RecordStatus::record);
    if (found.stop.kind == WalkStop::Kind::bad_record) {
      EXPECT_EQ(found.stop.record.status, record.status);
      EXPECT_STREQ(found.stop.record.fault.word, record.fault.word);
    } else {
      EXPECT_EQ(found.stop.kind, WalkStop::Kind::not_a_unit);
      EXPECT_LT(at, begin + k_magic_bytes);
    }
  }
}

}  // namespace
}  // namespace varve::tay
