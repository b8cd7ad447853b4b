// SPDX-License-Identifier: MIT OR Apache-2.0
#pragma description Segment of an arena journal (seg_N.bin)
#pragma endian little

import std.mem;

struct Frame {
    // fields of frame
    u32 crc32 [[comment("CRC-32 of the payload after decompression")]];
    u32 raw_len [[comment("bytes of the payload after decompression")]];
    u32 comp_len [[comment("bytes stored; less than raw_len: LZ4")]];
    u32 seq [[comment("advisory counter, not checksummed")]];
    // end of frame
    bool is_end = raw_len == 0 && comp_len == 0;
    if (!is_end)
        u8 data[comp_len] [[comment("the LZ4 block if comp_len is less than raw_len, or the payload itself")]];
};

// What a frame with is_end holds if it is a marker.
struct Marker {
    // fields of marker
    u32 crc32 [[comment("0")]];
    u32 raw_len [[comment("0")]];
    u32 comp_len [[comment("0")]];
    u32 seq [[comment("the bytes LDNE")]];
    // end of marker
};

struct Segment {
    Frame frames[while(std::mem::size() - $ >= 16 && std::mem::read_unsigned($ + 4, 8) != 0)];
    if (std::mem::size() - $ >= 16)
        Marker end;
};

Segment segment @ 0x00;
