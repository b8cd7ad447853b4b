// SPDX-License-Identifier: MIT OR Apache-2.0
// Prefixes of frames whose zstd blocks have any size. tests/jss/index/references_test.py has scans.
#include "jss/codec/frame_prefix.hpp"

#include <utility>

#include "base/checksum.hpp"
#include "tests/jss/frames.hpp"

namespace varve::jss::test {
namespace {

class JssFramePrefix : public ::testing::Test {
 protected:
  JssFramePrefix() {
    std::vector<Row> rows(3000);
    for (std::size_t n = 0; n < rows.size(); ++n) {
      rows[n].seq = n + 1;
      rows[n].kind = 1;
      rows[n].collection = "app.bsky.feed.like";
      rows[n].did = "did:plc:" + std::string(40, 'a') + std::to_string(n);
      rows[n].rkey = std::string(40, 'k') + std::to_string(n);
      rows[n].rev = "r" + std::to_string(n);
      rows[n].payload = std::string(100, 'p');
    }
    const std::string stored = block_of(rows).substr(k_length_prefix_bytes);
    const base::ByteSpan bytes = base::as_bytes(stored);
    compressed_.assign(bytes.begin(), bytes.end());
    EXPECT_FALSE(decoder_.decode(compressed_, k_max_body_bytes, whole_));
  }

  // The same body in raw zstd blocks of this size.
  base::Bytes in_raw_blocks(std::uint32_t block_bytes) const {
    base::Bytes frame;
    base::ByteWriter writer(frame);
    writer.u32le(k_zstd_magic);
    writer.u16le(0x5000);
    for (base::ByteSpan rest = whole_.body.span(); !rest.empty();) {
      const auto size = std::min(block_bytes, static_cast<std::uint32_t>(rest.size()));
      writer.u16le(static_cast<std::uint16_t>(size << 3 | (size == rest.size() ? 1U : 0U)));
      writer.u8(static_cast<std::uint8_t>(size >> 13));
      writer.bytes(rest.first(size));
      rest = rest.subspan(size);
    }
    return frame;
  }
  bool decode(base::Bytes frame, std::size_t bytes, LastColumn last) {
    return decode_prefix(std::span(frame).first(bytes), last, k_max_body_bytes, decoder_, part_);
  }

  FrameDecoder decoder_;
  base::Bytes compressed_;
  Block whole_;
  Block part_;
};

TEST_F(JssFramePrefix, HasItsColumnsAndLeavesTheOthersEmpty) {
  for (const base::Bytes& frame : {compressed_, in_raw_blocks(65'536), in_raw_blocks(100'000)}) {
    const FramePrefixes prefixes = find_prefixes(frame, whole_.columns, {});
    for (const LastColumn last : {LastColumn::collection, LastColumn::did, LastColumn::rev}) {
      const FramePrefix prefix = prefixes[std::to_underlying(last)];
      EXPECT_EQ(prefix.crc, base::crc32c(base::ByteSpan(frame).first(prefix.bytes)));
      ASSERT_TRUE(decode(frame, prefix.bytes, last));
      const BlockColumns& all = whole_.columns;
      const BlockColumns& some = part_.columns;
      ASSERT_EQ(some.rows, all.rows);
      for (const std::size_t row : {std::size_t{0}, std::size_t{all.rows} - 1}) {
        EXPECT_EQ(some.seq[row], all.seq[row]);
        EXPECT_EQ(some.collection.at(row), all.collection.at(row));
        EXPECT_EQ(some.did.at(row), last >= LastColumn::did ? all.did.at(row) : "");
        EXPECT_EQ(some.rkey.at(row), last == LastColumn::rev ? all.rkey.at(row) : "");
        EXPECT_EQ(some.rev.at(row), last == LastColumn::rev ? all.rev.at(row) : "");
        EXPECT_EQ(some.payload.at(row), "");
      }
    }
  }
}

TEST_F(JssFramePrefix, OneThatIsTooShortOrEndsInsideAZstdBlockIsRefused) {
  const FramePrefixes prefixes = find_prefixes(compressed_, whole_.columns, {});
  ASSERT_LT(prefixes[0].bytes, prefixes[2].bytes);
  EXPECT_FALSE(decode(compressed_, prefixes[0].bytes, LastColumn::rev));
  for (const std::uint32_t bytes : {0U, 5U, 12U, prefixes[0].bytes - 1, prefixes[0].bytes + 1}) {
    EXPECT_FALSE(decode(compressed_, bytes, LastColumn::collection)) << bytes;
  }
}

TEST_F(JssFramePrefix, AFrameOfTinyZstdBlocksHasNone) {
  for (const FramePrefix prefix : find_prefixes(in_raw_blocks(10), whole_.columns, {})) {
    EXPECT_EQ(prefix.bytes, 0U);
  }
}

}  // namespace
}  // namespace varve::jss::test
