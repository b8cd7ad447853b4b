// SPDX-License-Identifier: MIT OR Apache-2.0
// Which pages a writer may write to (section 4): reusable ones, those in quarantine, and the end of
// the file. Derived anew by every open.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <vector>

#include "kladde/codec/layout.hpp"
#include "kladde/read/page_set.hpp"
#include "varve/file_system.hpp"

namespace varve::kladde {

class PageSpace {
 public:
  // `live` are the pages of the governing world, its journal included; every other page of the file
  // is reusable (the governing header must be durable). Both header slots must be there.
  void start(std::uint64_t page_count, const PageSet& live, std::uint64_t epoch);
  // `reads_before(epoch)` says whether a reader is loading a world older than that epoch. Pages of
  // such a world stay in quarantine. Call it before start().
  void watch_readers(std::function<bool(std::uint64_t)> reads_before) {
    reads_before_ = std::move(reads_before);
  }

  std::uint64_t page_count() const { return page_count_; }
  const PageSet& ready() const { return ready_; }

  // Reusable pages, and the reserved one, may lack blocks: an earlier run gave them back.
  void assume_holes();

  // Takes pages, lowest first, and makes room at the end of the file for what is missing. After an
  // error nothing has changed.
  Result<std::vector<PageNumber>> take(io::File& file, std::size_t count);
  // Each write has a high fixed cost in the kernel. If wanted, a large take()
  // therefore skips short runs, and rather extends the file while fewer than slack_pages() are
  // free.
  void prefer_long_runs(bool wanted) { prefers_long_runs_ = wanted; }
  std::uint64_t slack_pages() const {
    return prefers_long_runs_ ? page_count_ / k_pages_per_slack_page : 0;
  }
  // Undoes a take.
  void give_back(const std::vector<PageNumber>& pages);
  // Gives the blocks of reusable pages back; does nothing more where the system cannot.
  Result<void> punch(io::File& file);
  // Allocates the blocks of a page that is about to be written, if they were given back.
  Result<void> fill(io::File& file, PageNumber page);

  // Reserves a page for a journal that nothing is written to yet: a reusable one, or the one past
  // the end, which is not made.
  PageNumber reserve();
  // Undoes a reserve().
  void unreserve(PageNumber page);
  // Names a page that is reserved already: what a header that was read says.
  void reserve(PageNumber page) { reserved_ = page; }
  // Makes a page past the end exist; those before it become reusable.
  Result<void> make(io::File& file, PageNumber page);

  // A page that the flush at hand stops using.
  void drop(PageNumber page) { dropped_.push_back(page); }
  // The header of the flush at hand is written: what the flush before dropped is reusable.
  void committed(std::uint64_t epoch);
  // The newer header is durable: what only the older world uses is reusable.
  void header_is_durable();

  // Cuts reusable pages off the end if there are at least `least` of them; the reserved page counts
  // as reusable if `with_reserved`.
  Result<void> trim(io::File& file, std::uint64_t least, bool with_reserved);

 private:
  static constexpr std::uint64_t k_pages_per_slack_page = 12;
  Result<void> extend(io::File& file, std::uint64_t missing);
  void release_retired();

  // Pages that only worlds before `epoch` use.
  struct Retired {
    std::uint64_t epoch = 0;
    PageSet pages;
  };
  std::function<bool(std::uint64_t)> reads_before_ = [](std::uint64_t) { return false; };
  std::uint64_t page_count_ = 0;
  PageNumber reserved_ = 0;
  PageSet ready_;
  PageSet punched_;  // pages without blocks
  bool can_punch_ = true;
  bool prefers_long_runs_ = false;
  std::deque<Retired> retired_;      // oldest first: by the last commit, or kept for a reader
  std::vector<PageNumber> dropped_;  // by the flush at hand
};

}  // namespace varve::kladde
