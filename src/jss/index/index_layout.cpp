// SPDX-License-Identifier: MIT OR Apache-2.0
#include "jss/index/index_layout.hpp"

#include <algorithm>
#include <bit>
#include <utility>

#include "base/assert.hpp"
#include "base/checksum.hpp"
#include "jss/codec/encode.hpp"
#include "jss/codec/names.hpp"

namespace varve::jss {

namespace {

constexpr std::size_t k_annex_head_bytes = 9;
constexpr std::size_t k_annex_block_bytes = 29;

std::uint64_t hash_block_index(const std::vector<IndexEntry>& entries) {
  base::Bytes raw;
  for (const IndexEntry& entry : entries) {
    append_index_entry(raw, entry);
  }
  return base::xxh3_64(raw);
}

}  // namespace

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

base::Bytes encode_annex(const std::vector<IndexEntry>& entries,
                         const std::vector<BlockChecksums>& blocks) {
  VARVE_ASSERT(blocks.size() == entries.size());
  base::Bytes annex{k_annex_version};
  base::ByteWriter writer(annex);
  writer.u64le(hash_block_index(entries));
  for (std::size_t block = 0; block < entries.size(); ++block) {
    if (entries[block].event_count == 0) {
      continue;
    }
    writer.u32le(blocks[block].bloom_crc);
    for (const FramePrefix& prefix : blocks[block].prefixes) {
      writer.u32le(prefix.bytes);
      writer.u32le(prefix.crc);
    }
    writer.u8(blocks[block].deletes_account ? 1 : 0);
  }
  return annex;
}

std::size_t annex_bytes(const std::vector<IndexEntry>& entries) {
  const auto empty = std::ranges::count(entries, 0U, &IndexEntry::event_count);
  return k_annex_head_bytes +
         (entries.size() - static_cast<std::size_t>(empty)) * k_annex_block_bytes;
}

std::size_t status_list_offset(std::uint32_t block_count) {
  return k_annex_head_bytes + block_count * k_annex_block_bytes;
}

std::optional<std::vector<BlockChecksums>> decode_annex(const std::vector<IndexEntry>& entries,
                                                        base::ByteSpan annex) {
  VARVE_ASSERT(annex.size() >= annex_bytes(entries));
  if (annex[0] != k_annex_version || base::u64le(&annex[1]) != hash_block_index(entries)) {
    return std::nullopt;
  }
  std::size_t at = k_annex_head_bytes;
  const auto next = [&] { return base::u32le(&annex[std::exchange(at, at + 4)]); };
  std::vector<BlockChecksums> blocks(entries.size());
  for (std::size_t block = 0; block < entries.size(); ++block) {
    if (entries[block].event_count == 0) {
      continue;
    }
    blocks[block].bloom_crc = next();
    for (FramePrefix& prefix : blocks[block].prefixes) {
      prefix.bytes = next();
      prefix.crc = next();
      if (prefix.bytes >= entries[block].compressed_size) {
        return std::nullopt;
      }
    }
    blocks[block].deletes_account = annex[at++] != std::byte{0};
  }
  return blocks;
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
