// SPDX-License-Identifier: MIT OR Apache-2.0
#pragma description Kladde transactional store
#pragma endian little

import std.mem;

struct Header {
    // fields of header
    u8 magic[11] [[comment("8B \"KLADDE\" 0D 0A 1A 0A")]];
    u8 log2_page_size [[comment("always 12")]];
    u16 format_version [[comment("informational")]];
    u16 min_reader_version [[comment("currently 0")]];
    u32 root_allocation [[comment("0: none")]];
    u32 schema_table [[comment("0: none")]];
    u32 consolidator_state [[comment("0: none")]];
    u8 root_fingerprint[16] [[comment("of the root's type; zeros: none")]];
    u32 journal_pointer [[comment("the journal's first page")]];
    // end of header
};

struct PageFrame {
    // fields of page_frame
    u8 kind [[comment("1 address table, 2 data")]];
    u64 epoch [[comment("of the flush that wrote the page")]];
    u16 content_size [[comment("bytes of the content")]];
    // end of page_frame
    u8 content[content_size];
    u32 crc [[comment("CRC-32C of the bytes before content_size and of the content")]];
};

struct Slot {
    Header header;
    if (header.magic[0] == 0x8B)
        PageFrame frame;
};

struct JournalTrailer {
    // fields of journal_trailer
    u32 next [[comment("the journal's next page")]];
    u32 crc [[comment("the chain value after `next`")]];
    // end of journal_trailer
};

struct JournalPage {
    u8 stream[4088];
    JournalTrailer trailer;
};

struct FramedPage {
    PageFrame frame;
};

Slot slot_0 @ 0;
if (std::mem::size() >= 8192)
    Slot slot_1 @ 4096;

// The first page of each journal that a slot names, if it lies in the file.
if (slot_0.header.magic[0] == 0x8B && u64(slot_0.header.journal_pointer) * 4096 + 4096 <= std::mem::size())
    JournalPage journal_0 @ u64(slot_0.header.journal_pointer) * 4096;
if (std::mem::size() >= 8192) {
    if (slot_1.header.magic[0] == 0x8B && u64(slot_1.header.journal_pointer) * 4096 + 4096 <= std::mem::size())
        JournalPage journal_1 @ u64(slot_1.header.journal_pointer) * 4096;
}
