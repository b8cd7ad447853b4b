// SPDX-License-Identifier: MIT OR Apache-2.0
#pragma description Event segment (Jetstream archive, version 1)
#pragma endian little

import std.mem;

struct Header {
    // fields of header
    u8 magic[4] [[comment("\"jss0\"")]];
    u64 checksum [[comment("xxh3-64 of header[12..256) and the footer; 0: active")]];
    u16 version [[comment("1")]];
    u32 block_count [[comment("number of blocks, including empty ones")]];
    u32 event_count [[comment("number of rows in all blocks")]];
    u32 unique_did_count [[comment("number of distinct non-empty DIDs")]];
    u64 min_seq [[comment("lowest seq, or lower after a compaction")]];
    u64 max_seq [[comment("highest seq, or higher after a compaction")]];
    s64 min_witnessed_at [[comment("earliest witnessed_at, or earlier after a compaction")]];
    s64 max_witnessed_at [[comment("latest witnessed_at, or later after a compaction")]];
    u64 footer_offset [[comment("offset of the footer")]];
    u64 did_bloom_offset [[comment("offset of the segment bloom filter")]];
    u64 block_did_bloom_offset [[comment("offset of the block bloom filters")]];
    u64 collection_index_offset [[comment("offset of the collection index")]];
    u64 block_index_offset [[comment("equal to footer_offset")]];
    u8 reserved[158] [[comment("written as zero, covered by the checksum")]];
    // end of header
};

struct BlockFrame {
    // fields of length_prefix
    u64 block_len [[comment("frame size in bytes")]];
    // end of length_prefix
    u8 frame[block_len] [[comment("zstd: the columns of the block")]];
};

struct BlockIndexEntry {
    // fields of block_index_entry
    u64 offset [[comment("offset of the frame's length prefix")]];
    u32 compressed_size [[comment("frame size in bytes")]];
    u32 uncompressed_size [[comment("body size in bytes")]];
    u32 event_count [[comment("number of rows in the block")]];
    u64 min_seq [[comment("lowest seq, or lower after a compaction")]];
    u64 max_seq [[comment("highest seq, or higher after a compaction")]];
    s64 min_witnessed_at [[comment("earliest witnessed_at, or earlier after a compaction")]];
    s64 max_witnessed_at [[comment("latest witnessed_at, or later after a compaction")]];
    // end of block_index_entry
};

struct Bloom {
    // fields of bloom
    u8 version [[comment("1")]];
    u32 k [[comment("bits per key, 3 to 17")]];
    u64 num_blocks [[comment("number of 64-byte bit blocks")]];
    u64 count [[comment("insertions")]];
    // end of bloom
    u8 bits[num_blocks * 64];
    u32 crc [[comment("CRC-32C over everything before it")]];
};

struct BloomRegion {
    // fields of bloom_region
    u32 block_count [[comment("same as in the header")]];
    u32 bloom_size_bytes [[comment("bytes per bloom filter")]];
    // end of bloom_region
    Bloom blooms[block_count];
};

struct CollectionIndex {
    // fields of collection_index
    u32 collection_count [[comment("number of names in the table")]];
    u32 block_count [[comment("same as in the header")]];
    u32 bitmask_len [[comment("bytes per block mask")]];
    u32 uncompressed_size [[comment("body size in bytes")]];
    // end of collection_index
    u8 frame[std::mem::size() - $] [[comment("zstd: names, counts and a mask for each block")]];
};

Header header @ 0x00;
bool is_sealed = header.checksum != 0;
u64 frames_end = is_sealed ? header.footer_offset : std::mem::size();

struct Frames {
    BlockFrame blocks[while($ < frames_end)];
};
Frames frames @ 256;

if (is_sealed) {
    BlockIndexEntry block_index[header.block_count] @ header.block_index_offset;
    if (header.block_did_bloom_offset > header.did_bloom_offset)
        Bloom did_bloom @ header.did_bloom_offset;
    BloomRegion block_did_blooms @ header.block_did_bloom_offset;
    CollectionIndex collection_index @ header.collection_index_offset;
}
