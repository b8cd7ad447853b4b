// SPDX-License-Identifier: MIT OR Apache-2.0
#include "base/checksum.hpp"

#include <gtest/gtest.h>

#include <algorithm>

#include "base/sha256_each.hpp"
#include "base/text_coding.hpp"
#include "tests/base/random_bytes.hpp"

namespace varve::base {
namespace {

TEST(Sha256Each, AgreesWithSingleHashesAtEveryLength) {
  std::mt19937_64 random(1);
  std::vector<Bytes> messages;
  for (std::size_t size = 0; size < 300; ++size) {
    messages.push_back(random_bytes(random, size));
  }
  messages.push_back(random_bytes(random, 100'000));
  std::ranges::shuffle(messages, random);
  const std::vector<ByteSpan> all(messages.begin(), messages.end());
  for (const std::size_t count : {std::size_t{0}, std::size_t{1}, std::size_t{2}, all.size()}) {
    const std::vector<Sha256> digests = sha256_each(std::span(all).first(count));
    ASSERT_EQ(digests.size(), count);
    for (std::size_t i = 0; i < count; ++i) {
      EXPECT_EQ(digests[i], all[i].empty() ? Sha256() : sha256(all[i])) << all[i].size();
    }
  }
}

TEST(Crc, CheckValues) {
  EXPECT_EQ(crc32(as_bytes("123456789")), 0xCBF43926U);
  EXPECT_EQ(crc32c(as_bytes("123456789")), 0xE3069283U);
  EXPECT_EQ(crc32c({}), 0U);
}

TEST(Crc, CombinesToTheCrcOfTheWhole) {
  const std::string text(1000, 'v');
  for (std::size_t cut = 0; cut <= text.size(); ++cut) {
    const auto a = as_bytes(std::string_view(text).substr(0, cut));
    const auto b = as_bytes(std::string_view(text).substr(cut));
    EXPECT_EQ(crc32c_combine(crc32c(a), crc32c(b), b.size()), crc32c(as_bytes(text)));
    EXPECT_EQ(Crc32cShift(b.size()).combine(crc32c(a), crc32c(b)), crc32c(as_bytes(text)));
    EXPECT_EQ(crc32c(b, crc32c(a)), crc32c(as_bytes(text)));
    EXPECT_EQ(crc32(b, crc32(a)), crc32(as_bytes(text)));
  }
}

TEST(Xxh3, KnownValues) {
  EXPECT_EQ(xxh3_64(as_bytes("abc")), 0x78af5f94892f3950U);
  const Hash128 hash = xxh3_128(as_bytes("abc"));
  EXPECT_EQ(hash.high, 0x06b05ab6733a6185U);
  EXPECT_EQ(hash.low, 0x78af5f94892f3950U);
}

TEST(Sha256, KnownValue) {
  EXPECT_EQ(to_hex(sha256(as_bytes("abc"))),
            "ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad");
}

}  // namespace
}  // namespace varve::base
