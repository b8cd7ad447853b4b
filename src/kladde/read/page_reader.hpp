// SPDX-License-Identifier: MIT OR Apache-2.0
// Reads pages through one reused buffer, ahead of the caller where pages follow each other.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>

#include "base/bytes.hpp"
#include "kladde/codec/layout.hpp"
#include "kladde/read/page_ahead.hpp"
#include "varve/file_system.hpp"

namespace varve::kladde {

class PageReader {
 public:
  // `page_count`: pages at or past it are not read (the horizon). `file` is not owned. With more
  // than one thread, long runs of pages are read ahead.
  PageReader(const io::File& file, std::uint64_t page_count, unsigned threads = 1);

  std::uint64_t page_count() const { return page_count_; }
  const io::File& file() const { return *file_; }
  // The bytes of a page below page_count(), good until the next call. Zeros complete the last one
  // if it is partial. If the file is shorter still, ErrorCode::locked, reason "changed".
  Result<base::ByteSpan> page(std::uint64_t number);
  // The CRC-32C of the page that page() gave last, up to its trailer's checksum, if it was made
  // while the page was read ahead.
  std::optional<std::uint32_t> whole_crc() const { return whole_crc_; }
  // Whether whole_crc() is of use.
  void want_whole_crcs(bool wanted) {
    if (ahead_) {
      ahead_->hash(wanted);
    }
  }
  // Bytes read from the file so far.
  std::uint64_t bytes_read() const { return bytes_read_; }

 private:
  Result<void> read(std::uint64_t number);

  const io::File* file_;
  std::uint64_t page_count_;
  unsigned threads_;
  PageWindow own_;
  const PageWindow* window_ = &own_;  // the one that is looked into
  std::unique_ptr<PageAhead> ahead_;
  std::optional<std::uint32_t> whole_crc_;
  std::uint64_t wanted_ = 1;   // pages to be read at once
  unsigned full_windows_ = 0;  // one behind the other
  std::uint64_t bytes_read_ = 0;
};

// The first page at or behind `page` that may hold anything but zeros; the end of the file if none.
Result<std::uint64_t> next_data_page(const io::File& file, std::uint64_t page);

// The error of a file that changed while it was read.
std::unexpected<Error> changed_while_read(const io::File& file, std::uint64_t offset);

}  // namespace varve::kladde
