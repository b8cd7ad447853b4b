// SPDX-License-Identifier: MIT OR Apache-2.0
// Files that Varve itself does not write: headers with a table of one's own, and journals with any
// bytes for records.
#pragma once

#include <algorithm>
#include <vector>

#include "kladde/write/journal_writer.hpp"
#include "tests/kladde/helpers.hpp"

namespace varve::kladde::test {

// A header page with this table content.
inline base::Bytes slot_page(const Header& header, base::ByteSpan table) {
  base::Bytes out(k_page_bytes);
  encode_slot(std::span<std::byte, k_page_bytes>(out.data(), k_page_bytes), header, table);
  return out;
}

// A table or data page.
inline base::Bytes framed_page(std::uint8_t kind, std::uint64_t epoch, base::ByteSpan content) {
  base::Bytes out(k_page_bytes);
  std::ranges::copy(content, out.begin() + k_content_offset);
  seal_page(std::span<std::byte, k_page_bytes>(out.data(), k_page_bytes), kind, epoch,
            content.size());
  return out;
}

// Writes a journal behind a flushed store, transaction by transaction.
class Journaled {
 public:
  explicit Journaled(io::FileSystem& files, const char* path = "/store")
      : file_(must(files.open_file(path, io::OpenMode::read_write))) {
    const Slots slots = must(read_slots(*file_));
    const Header& header = slots.slot[slots.governing.value()].header;
    writer_.begin(header.epoch + 1, header.journal_pointer);
    next_ = std::max<PageNumber>(
        static_cast<PageNumber>(must(file_->identity()).size_bytes / k_page_bytes),
        header.journal_pointer + 1);
  }
  void append(base::ByteSpan records) {
    std::vector<PageNumber> fresh;
    while (fresh.size() < writer_.pages_needed(records.size())) {
      fresh.push_back(next_++);
    }
    append(records, fresh);
  }
  void append(base::ByteSpan records, const std::vector<PageNumber>& fresh) {
    std::vector<Extent> extents;
    must(writer_.append(*file_, records, fresh, extents));
  }

 private:
  std::unique_ptr<io::File> file_;
  JournalWriter writer_;
  PageNumber next_ = 0;
};

inline base::Bytes write_record(Id id, std::size_t bytes) {
  Record record;
  record.kind = RecordKind::write;
  record.id = id;
  record.length = static_cast<std::uint32_t>(bytes);
  base::Bytes out;
  append_record(out, record, base::Bytes(bytes, std::byte{'j'}));
  return out;
}

}  // namespace varve::kladde::test
