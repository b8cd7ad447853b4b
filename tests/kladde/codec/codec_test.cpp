// SPDX-License-Identifier: MIT OR Apache-2.0
// The edges of what a page, a header slot and a record may say.
#include "kladde/codec/codec.hpp"

#include <array>

#include "base/cursor.hpp"
#include "kladde/codec/record.hpp"
#include "kladde/write/journal_writer.hpp"
#include "tests/kladde/helpers.hpp"

namespace varve::kladde::test {
namespace {

using Page = std::array<std::byte, k_page_bytes>;

TEST(PageCodec, ContentEndsBeforeTheChecksumThatFits) {
  Page page{};
  seal_page(page, k_kind_table, 1, k_max_page_content);
  ASSERT_TRUE(decode_page(page).has_value());
  base::store_le(page.data() + k_content_size_offset,
                 static_cast<std::uint16_t>(k_max_page_content + 1));
  const auto longer = decode_page(page);
  ASSERT_FALSE(longer.has_value());
  EXPECT_EQ(longer.error().offset, k_content_size_offset);
}

TEST(PageCodec, NothingOfAnOlderPageStaysBehindTheChecksum) {
  Page page;
  page.fill(std::byte{0xEE});
  seal_page(page, k_kind_table, 1, 10);
  const std::size_t end = k_content_offset + 10 + k_page_crc_bytes;
  EXPECT_TRUE(std::all_of(page.begin() + static_cast<std::ptrdiff_t>(end), page.end(),
                          [](std::byte b) { return b == std::byte{0}; }));
}

TEST(SlotCodec, ContentEndsBeforeTheChecksumThatFits) {
  Page page{};
  encode_slot(page, Header{}, base::Bytes(k_max_header_content));
  ASSERT_EQ(to_text(decode_slot(0, page).status), std::string("valid"));
  base::store_le(page.data() + k_slot_content_size_offset,
                 static_cast<std::uint16_t>(k_max_header_content + 1));
  EXPECT_EQ(decode_slot(0, page).status, SlotStatus::content_size);
}

TEST(SlotCodec, APageOfAnotherKindIsNoHeaderAlthoughItsChecksumHolds) {
  Page page{};
  const base::Bytes content(1);
  encode_slot(page, Header{}, content);
  page[k_slot_kind_offset] = std::byte{2};
  const std::uint32_t crc =
      base::crc32c(content, base::crc32c({page.data(), k_slot_content_size_offset}));
  base::store_le(page.data() + k_slot_content_offset + content.size(), crc);
  EXPECT_EQ(to_text(decode_slot(0, page).status), std::string("wrong page kind"));
}

TEST(SlotCodec, AnyPageSizeMayBeClaimed) {
  for (const unsigned log2 : {0U, 11U, 13U, 16U, 17U, 255U}) {
    Page page{};
    encode_slot(page, Header{}, base::Bytes(1));
    page[k_log2_page_size_offset] = static_cast<std::byte>(log2);
    EXPECT_EQ(decode_slot(0, page).status, SlotStatus::checksum) << log2;
  }
}

// Whatever byte a transaction ends with: no record is made of less than its fields and payload.
TEST(RecordCodec, ARecordThatIsCutIsRefused) {
  for (std::uint8_t tag = k_record_free; tag <= k_record_move; ++tag) {
    Record record;
    record.kind = static_cast<RecordKind>(tag);
    record.id = 1;
    record.source = 2;
    record.length = record.has_payload() ? 3 : 7;
    base::Bytes bytes;
    append_record(bytes, record, record.has_payload() ? base::as_bytes("abc") : base::ByteSpan());
    ASSERT_TRUE(RecordDecoder(bytes).next().has_value()) << to_text(record.kind);
    for (std::size_t cut = 1; cut < bytes.size(); ++cut) {
      const auto read = RecordDecoder(base::ByteSpan(bytes).first(cut)).next();
      EXPECT_FALSE(read.has_value()) << to_text(record.kind) << " of " << cut << " bytes";
    }
  }
}

TEST(RecordCodec, ReservedTagsAreRefused) {
  for (const unsigned tag : {0U, 7U, 255U}) {
    base::Bytes bytes(8, std::byte{1});
    bytes[0] = static_cast<std::byte>(tag);
    EXPECT_FALSE(RecordDecoder(bytes).next().has_value()) << tag;
  }
}

TEST(RecordCodec, NumbersAboveTheirRangeAreRefusedNotCut) {
  base::Bytes bytes;
  base::ByteWriter writer(bytes);
  writer.u8(k_record_resize);
  writer.varint((std::uint64_t{1} << 32) + 1);  // cut to 32 bits it would be the id 1
  writer.varint(9);
  EXPECT_FALSE(RecordDecoder(bytes).next().has_value());
}

TEST(RecordCodec, NothingIsCopiedFromTheAllocationZero) {
  Record record;
  record.kind = RecordKind::copy;
  record.id = 1;
  record.source = 1;
  record.length = 4;
  EXPECT_TRUE(within_bounds(record));
  record.source = 0;
  EXPECT_FALSE(within_bounds(record));
}

TEST(JournalPages, ATransactionThatFillsItsPagesNeedsNoFurtherOne) {
  JournalWriter journal;
  journal.begin(1, k_first_free_page);
  const std::size_t fills = k_stream_bytes - k_transaction_crc_bytes - 2;  // its length: 2 bytes
  EXPECT_EQ(journal.pages_needed(fills + 1), journal.pages_needed(fills) + 1);
  EXPECT_EQ(journal.pages_needed(fills), journal.pages_needed(fills - 1));
  EXPECT_EQ(journal.pages_needed(fills + k_stream_bytes), journal.pages_needed(fills) + 1);
}

}  // namespace
}  // namespace varve::kladde::test
