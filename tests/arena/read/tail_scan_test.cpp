// SPDX-License-Identifier: MIT OR Apache-2.0
// The search behind a bad frame: right on every offset, and linear on hostile tails.
#include "arena/read/tail_scan.hpp"

#include <gtest/gtest.h>

#include <chrono>

#include "base/crc32_shift.hpp"
#include "tests/arena/arena_support.hpp"
#include "tests/sim/simulated.hpp"
#include "tests/support.hpp"

namespace varve::arena::test {
namespace {

// The definition: section 3.2 at each offset.
std::optional<Proof> by_definition(const SegmentImage& image, std::uint64_t from, bool markers) {
  const auto last = image.last_nonzero(from);
  if (!last || !*last) {
    return std::nullopt;
  }
  base::Buffer data;
  base::Buffer room;
  for (std::uint64_t p = from; p <= **last; ++p) {
    const auto check = check_at(image, p, data, room);
    if (check && (check->kind == UnitKind::frame || (markers && check->kind == UnitKind::marker))) {
      return Proof{check->kind, p, check->header};
    }
  }
  return std::nullopt;
}

class Random {
 public:
  explicit Random(std::uint64_t seed) : state_(seed * 2 + 1) {}
  std::uint32_t next(std::uint32_t below) {
    state_ = state_ * 6364136223846793005ULL + 1442695040888963407ULL;
    return static_cast<std::uint32_t>((state_ >> 33) % below);
  }

