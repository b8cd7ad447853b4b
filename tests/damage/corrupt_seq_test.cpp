// SPDX-License-Identifier: MIT OR Apache-2.0
// A frame's seq has no checksum, and a jump between segments counts as lost records.
#include <gtest/gtest.h>

#include "tests/repair/fill_stores.hpp"

namespace varve::test {
namespace {

TEST(LogWithACorruptSeq, IsContinuedFromItsIntactSeqs) {
  FillStore log("log");
  log.append(2);
  const std::string segment = log.segment(0);
  // The seq is the last field before the payload.
  constexpr std::size_t k_seq_bytes = 4;
  const auto seq_offset = [&](std::string_view text) {
    return log.content(segment).find(text) - k_seq_bytes;
  };
  done(log.disk.rot(segment, seq_offset("100001-text"), base::Bytes{std::byte{8}}));
  log.append(1);
  EXPECT_EQ(log.content(segment).at(seq_offset("100004-text")), 3);
}

}  // namespace
}  // namespace varve::test
