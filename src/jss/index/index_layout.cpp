// SPDX-License-Identifier: MIT OR Apache-2.0
#include "jss/index/index_layout.hpp"

#include <algorithm>
#include <bit>

#include "base/checksum.hpp"
#include "jss/codec/names.hpp"

namespace varve::jss {

IndexCoding IndexCoding::of(const Header& segment) {
  // A live segment has a value for every fourth row, so one probe in 4,000 is a false hit.
  constexpr unsigned k_spare_bits = 10;
  const std::uint32_t last_block = std::clamp(segment.block_count, 1U, k_max_blocks) - 1;
  return {segment.min_seq,
          static_cast<unsigned>(std::bit_width(segment.event_count)) + k_spare_bits,
          static_cast<unsigned>(std::bit_width(last_block))};
}

IndexHeader IndexHeader::load(const std::byte* raw) {
  return {base::u64le(raw + 12), base::u64le(raw + 20), base::u64le(raw + 28),
          base::i64le(raw + 36), base::u32le(raw + 8)};
}

std::array<std::byte, k_index_header_bytes> IndexHeader::encode(base::ByteSpan directory) const {
  std::array<std::byte, k_index_header_bytes> raw{};
  std::ranges::copy(base::as_bytes(k_index_magic), raw.begin());
  base::store_le(&raw[4], k_index_version);
  base::store_le(&raw[8], page_count);
  base::store_le(&raw[12], segment_hash);
  base::store_le(&raw[20], segment_bytes);
  base::store_le(&raw[28], frames_hash);
  base::store_le(&raw[36], static_cast<std::uint64_t>(segment_modified_ns));
  base::Xxh3Stream checksum;
  checksum.update(base::ByteSpan(raw).first(44));
  checksum.update(directory);
  base::store_le(&raw[44], checksum.digest());
  return raw;
}

Result<std::uint64_t> hash_frame_ends(const OpenSegment& segment) {
  base::Xxh3Stream hash;
  std::array<std::byte, 4> end{};
  for (const IndexEntry& entry : *segment.footer->index) {
    VARVE_TRY(segment.file->read(
        end, entry.offset + k_length_prefix_bytes + entry.compressed_size - end.size()));
    hash.update(end);
  }
  return hash.digest();
}

std::optional<std::string> index_name(std::string_view segment) {
  if (!segment_number(segment)) {
    return std::nullopt;
  }
  segment.remove_suffix(k_name_suffix.size());
  return std::string(segment).append(k_index_suffix);
}

}  // namespace varve::jss
