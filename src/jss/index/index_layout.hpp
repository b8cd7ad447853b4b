// SPDX-License-Identifier: MIT OR Apache-2.0
// The bytes of a side index (docs/spec/jss-index.md):
//
//   header | page | page | ... | last page, unpadded | directory, one entry per page
//
// A value is the top bits of a key's salted hash, followed by a block's number. The values ascend
// through the file. A page's first value is in the directory, and the page holds the differences.
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "jss/index/index_keys.hpp"
#include "jss/read/archive.hpp"

namespace varve::jss {

inline constexpr std::string_view k_index_folder = "varve-index";
inline constexpr std::string_view k_index_suffix = ".idx";

inline constexpr std::string_view k_index_magic = "jssx";
inline constexpr std::uint16_t k_index_version = 1;
inline constexpr std::size_t k_index_header_bytes = 52;
// A lookup of many keys reads and decodes one page for each, in every segment.
inline constexpr std::size_t k_index_page_bytes = 1024;
inline constexpr std::size_t k_index_directory_entry_bytes = 12;
// More than 400 million values, and a directory of 48 MiB.
inline constexpr std::uint32_t k_max_index_pages = std::uint32_t{1} << 22;

// The reasons why an index cannot be used, which are also the codes of findings.
inline constexpr const char* k_index_missing = "index-missing";
inline constexpr const char* k_index_stale = "index-stale";
inline constexpr const char* k_index_damaged = "index-damaged";

// How a key and a block become a value. It follows from the segment's header.
struct IndexCoding {
  std::uint64_t salt = 0;  // so that two keys do not collide in every segment
  unsigned hash_bits = 1;
  unsigned block_bits = 0;

  static IndexCoding of(const Header& segment);
  std::uint64_t value(IndexKey key, std::uint32_t block) const {
    return ((key.hash ^ salt) * 0x9E3779B97F4A7C15 >> (64 - hash_bits)) << block_bits | block;
  }
  // The last value of an index that lists profiles. It is above that of any key.
  std::uint64_t profiles_mark() const { return std::uint64_t{1} << hash_bits << block_bits; }
  std::uint32_t last_block() const { return (std::uint32_t{1} << block_bits) - 1; }
  friend bool operator==(const IndexCoding&, const IndexCoding&) = default;
};

struct IndexHeader {
  std::uint64_t segment_hash = 0;  // of the segment's 256 header bytes
  std::uint64_t segment_bytes = 0;
  std::uint64_t frames_hash = 0;
  std::int64_t segment_modified_ns = 0;
  std::uint32_t page_count = 0;

  // Checks nothing: the bytes are valid if encode() gives them back.
  static IndexHeader load(const std::byte* raw);
  std::array<std::byte, k_index_header_bytes> encode(base::ByteSpan directory) const;
};

struct IndexPage {
  std::uint64_t first_value = 0;
  std::uint32_t crc = 0;
};

// The hash of the content checksums with which the frames of a trusted segment end. Two histories
// can have the same header and footer, since no checksum there covers a row.
Result<std::uint64_t> hash_frame_ends(const OpenSegment& segment);

// The name of a segment's index; nullopt if `segment` is not a valid segment name.
std::optional<std::string> index_name(std::string_view segment);

}  // namespace varve::jss
