// SPDX-License-Identifier: MIT OR Apache-2.0
#include "base/checksum.hpp"

#include <gtest/gtest.h>

#include <algorithm>

#include <cstdlib>
#include <numeric>
#include "base/sha256/sha256_each.hpp"
#include "base/text_coding.hpp"
#include "tests/base/random_bytes.hpp"

namespace varve::base {
namespace {

// sha256() is OpenSSL's. Each message has an allocation of its own, so ASan sees a read past it.
TEST(Sha256Each, EveryPathEqualsOpenSslAtEveryLengthInBatchesOfEverySize) {
  std::mt19937_64 random(1);
  std::vector<Bytes> messages(20);  // empty ones
  for (std::size_t size = 1; size <= 1000; ++size) {
    messages.push_back(random_bytes(random, size));
  }
  messages.push_back(random_bytes(random, 100'000));
  std::vector<ByteSpan> all(messages.begin(), messages.end());
  std::vector<std::size_t> batch_sizes(40);
  std::iota(batch_sizes.begin(), batch_sizes.end(), 1);
  batch_sizes.push_back(all.size());
  for (const Sha256Path& path : sha256_paths()) {
    EXPECT_TRUE(path.hash({}).empty());
    for (const std::size_t batch_size : batch_sizes) {
      std::ranges::shuffle(all, random);
      for (std::size_t first = 0; first < all.size(); first += batch_size) {
        const auto batch = std::span(all).subspan(first, std::min(batch_size, all.size() - first));
        const std::vector<Sha256> digests = path.hash(batch);
        ASSERT_EQ(digests.size(), batch.size());
        for (std::size_t i = 0; i < batch.size(); ++i) {
          ASSERT_EQ(digests[i], batch[i].empty() ? Sha256() : sha256(batch[i]))
              << path.name << ", " << batch[i].size() << " bytes in a batch of " << batch.size();
        }
      }
    }
  }
}

TEST(Sha256Each, TheEnvironmentForcesAnyPathThatTheProcessorHas) {
  for (const Sha256Path& path : sha256_paths()) {
    ::setenv("VARVE_SHA256", std::string(path.name).c_str(), 1);
    EXPECT_EQ(choose_sha256_path().name, path.name);
  }
  ::setenv("VARVE_SHA256", "another", 1);
  EXPECT_EQ(choose_sha256_path().name, sha256_paths().front().name);
  ::unsetenv("VARVE_SHA256");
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
