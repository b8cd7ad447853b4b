// SPDX-License-Identifier: MIT OR Apache-2.0
#include "kladde/read/page_reader.hpp"

#include <algorithm>

#include "base/assert.hpp"
#include "base/pipeline.hpp"
#include "base/reasons.hpp"

namespace varve::kladde {

namespace {
constexpr unsigned k_windows_before_ahead = 2;  // a thread is not worth it for less
}

std::unexpected<Error> changed_while_read(const io::File& file, std::uint64_t offset) {
  Error error;
  error.code = ErrorCode::locked;
  error.path = file.path();
  error.offset = offset;
  error.reason = reasons::k_changed;
  error.message = "the store keeps changing while it is read; try again later";
  return std::unexpected(std::move(error));
}

Result<std::uint64_t> next_data_page(const io::File& file, std::uint64_t page) {
  VARVE_ASSIGN(const auto data, file.next_data(page * k_page_bytes));
  return data ? *data / k_page_bytes : k_max_pages;
}

PageReader::PageReader(const io::File& file, std::uint64_t page_count, unsigned threads)
    : file_(&file), page_count_(page_count), threads_(base::thread_count(threads)) {
  own_.bytes = std::make_unique_for_overwrite<std::byte[]>(k_window_pages * k_page_bytes);
}

// Has the window begin with that page.
Result<void> PageReader::read(std::uint64_t number) {
  const bool goes_on = number == window_->first + window_->count && window_->count > 0;
  if (ahead_ && goes_on) {
    window_ = &ahead_->next();
  } else {
    window_ = &own_;
    ahead_.reset();
    wanted_ = goes_on ? std::min(wanted_ * 4, k_window_pages) : 1;
    full_windows_ = goes_on && wanted_ == k_window_pages ? full_windows_ + 1 : 0;
    own_.first = number;
    own_.count = 0;
    const std::uint64_t pages = std::min(wanted_, page_count_ - number);
    VARVE_ASSIGN(const std::size_t got,
                 file_->read_at({own_.bytes.get(), pages * k_page_bytes}, number * k_page_bytes));
    own_.count = got / k_page_bytes;
    if (got % k_page_bytes != 0 && number + own_.count + 1 == page_count_) {
      // No writer leaves a partial page. The caller has asked for what a cut has left of it.
      ++own_.count;
      std::fill(&own_.bytes[got], own_.bytes.get() + own_.count * k_page_bytes, std::byte{0});
    }
    const std::uint64_t end = number + own_.count;
    if (threads_ > 1 && full_windows_ == k_windows_before_ahead && end < page_count_) {
      ahead_ = std::make_unique<PageAhead>(*file_, end, page_count_);
    }
  }
  if (window_->error) {
    return std::unexpected(*window_->error);
  }
  bytes_read_ += window_->count * k_page_bytes;
  const bool there = window_->first == number && window_->count > 0;
  return there ? Result<void>() : changed_while_read(*file_, number * k_page_bytes);
}

Result<base::ByteSpan> PageReader::page(std::uint64_t number) {
  VARVE_ASSERT(number < page_count_);
  if (number < window_->first || number >= window_->first + window_->count) {
    VARVE_TRY(read(number));
  }
  const std::uint64_t at = number - window_->first;
  whole_crc_ = at < window_->crcs.size() ? std::optional(window_->crcs[at]) : std::nullopt;
  return base::ByteSpan(window_->bytes.get() + at * k_page_bytes, k_page_bytes);
}

}  // namespace varve::kladde
