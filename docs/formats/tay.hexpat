// SPDX-License-Identifier: MIT OR Apache-2.0
#pragma description File of a Tay job store
#pragma endian big

import std.mem;

struct Store {
    // fields of store
    u8 magic[4] [[comment("\"TAYI\"")]];
    u8 version [[comment("1")]];
    u8 flags [[comment("0")]];
    u16 reserved [[comment("0")]];
    u8 store_id[16] [[comment("random, not all zero")]];
    u32 crc [[comment("CRC-32C over [0,24)")]];
    // end of store
};

struct SegmentHeader {
    // fields of segment_header
    u8 magic[4] [[comment("\"TAYS\"")]];
    u8 version [[comment("1")]];
    u8 flags [[comment("0")]];
    u16 reserved [[comment("0")]];
    u64 segment_id [[comment("equals the file name")]];
    u64 first_sequence [[comment("sequence of the first record, even if it is not yet written")]];
    u8 store_id[16] [[comment("equals STORE")]];
    u32 crc [[comment("CRC-32C over [0,40)")]];
    // end of segment_header
};

struct RecordTrailer {
    // fields of record_trailer
    u32 record_crc [[comment("CRC-32C over the first 20 bytes and the payload")]];
    // end of record_trailer
};

struct Record {
    // fields of record
    u8 magic[4] [[comment("\"TAY\" and a zero byte")]];
    u8 version [[comment("1")]];
    u8 type [[comment("event type")]];
    u8 flags [[comment("0")]];
    u8 schema [[comment("payload schema")]];
    u64 sequence [[comment("the previous record's sequence plus 1")]];
    u32 payload_length [[comment("payload size in bytes")]];
    u32 header_crc [[comment("CRC-32C over [0,20)")]];
    // end of record
    u8 payload[payload_length];
    RecordTrailer trailer;
};

struct SegmentFooter {
    // fields of segment_footer
    u8 magic[4] [[comment("\"TAYF\"")]];
    u8 version [[comment("1")]];
    u8 flags [[comment("0")]];
    u16 reserved [[comment("0")]];
    u64 segment_id [[comment("as in the header")]];
    u64 first_sequence [[comment("as in the header")]];
    u64 last_sequence [[comment("first + count - 1")]];
    u64 record_count [[comment("1 to 38347918")]];
    u8 store_id[16] [[comment("as in the header")]];
    u32 segment_crc [[comment("CRC-32C over the header and all records")]];
    u32 crc [[comment("CRC-32C over the footer's [0,60)")]];
    // end of segment_footer
};

struct Segment {
    SegmentHeader header;
    Record records[while($ < std::mem::size() && std::mem::read_unsigned($, 4, std::mem::Endian::Big) == 0x54415900)];
    if ($ < std::mem::size())
        SegmentFooter footer;
};

struct Current {
    // fields of current
    u8 magic[4] [[comment("\"TAYC\"")]];
    u8 version [[comment("1")]];
    u8 reserved[3] [[comment("zero")]];
    u8 store_id[16] [[comment("equals STORE")]];
    u8 epoch_id[16] [[comment("names the epoch's directory")]];
    u8 manifest_sha256[32] [[comment("SHA-256 of the MANIFEST file")]];
    u32 crc [[comment("CRC-32C over [0,72)")]];
    // end of current
};

// STORE-V2 and ADOPTION.
struct Marker {
    // fields of marker
    u8 magic[4] [[comment("\"TAY2\" or \"TAYA\"")]];
    u8 version [[comment("1")]];
    u8 reserved[3] [[comment("zero")]];
    u8 id[16] [[comment("STORE_ID; in ADOPTION the nonce of the old directory")]];
    u32 crc [[comment("CRC-32C over [0,24)")]];
    // end of marker
};

struct Manifest {
    // fields of manifest
    u8 magic[4] [[comment("\"TAYM\"")]];
    u8 version [[comment("1")]];
    u8 reserved[3] [[comment("zero")]];
    u32 length [[comment("size of the following map in bytes")]];
    // end of manifest
    u8 map[length];
    u32 crc [[comment("CRC-32C over everything before it")]];
};

u32 kind = std::mem::read_unsigned(0, 4, std::mem::Endian::Big);
if (kind == 0x54415949)
    Store store @ 0x00;
else if (kind == 0x54415953)
    Segment segment @ 0x00;
else if (kind == 0x54415943)
    Current current @ 0x00;
else if (kind == 0x5441594D)
    Manifest manifest @ 0x00;
else
    Marker marker @ 0x00;
