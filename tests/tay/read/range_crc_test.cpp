// SPDX-License-Identifier: MIT OR Apache-2.0
#include "tay/read/range_crc.hpp"

#include <random>

#include "base/checksum.hpp"
#include "tests/sim/simulated.hpp"
#include "tests/tay/fixtures.hpp"

namespace varve::tay {
namespace {

using base::Bytes;
using base::ByteSpan;

// In any order, also far apart and back again.
TEST(RangeCrc, IsThatOfTheRangesBytes) {
  std::mt19937_64 random(3);
  Bytes bytes((std::size_t{66} << 20) + 123);
  for (std::size_t i = 0; i < bytes.size(); i += 97) {
    bytes[i] = static_cast<std::byte>(random());
  }
  io::SimulatedFileSystem files;
  ASSERT_TRUE(files.put("/f", bytes));
  const auto file = files.open_file("/f", io::OpenMode::read);
  ASSERT_TRUE(file);
  RangeCrc ranges;
  ranges.open(**file);
  const auto check = [&](std::size_t begin, std::size_t length) {
    const auto crc = ranges.extend(7, begin, begin + length);
    ASSERT_TRUE(crc);
    EXPECT_EQ(*crc, base::crc32c(ByteSpan(bytes).subspan(begin, length), 7))
        << begin << '+' << length;
  };
  for (int i = 0; i < 200; ++i) {
    check(1000 + random() % 100'000, random() % 50'000);
  }
  for (const std::size_t length : {0U, 1U, 4096U, 4097U, 8192U}) {
    check(4096, length);
    check(bytes.size() - length, length);
  }
}

}  // namespace
}  // namespace varve::tay
