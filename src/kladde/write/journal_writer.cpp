// SPDX-License-Identifier: MIT OR Apache-2.0
#include "kladde/write/journal_writer.hpp"

#include <algorithm>
#include <cstring>

#include "base/assert.hpp"
#include "base/checksum.hpp"
#include "base/endian.hpp"
#include "io/write_back.hpp"
#include "kladde/codec/statement.hpp"

namespace varve::kladde {

namespace {
constexpr std::size_t k_max_images = 4096;  // 16 MiB
constexpr std::size_t k_slab_pages = 256;   // at most so many in one call
constexpr std::size_t k_early_pages = 32;   // the same with write_back_early(); divides a slab
}  // namespace

void JournalWriter::begin(std::uint64_t epoch, PageNumber first) {
  epoch_ = epoch;
  first_ = first;
  chain_ = chain_start(epoch);
  position_ = 0;
  transactions_ = 0;
  ends_with_records_ = false;
  stream_bytes_ = 0;
  for (const PageNumber page : pages_) {
    by_page_[page] = nullptr;
  }
  pages_.clear();
  first_image_ = 0;
}

std::byte* JournalWriter::image(std::size_t index) const {
  return &slabs_[(index - first_image_) / k_slab_pages][index % k_slab_pages * k_page_bytes];
}

std::size_t JournalWriter::pages_needed(std::size_t record_bytes) const {
  const std::size_t bytes = varint_bytes(record_bytes) + record_bytes + k_transaction_crc_bytes;
  const std::size_t left = k_stream_bytes - position_;
  const std::size_t round_up = k_stream_bytes - 1;
  return bytes <= left ? 0 : (bytes - left + round_up) / k_stream_bytes;
}

void JournalWriter::enter(PageNumber page) {
  if (pages_.size() - first_image_ == slabs_.size() * k_slab_pages) {
    slabs_.push_back(std::make_unique_for_overwrite<std::byte[]>(k_slab_pages * k_page_bytes));
  }
  by_page_[page] = image(pages_.size());
  pages_.push_back(page);
  position_ = 0;
}

void JournalWriter::cross() {
  VARVE_ASSERT(!fresh_.empty());
  std::byte* trailer = image(pages_.size() - 1) + k_next_offset;
  base::store_le(trailer, fresh_.front());
  chain_ = base::crc32c({trailer, 4}, chain_);
  base::store_le(trailer + 4, chain_);
  enter(fresh_.front());
  fresh_ = fresh_.subspan(1);
}

void JournalWriter::put(base::ByteSpan bytes, bool feed) {
  while (!bytes.empty()) {
    if (position_ == k_stream_bytes) {
      cross();
    }
    const auto piece = bytes.first(std::min(bytes.size(), k_stream_bytes - position_));
    if (extents_ != nullptr) {
      add_extent(*extents_, record_position_,
                 {pages_.back(), static_cast<std::uint32_t>(position_)});
      record_position_ += piece.size();
    }
    std::memcpy(image(pages_.size() - 1) + position_, piece.data(), piece.size());
    if (feed) {
      chain_ = base::crc32c(piece, chain_);
    }
    position_ += piece.size();
    stream_bytes_ += piece.size();
    bytes = bytes.subspan(piece.size());
  }
}

// Writes what changed: from `from` on in the image `first_image`, and every image behind it whole.
Result<void> JournalWriter::write_out(io::File& file, std::size_t first_image, std::size_t from) {
  if (from > 0) {
    const std::size_t end = first_image + 1 == pages_.size() ? position_ : k_page_bytes;
    bytes_written_ += end - from;
    VARVE_TRY(file.write_at({image(first_image) + from, end - from},
                            pages_[first_image] * k_page_bytes + from));
    ++first_image;
  }
  if (first_image < pages_.size()) {
    std::memset(image(pages_.size() - 1) + position_, 0, k_page_bytes - position_);
  }
  const std::size_t max_pages = writes_back_early_ ? k_early_pages : k_slab_pages;
  for (std::size_t at = first_image; at < pages_.size();) {
    std::size_t end = at + 1;
    while (end < pages_.size() && pages_[end] == pages_[end - 1] + 1 && end % max_pages != 0) {
      ++end;
    }
    bytes_written_ += (end - at) * k_page_bytes;
    VARVE_TRY(file.write_at({image(at), (end - at) * k_page_bytes}, pages_[at] * k_page_bytes));
    if (writes_back_early_ && end % k_early_pages == 0 && end < pages_.size()) {
      io::start_write_back(file);
    }
    at = end;
  }
  return {};
}

Result<void> JournalWriter::append(io::File& file, base::ByteSpan records,
                                   std::span<const PageNumber> fresh, std::vector<Extent>& extents,
                                   std::span<const BorrowedBytes> borrowed) {
  std::size_t length = records.size();
  for (const BorrowedBytes& part : borrowed) {
    length += part.bytes.size();
  }
  VARVE_ASSERT(fresh.size() == pages_needed(length));
  fresh_ = fresh;
  extents.clear();
  evicted_.clear();
  if (pages_.empty()) {
    enter(first_);
  }
  const std::size_t first_image = pages_.size() - 1;
  const std::size_t from = position_;
  stream_.clear();
  base::ByteWriter(stream_).varint(length);
  put(stream_, true);
  extents_ = &extents;
  record_position_ = 0;
  std::size_t done = 0;
  for (const BorrowedBytes& part : borrowed) {
    put(records.subspan(done, part.position - done), true);
    put(part.bytes, true);
    done = part.position;
  }
  put(records.subspan(done), true);
  extents_ = nullptr;
  std::array<std::byte, k_transaction_crc_bytes> crc;
  base::store_le(crc.data(), chain_);
  put(crc, false);
  ++transactions_;
  ends_with_records_ = length != 0;
  evicted_.reserve(slabs_.size() * k_slab_pages);  // nothing may throw after the write
  VARVE_TRY(write_out(file, first_image, from));
  if (pages_.size() - first_image_ > k_max_images) {
    evict();
  }
  return {};
}

void JournalWriter::evict() {
  const std::size_t slabs = (pages_.size() - first_image_ - k_max_images / 2) / k_slab_pages;
  const std::size_t end = first_image_ + slabs * k_slab_pages;
  for (std::size_t i = first_image_; i < end; ++i) {
    by_page_[pages_[i]] = nullptr;
    evicted_.push_back({pages_[i], k_page_bytes, base::crc32c({image(i), k_page_bytes})});
  }
  slabs_.erase(slabs_.begin(), slabs_.begin() + static_cast<std::ptrdiff_t>(slabs));
  first_image_ = end;
}

}  // namespace varve::kladde
