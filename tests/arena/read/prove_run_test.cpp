// SPDX-License-Identifier: MIT OR Apache-2.0
// The fast way over the last segment says what the definition says, for every kind of frame, on any
// number of threads, and whatever is wrong.
#include "arena/read/prove_run.hpp"

#include <gtest/gtest.h>

#include <format>
#include <random>

#include "arena/read/short_frames.hpp"
#include "base/compression.hpp"
#include "tests/arena/arena_support.hpp"
#include "tests/arena/view_support.hpp"
#include "tests/base/lz4_block.hpp"
#include "tests/support.hpp"

namespace varve::arena::test {
namespace {

std::string words(std::mt19937_64& random, std::size_t size) {
  std::string out;
  while (out.size() < size) {
    out += "{\"id\":" + std::to_string(random() % 1000) + (random() % 8 == 0 ? "}\n" : ",");
    out += std::string(random() % 3 == 0 ? random() % 40 : 0, static_cast<char>(random()));
  }
  out.resize(size);
  return out;
}

// What decode_short_block() takes for a payload is what the definition finds there.
TEST(ShortBlocks, NeverTakesWhatTheDefinitionRefuses) {
  std::mt19937_64 random(1);
  std::uint64_t taken = 0;
  std::uint64_t taken_changed = 0;
  const std::uint64_t rounds = varve::test::scaled(200'000);
  for (std::uint64_t i = 0; i < rounds; ++i) {
    const std::string payload = words(random, 14 + random() % 300);
    base::Bytes block;
    if (!base::lz4_encode(base::as_bytes(payload), block)) {
      continue;
    }
    const bool changed = i % 4 != 0;
    for (std::uint64_t k = changed ? 1 + random() % 3 : 0; k > 0; --k) {
      block[random() % block.size()] ^= static_cast<std::byte>(1 + random() % 255);
    }
    const std::size_t size = block.size();
    block.resize(size + k_copy_slack_bytes, std::byte{7});
    base::Bytes out(payload.size() + k_copy_slack_bytes);
    if (!decode_short_block({block.data(), size}, out.data(), payload.size())) {
      ASSERT_TRUE(changed) << "what the library makes is not unusual";
      continue;
    }
    ++taken;
    taken_changed += changed ? 1 : 0;
    out.resize(payload.size());
    const FrameHeader header{base::crc32(out), static_cast<std::uint32_t>(out.size()),
                             static_cast<std::uint32_t>(size), 0};
    base::Bytes room(payload.size());
    base::ByteSpan found;
    ASSERT_FALSE(check_data(header, {block.data(), size}, room.data(), found)) << i;
    ASSERT_EQ(base::as_text(found), base::as_text(out)) << i;
  }
  EXPECT_GT(taken, rounds / 4);
  EXPECT_GT(taken_changed, rounds / 200);
}

// A log of some MiB: short frames, and now and then a long one, of words or of noise.
struct Log {
  std::string bytes;
  std::vector<std::size_t> starts;

  Log(std::uint64_t seed, std::size_t size, std::uint64_t longest) {
    std::mt19937_64 random(seed);
    while (bytes.size() < size) {
      const bool is_long = random() % 200 == 0;
      std::string payload = words(random, 1 + random() % (is_long ? longest : 200));
      if (random() % 10 == 0) {
        std::ranges::generate(payload, [&] { return static_cast<char>(random()); });
      }
      add(payload);
    }
  }
  void add(std::string_view payload) {
    starts.push_back(bytes.size());
    bytes += frame(payload, static_cast<std::uint32_t>(starts.size() - 1));
  }
};

std::string whole(const Log& log) {
  return std::format("{} frame(s), log end {} (end marker), next seq {}", log.starts.size(),
                     log.bytes.size(), log.starts.size());
}

TEST(ProveRun, FindsTheEndOnAnyNumberOfThreads) {
  for (const std::uint64_t longest : {200, 3'000, 400'000}) {
    const Log log(longest, std::size_t{varve::test::small_run() ? 3U : 5U} << 20, longest);
    const MemorySegment segment(log.bytes + marker());
    for (const unsigned threads : {1U, 2U, 3U, 8U}) {
      EXPECT_EQ(opened(segment.image(), threads), whole(log)) << longest << " " << threads;
    }
    const ProvenRun run = prove_run(segment.image(), 2, std::uint64_t{1} << 30);
    EXPECT_GT(run.frames, log.starts.size() / 10) << "it does nothing";
  }
}

TEST(ProveRun, StopsInFrontOfABadFrameWhereverItIs) {
  const Log log(1, std::size_t{3} << 20, 5'000);
  std::mt19937_64 random(2);
  for (std::uint64_t i = 0; i < varve::test::scaled(64); ++i) {
    const std::size_t bad = random() % (log.starts.size() - 1);
    // In the data, since a changed seq is no fault.
    const std::size_t at = log.starts[bad] + k_header_bytes;
    const MemorySegment segment(flipped(log.bytes, at, 0x80) + marker());
    for (const unsigned threads : {1U, 2U}) {
      const ProvenRun run = prove_run(segment.image(), threads, std::uint64_t{1} << 30);
      EXPECT_LE(run.end, log.starts[bad]);
      EXPECT_TRUE(std::ranges::binary_search(log.starts, run.end));
      EXPECT_EQ(log.starts[run.frames], run.end);
      EXPECT_TRUE(
          opened(segment.image(), threads)
              .starts_with(std::format("refused: corrupt-committed at {},", log.starts[bad])))
          << opened(segment.image(), threads);
    }
  }
}

// A payload that is itself a piece of a log, where a thread looks for its first frame.
TEST(ProveRun, FramesWithinAPayloadAreNone) {
  Log log(3, (std::size_t{1} << 20) - 3'000, 200);
  const Log other(4, 300'000, 200);
  log.starts.push_back(log.bytes.size());
  log.bytes += raw_frame(other.bytes, static_cast<std::uint32_t>(log.starts.size() - 1));
  for (std::size_t i = 0; i < 60'000; ++i) {
    log.add("after it " + std::to_string(i));
  }
  const MemorySegment segment(log.bytes + marker());
  for (const unsigned threads : {1U, 2U, 4U}) {
    EXPECT_EQ(opened(segment.image(), threads), whole(log));
  }
}

// verify takes the same way, and counts what it passes.
TEST(ProveRun, VerifyCountsWhatWasProvenThisWay) {
  const auto verified = [](std::string_view bytes, unsigned threads) {
    io::SimulatedFileSystem files;
    put(files, "/a/format.json", k_manifest_2);
    put(files, "/a/seg_0.bin", bytes);
    std::uint64_t told = 0;
    VerifyRequest request;
    request.threads = threads;
    request.progress = [&](std::uint64_t done, std::uint64_t total) {
      EXPECT_LE(told, done);
      EXPECT_LE(done, total);
      told = done;
    };
    return verify(*open_view(files, "/a"), request);
  };
  const Log log(7, std::size_t{4} << 20, 3'000);
  const std::uint64_t count = log.starts.size();
  const std::uint64_t other_bytes = verified(marker(), 1).report.counts.bytes;
  const std::size_t bad = log.starts[count / 2];
  for (const unsigned threads : {1U, 2U}) {
    const VerifyReport sound = verified(log.bytes + marker(), threads).report;
    EXPECT_EQ(sound.verdict, Verdict::clean);
    EXPECT_EQ(sound.counts.records, count);
    EXPECT_EQ(sound.intact_records, count);
    EXPECT_EQ(sound.counts.units, count + 1);
    EXPECT_EQ(sound.counts.bytes, other_bytes + log.bytes.size());

    const Verified damaged = verified(flipped(log.bytes, bad + 17, 0x80) + marker(), threads);
    EXPECT_EQ(damaged.report.verdict, Verdict::damaged);
    EXPECT_TRUE(damaged.words(Severity::error).ends_with("@" + std::to_string(bad)));
    EXPECT_EQ(damaged.report.counts.records, count);
    EXPECT_EQ(damaged.report.intact_records, count - 1);
    EXPECT_EQ(damaged.report.counts.bytes, other_bytes + log.bytes.size());
  }
}

// The end of the segment is reached within a frame's slack, and no byte follows it.
TEST(ProveRun, AFullSegment) {
  Log log(6, std::size_t{2} << 20, 500);
  const MemorySegment segment(log.bytes, log.bytes.size());
  EXPECT_EQ(opened(segment.image(), 2),
            std::format("{} frame(s), log end {} (fewer than 16 bytes left), next seq {}",
                        log.starts.size(), log.bytes.size(), log.starts.size()));
}

}  // namespace
}  // namespace varve::arena::test
