// SPDX-License-Identifier: MIT OR Apache-2.0
#include "tay/codec/objects.hpp"

#include <gtest/gtest.h>

#include <string>

#include "base/checksum.hpp"
#include "base/endian.hpp"

namespace varve::tay {
namespace {

// STORE, a header and a footer with a flag set and a checksum that holds.
TEST(Objects, FlagsThatNobodyKnowsAreRefusedAlthoughTheChecksumHolds) {
  Id id{};
  id[0] = decltype(id)::value_type(7);
  Bytes store;
  encode_store(id, store);
  Bytes header;
  encode_header({1, 1, id}, header);
  for (Bytes* bytes : {&store, &header}) {
    (*bytes)[k_flags_at] = std::byte{1};
    const std::size_t crc_at = bytes->size() - 4;
    const std::uint32_t crc = base::crc32c(ByteSpan(*bytes).first(crc_at));
    for (std::size_t i = 0; i < 4; ++i) {
      (*bytes)[crc_at + i] = static_cast<std::byte>(crc >> (24 - 8 * i));
    }
  }
  Id read{};
  const auto store_fault = decode_store(store, read);
  ASSERT_TRUE(store_fault);
  EXPECT_STREQ(store_fault->fault.word, "unsupported_flags");
  EXPECT_EQ(store_fault->type, ObjectFault::Class::unsupported);
  SegmentHeader segment;
  const auto header_fault = decode_header(header, segment);
  ASSERT_TRUE(header_fault);
  EXPECT_STREQ(header_fault->fault.word, "unsupported_flags");
}

constexpr Id k_object_owner = {std::byte{7}};

std::string header_word(const SegmentHeader& header) {
  Bytes bytes;
  encode_header(header, bytes);
  SegmentHeader read;
  const auto fault = decode_header(bytes, read);
  return fault ? fault->fault.word : "";
}

TEST(Objects, NeitherSegmentsNorRecordsAreCountedFromZero) {
  EXPECT_EQ(header_word({1, 1, k_object_owner}), "");
  EXPECT_EQ(header_word({0, 1, k_object_owner}), "invalid_segment_id");
  EXPECT_EQ(header_word({1, 0, k_object_owner}), "invalid_first_sequence");
}

TEST(Objects, AFileAboveAGigabyteIsNoSegment) {
  const SegmentHeader header{1, 1, k_object_owner};
  EXPECT_FALSE(check_header_place(header, 1, k_object_owner, k_max_sealed_bytes));
  const auto fault = check_header_place(header, 1, k_object_owner, k_max_sealed_bytes + 1);
  ASSERT_TRUE(fault);
  EXPECT_STREQ(fault->fault.word, "segment_size_exceeds_format");
}

TEST(Objects, AFooterCannotCountBeyondTheLastSequence) {
  const SegmentHeader header{1, k_u64_max, k_object_owner};
  EXPECT_FALSE(check_footer_header({1, k_u64_max, k_u64_max, 1, k_object_owner, 0}, header));
  // Two records from the last sequence on: the second would be number 0.
  const auto fault = check_footer_header({1, k_u64_max, 0, 2, k_object_owner, 0}, header);
  ASSERT_TRUE(fault);
  EXPECT_STREQ(fault->fault.word, "count_sequence_relation");
}

TEST(Objects, AFooterEndsWithTheRecordThatWasMetLast) {
  const SegmentFooter footer{1, 1, 3, 3, k_object_owner, 5};
  EXPECT_FALSE(check_footer_records(footer, 3, 3, 5));
  const auto fault = check_footer_records(footer, 3, 4, 5);
  ASSERT_TRUE(fault);
  EXPECT_STREQ(fault->fault.word, "mismatch_last_sequence");
}

// A finding's number holds half an id: the half in which the two differ.
TEST(Objects, IdsThatBeginAlikeAreToldApart) {
  Id ours{std::byte{7}};
  Id other = ours;
  ours.back() = std::byte{1};
  other.back() = std::byte{2};
  const auto fault = check_header_place({1, 1, other}, 1, ours, k_header_bytes);
  ASSERT_TRUE(fault);
  EXPECT_EQ(to_text(fault->fault.expected), "0x0000000000000001");
  EXPECT_EQ(to_text(fault->fault.actual), "0x0000000000000002");
}

}  // namespace
}  // namespace varve::tay
