// SPDX-License-Identifier: MIT OR Apache-2.0
// The field table of the format: every unit and its parts, declared once. `explain` prints from it,
// and so do the tables of the documentation.
#pragma once

#include "jss/codec/layout.hpp"
#include "model/field_table.hpp"

namespace varve::jss {

using model::FieldSpec;
using model::FieldType;

// Section 2.
inline constexpr FieldSpec k_header_fields[] = {
    {"magic", 0, 4, FieldType::magic, "\"jss0\""},
    {"checksum", 4, 8, FieldType::hex64, "xxh3-64 of header[12..256) and the footer; 0: active"},
    {"version", 12, 2, FieldType::u16, "1"},
    {"block_count", 14, 4, FieldType::u32, "number of blocks, including empty ones"},
    {"event_count", 18, 4, FieldType::u32, "number of rows in all blocks"},
    {"unique_did_count", 22, 4, FieldType::u32, "number of distinct non-empty DIDs"},
    {"min_seq", 26, 8, FieldType::u64, "lowest seq, or lower after a compaction"},
    {"max_seq", 34, 8, FieldType::u64, "highest seq, or higher after a compaction"},
    {"min_witnessed_at", 42, 8, FieldType::time,
     "earliest witnessed_at, or earlier after a compaction"},
    {"max_witnessed_at", 50, 8, FieldType::time,
     "latest witnessed_at, or later after a compaction"},
    {"footer_offset", 58, 8, FieldType::u64, "offset of the footer"},
    {"did_bloom_offset", 66, 8, FieldType::u64, "offset of the segment bloom filter"},
    {"block_did_bloom_offset", 74, 8, FieldType::u64, "offset of the block bloom filters"},
    {"collection_index_offset", 82, 8, FieldType::u64, "offset of the collection index"},
    {"block_index_offset", 90, 8, FieldType::u64, "equal to footer_offset"},
    {"reserved", 98, 158, FieldType::zeros, "written as zero, covered by the checksum"},
};

// Section 6.
inline constexpr FieldSpec k_index_entry_fields[] = {
    {"offset", 0, 8, FieldType::u64, "offset of the frame's length prefix"},
    {"compressed_size", 8, 4, FieldType::u32, "frame size in bytes"},
    {"uncompressed_size", 12, 4, FieldType::u32, "body size in bytes"},
    {"event_count", 16, 4, FieldType::u32, "number of rows in the block"},
    {"min_seq", 20, 8, FieldType::u64, "lowest seq, or lower after a compaction"},
    {"max_seq", 28, 8, FieldType::u64, "highest seq, or higher after a compaction"},
    {"min_witnessed_at", 36, 8, FieldType::time,
     "earliest witnessed_at, or earlier after a compaction"},
    {"max_witnessed_at", 44, 8, FieldType::time,
     "latest witnessed_at, or later after a compaction"},
};

// Section 9.1: the parts before the bits.
inline constexpr FieldSpec k_bloom_fields[] = {
    {"version", 0, 1, FieldType::u8, "1"},
    {"k", 1, 4, FieldType::u32, "bits per key, 3 to 17"},
    {"num_blocks", 5, 8, FieldType::u64, "number of 64-byte bit blocks"},
    {"count", 13, 8, FieldType::u64, "insertions"},
};

// Section 7.
inline constexpr FieldSpec k_bloom_region_fields[] = {
    {"block_count", 0, 4, FieldType::u32, "same as in the header"},
    {"bloom_size_bytes", 4, 4, FieldType::u32, "bytes per bloom filter"},
};

// Section 8.
inline constexpr FieldSpec k_collection_index_fields[] = {
    {"collection_count", 0, 4, FieldType::u32, "number of names in the table"},
    {"block_count", 4, 4, FieldType::u32, "same as in the header"},
    {"bitmask_len", 8, 4, FieldType::u32, "bytes per block mask"},
    {"uncompressed_size", 12, 4, FieldType::u32, "body size in bytes"},
};

// Section 3.
inline constexpr FieldSpec k_length_prefix_fields[] = {
    {"block_len", 0, 8, FieldType::u64, "frame size in bytes"},
};

}  // namespace varve::jss
