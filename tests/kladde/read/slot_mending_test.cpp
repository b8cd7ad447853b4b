// SPDX-License-Identifier: MIT OR Apache-2.0
// A header that one hurt byte explains, and headers that it does not.
#include "kladde/read/slot_mending.hpp"

#include "tests/kladde/foreign.hpp"

namespace varve::kladde::test {
namespace {

Header of_epoch(std::uint64_t epoch) {
  Header header;
  header.epoch = epoch;
  return header;
}

// Misdirected by the disk, and hurt: with its byte put back it is still none of this slot.
TEST(SlotMending, AHeaderOfTheOtherSlotIsNotMended) {
  base::Bytes page = slot_page(of_epoch(4), hex("00"));
  page[k_root_allocation_offset] ^= std::byte{1};
  EXPECT_TRUE(mend_slot(0, page));
  EXPECT_FALSE(mend_slot(1, page));
}

// The checksum does not cover the content's size, and a content may hold any bytes: here those of a
// shorter page's checksum. One wrong guess would be a table that was never written.
TEST(SlotMending, AHeaderThatTwoBytesExplainIsNotMended) {
  base::Bytes content = hex("00 01 04");
  const std::size_t shorter = content.size();
  const base::Bytes lead = slot_page(of_epoch(4), content);
  content.insert(content.end(), lead.begin() + k_slot_content_offset + shorter,
                 lead.begin() + k_slot_content_offset + shorter + k_page_crc_bytes);
  base::Bytes page = slot_page(of_epoch(4), content);
  for (const std::size_t size : {shorter, content.size(), std::size_t{200}}) {
    page[k_slot_content_size_offset] = static_cast<std::byte>(size);
    EXPECT_EQ(decode_slot(0, page).valid(), size != 200);
  }
  EXPECT_FALSE(mend_slot(0, page));
  page[k_slot_content_offset + content.size()] ^= std::byte{1};
  const auto mended = mend_slot(0, page);
  ASSERT_TRUE(mended) << "one explanation is left";
  EXPECT_EQ(mended->slot.content_bytes, shorter);
}

}  // namespace
}  // namespace varve::kladde::test
