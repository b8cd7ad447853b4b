// SPDX-License-Identifier: MIT OR Apache-2.0
// Collects framed pages, and writes those that follow each other together.
#pragma once

#include <algorithm>
#include <memory>
#include <span>
#include <utility>

#include "kladde/codec/codec.hpp"
#include "kladde/write/table_layout.hpp"
#include "varve/file_system.hpp"

namespace varve::kladde {

class PageRun {
 public:
  // Adds what it writes to `bytes_written`. Both references must outlive it.
  PageRun(io::File& file, std::uint64_t& bytes_written)
      : file_(file),
        bytes_written_(bytes_written),
        bytes_(std::make_unique_for_overwrite<std::byte[]>(k_max_run_pages * k_page_bytes)) {}

  // The next page's image, for content to be put into.
  std::span<std::byte, k_page_bytes> image() {
    return std::span<std::byte, k_page_bytes>(&bytes_[count_ * k_page_bytes], k_page_bytes);
  }
  // Seals the image that was given last; it goes to `page`, `next` follows (0: none).
  Result<void> add(PageNumber page, std::uint8_t kind, std::uint64_t epoch, std::size_t content,
                   PageNumber next) {
    seal_page(image(), kind, epoch, content);
    if (++count_ < k_max_run_pages && next == page + 1) {
      return {};
    }
    const std::uint64_t count = std::exchange(count_, 0);
    bytes_written_ += count * k_page_bytes;
    return file_.write_at({bytes_.get(), count * k_page_bytes}, (page + 1 - count) * k_page_bytes);
  }
  // The same for all pages of a table.
  Result<void> add_tables(std::span<const NewTable> tables, std::uint64_t epoch) {
    for (std::size_t i = 0; i < tables.size(); ++i) {
      const auto& content = tables[i].content;
      base::copy_bytes(image().data() + k_content_offset, content.data(), content.size());
      const PageNumber next = i + 1 < tables.size() ? tables[i + 1].page : 0;
      VARVE_TRY(add(tables[i].page, k_kind_table, epoch, content.size(), next));
    }
    return {};
  }

 private:
  static constexpr std::size_t k_max_run_pages = 64;

  io::File& file_;
  std::uint64_t& bytes_written_;
  std::unique_ptr<std::byte[]> bytes_;
  PageNumber count_ = 0;
};

// Packs runs of bytes into new data pages, which it numbers from 0.
class DataPacker {
 public:
  struct Place {
    std::uint32_t page = 0;
    std::uint32_t in_page = 0;  // in its content
    std::uint32_t size = 0;
  };
  // Places the first part of a run of so many bytes.
  Place place(std::size_t bytes) {
    if (k_max_page_content - used_ < std::min(bytes, k_least_cut_bytes)) {
      ++page_count_;
      used_ = 0;
    }
    const auto size =
        static_cast<std::uint32_t>(std::min<std::size_t>(bytes, k_max_page_content - used_));
    return {page_count_ - 1, std::exchange(used_, used_ + size), size};
  }
  std::uint32_t page_count() const { return page_count_; }

 private:
  // A data page with less free space than this takes no part of a longer run of bytes: 5 %.
  static constexpr std::size_t k_least_cut_bytes = 200;

  std::uint32_t page_count_ = 0;
  std::uint32_t used_ = k_max_page_content;  // of the last page
};

}  // namespace varve::kladde
