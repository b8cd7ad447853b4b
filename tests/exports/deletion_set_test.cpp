// SPDX-License-Identifier: MIT OR Apache-2.0
#include <format>

#include "exports/dataset/deletion_set.hpp"

#include <gtest/gtest.h>

#include "model/deletion_keys.hpp"

namespace varve::exports {
namespace {

// Of three records, one is deleted, one is renewed after a reset, and one is not.
TEST(DeletionSet, StaysWithinItsMemoryAndEndsEachRowOnce) {
  constexpr std::size_t k_records = 6000;
  constexpr std::uint64_t k_max_bytes = 256 << 10;
  for (const std::size_t accounts : {1U, 3001U}) {
    const auto uri = [&](std::size_t record) {
      return std::format("at://did:plc:{}/a.b.c/{}", record % accounts, record);
    };
    std::vector<int> ended(k_records);
    int rounds = 0;
    for (std::optional<std::uint64_t> start = 0; start; ++rounds) {
      DeletionSet set(false, *start, k_max_bytes);
      for (std::size_t account = 0; account < accounts; ++account) {
        set.add(std::format("{}at://did:plc:{}", model::k_reset_key, account), 2);
      }
      for (std::size_t record = 0; record < k_records; record += 3) {
        set.add(uri(record), 3);
        set.add(std::string(model::k_renewed_key) + uri(record + 1), 3);
        ASSERT_LE(set.memory_bytes(), k_max_bytes);
      }
      for (std::size_t record = 0; record < k_records; ++record) {
        ended[record] += set.ends(uri(record), 1, false) ? 1 : 0;
      }
      start = set.rest();
    }
    EXPECT_GT(rounds, 1);
    for (std::size_t record = 0; record < k_records; ++record) {
      ASSERT_EQ(ended[record], record % 3 == 1 ? 0 : 1) << uri(record);
    }
  }
}

}  // namespace
}  // namespace varve::exports
