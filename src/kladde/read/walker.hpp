// SPDX-License-Identifier: MIT OR Apache-2.0
// Walks one journal segment along its epoch-salted CRC chain (sections 8.4 to 8.6). The only code
// that reads journal pages as a stream.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <vector>

#include "base/bytes.hpp"
#include "kladde/codec/layout.hpp"
#include "kladde/read/page_reader.hpp"
#include "kladde/read/page_set.hpp"
#include "varve/result.hpp"

namespace varve::kladde {

// A byte of the stream, in the file.
struct Place {
  PageNumber page = 0;
  std::uint32_t offset = 0;  // in the page
  std::uint64_t file_offset() const { return std::uint64_t{page} * k_page_bytes + offset; }
  // The byte's number if the stream areas of all pages of the file stood in a row: it runs on where
  // a segment goes on in the page that follows.
  std::uint64_t stream_offset() const { return std::uint64_t{page} * k_stream_bytes + offset; }
  static Place of_stream(std::uint64_t stream_offset) {
    return {static_cast<PageNumber>(stream_offset / k_stream_bytes),
            static_cast<std::uint32_t>(stream_offset % k_stream_bytes)};
  }
};

// A run of a transaction's record bytes whose pages follow each other in the file.
struct Extent {
  std::uint32_t position = 0;  // in the record bytes
  Place place;
};
// Adds what begins at `position` of the record bytes and at `place`, unless the last run reaches
// it.
void add_extent(std::vector<Extent>& extents, std::size_t position, Place place);

// Calls visit(skip, size, address) for the parts, a page each, of `length` bytes of the stream.
template <class F>
void for_stream_parts(std::uint64_t stream_offset, std::uint32_t length, F visit) {
  for (std::uint32_t done = 0; done < length;) {
    const Place place = Place::of_stream(stream_offset + done);
    const auto room = static_cast<std::uint32_t>(k_stream_bytes) - place.offset;
    const std::uint32_t size = length - done < room ? length - done : room;
    visit(done, size, place.file_offset());
    done += size;
  }
}

struct JournalTransaction {
  std::uint64_t index = 0;  // from 0 in the segment
  Place start;              // of the length prefix
  Place end;                // one past its crc
  std::uint32_t crc = 0;
  base::ByteSpan records;           // good until the walker moves on
  std::span<const Extent> extents;  // ascending; the first has position 0 (none if empty)
  Place place_of(std::uint32_t position) const;
};

enum class StopReason : std::uint8_t {
  none,                     // the walk goes on
  no_page,                  // the journal pointer names a page below 2
  pointer_past_end,         // an empty journal
  length,                   // a length prefix of more than five bytes or over 32 bits
  transaction_crc,          //
  trailer_crc,              //
  next_past_end,            // an ended journal
  next_below_two,           // a writer's bug
  next_repeated,            // a writer's bug
  transaction_over_memory,  // a transaction larger than the caller allows
};
const char* to_text(StopReason reason);

// The position and chain value between two transactions, from which a walk can start.
struct Checkpoint {
  Place place;
  std::uint32_t chain = 0;
};

// A byte of the file that is to be read as `value`.
struct ByteRepair {
  std::uint64_t offset = 0;
  std::byte value{0};
};

// The checksum mismatch that stopped a walk.
struct Mismatch {
  std::uint32_t difference = 0;  // stored XOR computed
  Place end;                     // one past the stored checksum
  // For a trailer: the bytes of a transaction's checksum that precede it, which it does not cover.
  std::uint32_t skipped = 0;
};

// The CRC-32C of the first `length` bytes of a journal page, as a walk verified them.
struct PageSum {
  PageNumber page = 0;
  std::uint32_t length = 0;
  std::uint32_t crc = 0;
};

class JournalWalker {
 public:
  // `epoch` is the segment's: one more than that of the header which names `first`. `reader` is not
  // owned. A transaction of more than `max_bytes` stops the walk.
  JournalWalker(PageReader& reader, std::uint64_t epoch, PageNumber first, std::uint64_t max_bytes);
  JournalWalker(PageReader& reader, const Checkpoint& start, std::uint64_t max_bytes);

  // Returns to the end of the last complete transaction and resumes with one more byte replaced.
  void resume_with(const ByteRepair& repair);
  // Appends to `sums` the pages that the walk verifies. A page may be listed again after
  // resume_with(); the later entry counts. `sums` is not owned.
  void record_sums(std::vector<PageSum>& sums) { sums_ = &sums; }

  // The next complete transaction whose checksum holds; nullopt at the stop. Errors are those of
  // reading.
  Result<std::optional<JournalTransaction>> next();

  StopReason stop_reason() const { return stop_; }
  // Where the transaction begins that did not come whole.
  Place stop_place() const { return end_; }
  // Whether a trailer whose chain value matches was crossed after the last whole transaction: the
  // bytes prove that this epoch went on.
  bool went_on() const { return trailers_since_end_ > 0; }
  std::uint64_t transactions() const { return transactions_; }
  // The pages of the journal: up to the last whole transaction, in chain order. The page that the
  // pointer names counts also while it holds no transaction, if it exists.
  std::span<const PageNumber> pages() const { return {pages_.data(), whole_pages_}; }
  // Every page that the walk reached, in chain order.
  std::span<const PageNumber> reached() const { return pages_; }
  // The chain value after the last whole transaction.
  std::uint32_t chain() const { return chain_at_end_; }
  Checkpoint checkpoint() const { return {end_, chain_at_end_}; }
  // Valid if the stop reason is transaction_crc or trailer_crc.
  const Mismatch& mismatch() const { return mismatch_; }
  std::uint64_t record_bytes() const { return record_bytes_; }

 private:
  Result<bool> enter(PageNumber page);
  Result<bool> cross();
  Result<bool> need_byte() {
    if (position_ < k_stream_bytes) {
      return true;
    }
    return cross();
  }
  Result<std::optional<std::uint32_t>> read_length();
  Result<bool> read_records(std::uint32_t length);
  Result<std::optional<std::uint32_t>> read_crc();
  void feed();
  bool stop(StopReason reason);
  void add_sum(std::uint32_t length);

  PageReader& reader_;
  std::uint64_t max_bytes_;
  StopReason stop_ = StopReason::none;
  base::ByteSpan page_;       // the current page's bytes
  std::size_t position_ = 0;  // the next byte
  std::size_t fed_ = 0;       // bytes before it are in the chain value
  std::uint32_t chain_ = 0;
  std::uint32_t chain_at_end_ = 0;
  std::uint64_t transactions_ = 0;
  std::uint64_t trailers_since_end_ = 0;
  std::uint64_t record_bytes_ = 0;
  Place end_;
  std::vector<PageNumber> pages_;
  std::size_t whole_pages_ = 0;
  PageSet seen_;
  base::Bytes scratch_;  // the record bytes of a transaction that straddles pages
  base::ByteSpan records_;
  std::vector<Extent> extents_;
  Mismatch mismatch_;
  std::vector<ByteRepair> repairs_;
  base::Bytes repaired_page_;
  std::vector<PageSum>* sums_ = nullptr;
};

// Whether the walk continues to a transaction without records. A document appends one only after a
// sync, so no crash can have torn what was written before it (write/store_sync.cpp).
Result<bool> reaches_sync_marker(JournalWalker walker);

// The chain value of a segment before its first byte.
std::uint32_t chain_start(std::uint64_t epoch);

}  // namespace varve::kladde
