// SPDX-License-Identifier: MIT OR Apache-2.0
// The marks of a batch, and how a run of seqs decodes them.
#include "arena/codec/batch_mark.hpp"

#include <gtest/gtest.h>

#include "arena/read/header_walk.hpp"

namespace varve::arena {
namespace {

TEST(ArenaBatchMark, HasTheValueOfTheSpecification) {
  EXPECT_EQ(seq_of(0, 99), 0xB47C4063U);
  EXPECT_EQ(seq_of(0x01000102, 255), 0xB47D42FFU);
  EXPECT_EQ(seq_of(7, 0), 7U);
}

TEST(ArenaBatchMark, IsDecodedFromAnyFrameOnAndAtAnyCount) {
  constexpr std::uint32_t k_frames = 600;
  for (const std::uint32_t first : {0U, 0xFFFF00U, 0x80000000U, 0xB47C4000U, 0xFFFFFF00U}) {
    for (const std::uint32_t from : {0U, 1U, 254U, 255U, 510U}) {
      SeqRun run;
      LargestSeq largest;
      std::uint32_t largest_plain = 0;
      for (std::uint32_t index = from; index < k_frames; ++index) {
        const std::uint32_t following = following_in_batch(index, k_frames);
        run.add(seq_of(first + index, following));
        largest.add(seq_of(first + index, following));
        largest_plain = std::max(largest_plain, following == 0 ? first + index : 0);
      }
      EXPECT_EQ(run.first, first + from);
      EXPECT_EQ(run.second, first + from + 1);
      EXPECT_EQ(run.settled, first + k_frames);
      EXPECT_EQ(largest.value(), largest_plain);
    }
  }
}

TEST(ArenaBatchMark, IsNeverMadeByAFlippedBit) {
  for (std::uint32_t count = 0; count < 5000; ++count) {
    for (unsigned bit = 0; bit < 32; ++bit) {
      ASSERT_FALSE(is_mark_of(count ^ 1U << bit, count));
    }
  }
}

}  // namespace
}  // namespace varve::arena
