// SPDX-License-Identifier: MIT OR Apache-2.0
// Writes one journal segment: the stream over its page chain (section 8). Knows nothing of where
// pages come from.
#pragma once

#include <array>
#include <cstdint>
#include <memory>
#include <span>
#include <vector>

#include "base/bytes.hpp"
#include "kladde/codec/layout.hpp"
#include "kladde/read/walker.hpp"
#include "kladde/state/page_map.hpp"
#include "kladde/write/transaction_body.hpp"
#include "varve/file_system.hpp"

namespace varve::kladde {

class JournalWriter {
 public:
  // Begins segment `epoch`, whose first page is `first`. Nothing is written before an append.
  void begin(std::uint64_t epoch, PageNumber first);

  // For a caller that syncs each append: the disk then starts on a long one before it is complete.
  void write_back_early(bool wanted) { writes_back_early_ = wanted; }

  // How many pages an append of `record_bytes` continues on beyond those the segment has.
  std::size_t pages_needed(std::size_t record_bytes) const;
  // Appends one transaction: all its bytes are in the file when this returns. `fresh` are the pages
  // to continue on, exactly pages_needed() of them; each is written whole first. `extents` is set
  // to where the record bytes stand. After an error the segment must not be appended to any more.
  Result<void> append(io::File& file, base::ByteSpan records, std::span<const PageNumber> fresh,
                      std::vector<Extent>& extents, std::span<const BorrowedBytes> borrowed = {});

  std::uint64_t epoch() const { return epoch_; }
  std::uint64_t transactions() const { return transactions_; }
  // Whether the segment has a transaction, and its last one is not empty.
  bool ends_with_records() const { return ends_with_records_; }
  // The pages that hold the segment's bytes; empty while nothing was appended.
  std::span<const PageNumber> pages() const { return pages_; }
  PageNumber first_page() const { return first_; }
  std::uint32_t chain() const { return chain_; }
  // Bytes of the stream so far, trailers not counted.
  std::uint64_t stream_bytes() const { return stream_bytes_; }

  // Bytes written to the file by all segments so far.
  std::uint64_t bytes_written() const { return bytes_written_; }

  // The bytes of a page, if this segment wrote it and still has it in memory.
  const std::byte* find(PageNumber page) const { return by_page_.at(page); }
  // The pages that the last append dropped from memory.
  std::span<const PageSum> evicted() const { return evicted_; }

 private:
  std::byte* image(std::size_t index) const;  // of pages_[index]
  void evict();
  void put(base::ByteSpan bytes, bool feed);
  void enter(PageNumber page);
  void cross();
  Result<void> write_out(io::File& file, std::size_t first_image, std::size_t from);

  std::uint64_t epoch_ = 0;
  PageNumber first_ = 0;
  std::uint32_t chain_ = 0;
  std::size_t position_ = 0;
  std::uint64_t transactions_ = 0;
  bool ends_with_records_ = false;
  bool writes_back_early_ = false;
  std::uint64_t stream_bytes_ = 0;
  std::vector<PageNumber> pages_;
  // Images of the last pages of `pages_`: what readers and the fold want again soon.
  // They are written from where they are, several at a time, and the next segment reuses the slabs.
  std::vector<std::unique_ptr<std::byte[]>> slabs_;
  std::size_t first_image_ = 0;  // the index in pages_ of the first slab's first image
  PageMap<const std::byte*> by_page_;
  std::span<const PageNumber> fresh_;
  std::vector<Extent>* extents_ = nullptr;
  std::size_t record_position_ = 0;
  std::uint64_t bytes_written_ = 0;
  base::Bytes stream_;
  std::vector<PageSum> evicted_;
};

}  // namespace varve::kladde
