// SPDX-License-Identifier: MIT OR Apache-2.0
// Reads stored bytes through a cache of verified pages. A page can go bad between the check at open
// and a later read; the bytes that this class returns are the very ones that it verified.
#pragma once

#include <array>
#include <cstdint>
#include <memory>
#include <span>
#include <unordered_map>
#include <vector>

#include "kladde/read/reader.hpp"
#include "kladde/state/page_map.hpp"

namespace varve::kladde {

// Not thread-safe.
class CheckedPages {
 public:
  // `file` is not owned. The cache grows on demand to `cache_pages` pages.
  CheckedPages(const io::File& file, std::size_t cache_pages);
  // For the bytes of a loaded world and its journal, read with LoadRequest::sum_journal_pages.
  CheckedPages(const io::File& file, const World& world, std::span<const PageSum> journal = {});

  // Starts on the world of a valid header slot, which is kept in memory. Forgets all other pages.
  void reset(base::ByteSpan slot_page);
  // Journal pages have no checksum of their own and are verified against these.
  void add_journal(std::span<const PageSum> sums);
  // The bytes that were corrected when these sums were made.
  void add_repairs(std::vector<ByteRepair> repairs) { repairs_ = std::move(repairs); }

  // A page of that world or its journal, valid until the next call. ErrorCode::damaged if its
  // checksum does not match; ErrorCode::locked if a writer has committed another world since.
  Result<base::ByteSpan> page(std::uint64_t number);
  // Keeps a page in memory until reset(), for a caller that will read many pages in no order. Does
  // nothing for a corrupt page, which page() reports, or beyond 16 MiB.
  Result<void> hold(PageNumber number);
  // Nullptr unless the page is held.
  const std::byte* held(PageNumber number) const { return held_.at(number); }
  // Copies bytes that lie within one page; fails as page() does.
  Result<void> read(std::uint64_t address, std::span<std::byte> out);

 private:
  // The cache is direct-mapped. Each group holds consecutive pages, so one read can fill several.
  static constexpr std::size_t k_group_pages = 16;
  struct Group {
    std::array<std::uint64_t, k_group_pages> number{};  // 0: empty
    std::array<bool, k_group_pages> verified{};
    std::unique_ptr<std::byte[]> bytes;
  };
  Result<void> load(Group& group, std::uint64_t number, std::size_t count);
  bool matches(std::uint64_t number, base::ByteSpan bytes) const;
  std::unexpected<Error> corrupt(std::uint64_t number) const;

  const io::File& file_;
  std::vector<Group> groups_;
  std::vector<std::size_t> filled_;  // indices of the groups that were used since reset()
  PageMap<const std::byte*> held_;
  std::vector<PageNumber> held_pages_;
  std::vector<std::unique_ptr<std::byte[]>> buffers_;  // of held_pages_, then spare ones
  std::vector<ByteRepair> repairs_;
  base::Bytes slot_;
  std::uint64_t epoch_ = 0;
  std::unordered_map<std::uint64_t, PageSum> journal_;
  std::uint64_t next_in_order_ = 0;  // the page after those loaded last
};

}  // namespace varve::kladde
