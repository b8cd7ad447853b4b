// SPDX-License-Identifier: MIT OR Apache-2.0
// The bytes of a side index (docs/spec/jss-index.md):
//
//   header | page | page | ... | last page, unpadded | directory, one entry per page
//
// A value is the top bits of a key's salted hash, followed by a block's number. The values ascend
// through the file. A page's first value is in the directory, and the page holds the differences.
// The first pages have only that one value each, and carry the annex: checksums of parts of the
// segment, with which a reader can verify those parts without reading the rest, and then the
// accounts' statuses (status_list.hpp).
//
// The annex is no file of its own, because that would outlive a compaction by release 0.7, and keep
// the hashes of purged records.
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "jss/codec/frame_prefix.hpp"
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

// A page of the annex begins with the difference of zero that ends its values.
inline constexpr std::size_t k_annex_bytes_per_page = k_index_page_bytes - 1;
// The annex's first byte. It also says that the index lists references.
inline constexpr std::byte k_annex_version{1};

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

// What the annex says about one block.
struct BlockChecksums {
  std::uint32_t bloom_crc = 0;
  FramePrefixes prefixes = {};
  bool deletes_account = false;  // only its payloads can show that
};

// `blocks` has an element for each of `entries`, the segment's block index.
base::Bytes encode_annex(const std::vector<IndexEntry>& entries,
                         const std::vector<BlockChecksums>& blocks);
std::size_t annex_bytes(const std::vector<IndexEntry>& entries);
// Where the list of statuses begins in the annex. It follows from the segment's header alone.
std::size_t status_list_offset(std::uint32_t block_count);
// `annex` has at least annex_bytes(). Nullopt if it was made for another block index, or is
// invalid.
std::optional<std::vector<BlockChecksums>> decode_annex(const std::vector<IndexEntry>& entries,
                                                        base::ByteSpan annex);

// The hash of the content checksums with which the frames of a trusted segment end. Two histories
// can have the same header and footer, since no checksum there covers a row.
Result<std::uint64_t> hash_frame_ends(const OpenSegment& segment);

// The name of a segment's index; nullopt if `segment` is not a valid segment name.
std::optional<std::string> index_name(std::string_view segment);

}  // namespace varve::jss