 private:
  std::uint64_t state_;
};

TEST(TailScan, AgreesWithTheDefinition) {
  for (std::uint64_t seed = 0; seed < 400; ++seed) {
    Random random(seed);
    std::string image;
    while (image.size() < 600) {
      switch (random.next(6)) {
        case 0:
          image += frame(std::string(1 + random.next(60), 'q') + journal_text(), random.next(9));
          break;
        case 1:
          image += raw_frame(std::string(1 + random.next(90), '\0') + "x" + zeros(random.next(9)),
                             random.next(9));
          break;
        case 2:
          image += zeros(random.next(40));
          break;
        case 3:
          image += marker();
          break;
        case 4:  // small integers: candidates at many offsets
          for (std::uint32_t i = random.next(40); i > 0; --i) {
            image += static_cast<char>(random.next(4));
            image += zeros(3);
          }
          break;
        default:
          for (std::uint32_t i = random.next(30); i > 0; --i) {
            image += static_cast<char>(random.next(256));
          }
      }
    }
    for (int i = 0; i < 6; ++i) {  // hurt some of it
      image = flipped(image, random.next(static_cast<std::uint32_t>(image.size())),
                      static_cast<unsigned char>(1U << random.next(8)));
    }
    const MemorySegment segment(image, image.size() + random.next(2) * 5000);
    TailScanner scanner(segment.image());
    for (std::uint64_t from = random.next(40);;) {
      const bool markers = random.next(2) == 0;
      const auto expected = by_definition(segment.image(), from, markers);
      const auto found = scanner.next(from, markers);
      ASSERT_TRUE(found.has_value());
      ASSERT_EQ(found->has_value(), expected.has_value()) << seed << " from " << from;
      if (!expected) {
        break;
      }
      EXPECT_EQ((*found)->offset, expected->offset);
      EXPECT_EQ((*found)->kind, expected->kind);
      EXPECT_EQ((*found)->header, expected->header);
      from = expected->offset + 1 + random.next(50);
    }
  }
}

TEST(TailScan, FindsAMarkerThatBeginsInAHole) {
  constexpr std::uint64_t k_far = std::uint64_t{1} << 40;
  io::SimulatedFileSystem files({nullptr, false});
  auto file = files.open_file("/seg_0.bin", io::OpenMode::create_exclusive).value();
  ASSERT_TRUE(file->write_at(base::as_bytes(marker().substr(k_seq_offset)), k_far));
  const SegmentImage image(std::move(file), 0, k_far + 4, 2 * k_far);
  const auto found = TailScanner(image).next(0, true);
  ASSERT_TRUE(found && *found);
  EXPECT_EQ((*found)->offset, k_far - k_seq_offset);
}

TEST(TailScan, FindsAFrameAndAMarkerAcrossTheWindowEdges) {
  for (const std::size_t distance :
       {std::size_t{1} << 20, (std::size_t{1} << 20) - 7, (std::size_t{3} << 20) + 5}) {
    std::string image(distance, 'x');
    image += raw_frame(std::string(100, 'y') + zeros(50), 4);
    const MemorySegment segment(image);
    TailScanner scanner(segment.image());
    const auto found = scanner.next(1, true);
    ASSERT_TRUE(found.has_value() && found->has_value());
    EXPECT_EQ((*found)->offset, distance);
    EXPECT_EQ((*found)->kind, UnitKind::frame);
  }
  const MemorySegment segment(std::string(1000, 'x') + zeros(std::size_t{5} << 20) + marker());
  TailScanner scanner(segment.image());
  const auto found = scanner.next(1, true);
  ASSERT_TRUE(found.has_value() && found->has_value());
  EXPECT_EQ((*found)->kind, UnitKind::marker);
  EXPECT_EQ((*found)->offset, 1000 + (std::size_t{5} << 20));
}

// What was looked at and is behind the next look is given up, checksums along with it.
TEST(TailScan, GoesOnFarBehindWhereItWas) {
  const std::string far = raw_frame(std::string(100, 'y'), 8);
  const std::string image =
      raw_frame("near", 7) + std::string(std::size_t{3} << 20, 'x') + far + marker();
  const MemorySegment segment(image);
  TailScanner scanner(segment.image());
  EXPECT_EQ((*scanner.next(0, true))->header.seq, 7U);
  const auto found = scanner.next(std::size_t{5} << 19, true);
  ASSERT_TRUE(found.has_value() && found->has_value());
  EXPECT_EQ((*found)->offset, image.size() - k_header_bytes - far.size());
  EXPECT_EQ((*found)->header.seq, 8U);
}

// A frame may be found far ahead and be of no use to the walk, which goes on where it was.
TEST(TailScan, ComesBackFromFarAhead) {
  const std::string image =
      patched(zeros(std::size_t{70} << 20), 0, "xxxxx") + frame("far", 3) + marker();
  const MemorySegment segment(image, 2 * k_step_bytes);
  TailScanner scanner(segment.image());
  for (const std::uint64_t from : {1, 2, 3}) {
    const auto found = scanner.next(from, true);
    ASSERT_TRUE(found.has_value() && found->has_value());
    EXPECT_EQ((*found)->offset, std::uint64_t{70} << 20);
  }
}

// More than is held in memory at once. When the window moves, checksums have been taken of its
// beginning alone, or up to a frame that lies in it by half.
TEST(TailScan, FindsAFrameBehindMoreThanItsWindow) {
  constexpr std::size_t k_mebibyte = std::size_t{1} << 20;
  std::string payload;
  for (std::uint64_t i = 0; payload.size() < 2 * k_mebibyte; ++i) {
    payload += std::to_string(i * i);
  }
  const std::string wanted = raw_frame(payload, 4);
  const std::string claim = raw_frame(std::string(3 * k_mebibyte / 2, 'x'), 0).substr(0, 16);
  struct Row {
    std::size_t at;
    std::size_t claim;  // where a header asks for a checksum of the bytes behind it
  };
  for (const Row& row : {Row{66, 1}, Row{63, 62}}) {
    std::string image = patched(zeros(row.at * k_mebibyte), row.claim * k_mebibyte, claim);
    image = patched(std::move(image), row.at * k_mebibyte, wanted);
    const MemorySegment segment(image, 2 * k_step_bytes);
    TailScanner scanner(segment.image());
    const auto found = scanner.next(0, true);
    ASSERT_TRUE(found.has_value() && found->has_value());
    EXPECT_EQ((*found)->offset, row.at * k_mebibyte);
    EXPECT_EQ((*found)->header.seq, 4U);
  }
}

// Stores of older engines are cut behind the last byte that is not zero.
TEST(TailScan, AFrameOfWhichTheLastZerosWereCutOffIsAProof) {
  std::string last = frame(journal_text() + zeros(20), 2);
  const std::size_t whole = last.size();
  last.resize(last.find_last_not_of('\0') + 1);
  ASSERT_LT(last.size(), whole);
  EXPECT_EQ(opened(frame("first", 0) + flipped(frame("hurt", 1), k_header_bytes, 1) + last),
            "refused: corrupt-committed at 21, reason crc, proof: frame at 41");
}

TEST(TailScan, ABlockThatEndsInAMatchIsNone) {
  const std::string match = hex("10 61 01 00");  // one literal, then four bytes at distance 1
  std::uint64_t steps = 0;
  EXPECT_FALSE(lz4_block_plausible(base::as_bytes(match), 5, steps));
  EXPECT_TRUE(lz4_block_plausible(base::as_bytes(match + hex("50 62 62 62 62 62")), 10, steps));
}

double seconds_for(const std::string& image, bool& found) {
  const MemorySegment segment(image, image.size() + (std::size_t{64} << 20));
  TailScanner scanner(segment.image());
  const auto begin = std::chrono::steady_clock::now();
  const auto proof = scanner.next(1, true);
  found = !proof || proof->has_value();
  return std::chrono::duration<double>(std::chrono::steady_clock::now() - begin).count();
}

// 64 MiB of equal words: every offset is a possible uncompressed frame of megabytes. Checking each
// one's CRC directly would read 10^14 bytes and never come back.
TEST(TailScan, EqualWordsAreLinear) {
  std::string image;
  image.reserve(std::size_t{64} << 20);
  for (std::uint64_t i = 0; i < varve::test::scaled(std::uint64_t{16} << 20); ++i) {
    image += std::string_view("\x00\x00\x01\x01", 4);
  }
  for (const std::size_t bytes : {image.size() / 4, image.size()}) {
    bool found = true;
    const double seconds = seconds_for(image.substr(0, bytes), found);
    EXPECT_FALSE(found);
    RecordProperty("seconds_for_" + std::to_string(bytes >> 20) + "_MiB", std::to_string(seconds));
  }
}

// Compressed data look like many headers, whose blocks would reach far into the zeros where the
// rest of the append never came. That is no reason to give up: it is the usual torn append.
TEST(TailScan, ATornAppendOfCompressedDataIsCheap) {
  Random random(5);
  std::string numbers;
  for (int list = 0; list < 500; ++list) {
    for (std::uint32_t number = random.next(40); number < 4096; number += 1 + random.next(80)) {
      numbers += std::to_string(number) + ",";
    }
  }
  const std::string torn = frame(numbers, 1);
  ASSERT_GT(torn.size(), 100'000U);
  for (const std::size_t there : {torn.size() / 4, torn.size() / 2, torn.size() - 100}) {
    EXPECT_EQ(opened(frame("first", 0) + torn.substr(0, there)),
              "1 frame(s), log end 21 (torn tail, reason lz4), next seq 1");
  }
}

// Only the budget ends that. What stands where the bad frame claims to end is looked at all the
// same.
TEST(TailScan, ExpensiveBlocksHitTheBudget) {
  const std::string blocks = "x" + expensive_blocks(std::size_t{7} << 20);
  EXPECT_TRUE(opened(blocks).starts_with("refused: scan-limit"));
  const std::string hurt = flipped(raw_frame(blocks, 0), 0, 1);
  EXPECT_EQ(opened(hurt + frame("behind it", 1)),
            "refused: corrupt-committed at 0, reason crc, proof: frame at " +
                std::to_string(hurt.size()));
}

TEST(Crc32Shift, AgreesWithDirectComputation) {
  base::Crc32Shift shift;
  const std::string text = journal_text();
  for (int round = 0; round < 3; ++round) {  // later rounds use the tables
    for (std::size_t a = 0; a <= text.size(); a += 7) {
      for (std::size_t b = a; b <= text.size(); b += 13) {
        const std::string_view all(text);
        EXPECT_EQ(shift.between(base::crc32(base::as_bytes(all.substr(0, a))),
                                base::crc32(base::as_bytes(all.substr(0, b))), b - a),
                  base::crc32(base::as_bytes(all.substr(a, b - a))));
      }
    }
  }
  EXPECT_EQ(shift.append_zeros(base::crc32(base::as_bytes(text)), 100'000),
            base::crc32(base::as_bytes(text + zeros(100'000))));
}

}  // namespace
}  // namespace varve::arena::test
