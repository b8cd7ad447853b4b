// SPDX-License-Identifier: MIT OR Apache-2.0
#include "kladde/write/page_space.hpp"

#include <cerrno>

#include "base/assert.hpp"

namespace varve::kladde {

void PageSpace::start(std::uint64_t page_count, const PageSet& live, std::uint64_t epoch) {
  VARVE_ASSERT(page_count >= k_slot_count);
  page_count_ = page_count;
  ready_ = {};
  punched_ = {};
  dropped_.clear();
  retired_.assign(1, {epoch, {}});
  PageSet& unused = retired_.front().pages;
  std::uint64_t at = k_first_free_page;
  for (const auto& [first, end] : live.runs()) {
    if (first > at) {
      unused.insert_run(at, first);
    }
    at = std::max(at, end);
  }
  if (at < page_count) {
    unused.insert_run(at, page_count);
  }
  release_retired();
}

// Adds so many reusable pages at the end of the file.
Result<void> PageSpace::extend(io::File& file, std::uint64_t missing) {
  // The reserved page may lie just past the end: it is stepped over.
  const bool over = reserved_ >= page_count_ && reserved_ < page_count_ + missing + 1;
  const std::uint64_t end = page_count_ + missing + (over ? 1 : 0);
  if (end > k_max_pages) {
    return fail(ErrorCode::limit, word::limit, "the file would have more than 2^32-1 pages",
                file.path());
  }
  VARVE_TRY(file.allocate(page_count_ * k_page_bytes, (end - page_count_) * k_page_bytes));
  ready_.insert_run(page_count_, end);
  if (over) {
    ready_.erase(reserved_);
  }
  page_count_ = end;
  return {};
}

Result<std::vector<PageNumber>> PageSpace::take(io::File& file, std::size_t count) {
  constexpr std::size_t k_long_run_pages = 8;
  constexpr std::size_t k_max_skipped_runs = 2048;
  std::vector<PageNumber> pages;
  pages.reserve(count);
  if (count > ready_.count()) {
    VARVE_TRY(extend(file, count - ready_.count()));
  }
  const auto take_from = [&](PageSet::Map::const_iterator run) {
    const auto [first, end] = ready_.take_run(run, count - pages.size());
    for (std::uint64_t page = first; page < end; ++page) {
      pages.push_back(static_cast<PageNumber>(page));
    }
  };
  if (count >= 2 * k_long_run_pages && prefers_long_runs_) {
    std::size_t skipped = 0;
    for (auto run = ready_.runs().begin();
         run != ready_.runs().end() && pages.size() < count && skipped < k_max_skipped_runs;) {
      if (run->second - run->first >= k_long_run_pages) {
        take_from(run++);
      } else {
        ++run;
        ++skipped;
      }
    }
    // On a full disk the short runs will do.
    if (pages.size() < count && ready_.count() < slack_pages() &&
        extend(file, count - pages.size())) {
      take_from(std::prev(ready_.runs().end()));
    }
  }
  while (pages.size() < count) {
    take_from(ready_.runs().begin());
  }
  for (const PageNumber page : punched_.empty() ? std::vector<PageNumber>() : pages) {
    if (const auto filled = fill(file, page); !filled) {
      give_back(pages);
      return std::unexpected(filled.error());
    }
  }
  return pages;
}

void PageSpace::assume_holes() {
  punched_ = ready_;
  for (const Retired& retired : retired_) {
    for (const auto& [first, end] : retired.pages.runs()) {
      punched_.insert_run(first, end);
    }
  }
  if (reserved_ >= k_first_free_page && reserved_ < page_count_) {
    punched_.insert(reserved_);
  }
}

Result<void> PageSpace::punch(io::File& file) {
  if (!can_punch_) {
    return {};
  }
  for (const auto& [first, end] : ready_.runs()) {
    for (std::uint64_t page = first; page < end;) {
      // The stretch that still has its blocks.
      if (punched_.contains(page)) {
        ++page;
        continue;
      }
      std::uint64_t behind = page + 1;
      while (behind < end && !punched_.contains(behind)) {
        ++behind;
      }
      const auto punched = file.punch_hole(page * k_page_bytes, (behind - page) * k_page_bytes);
      if (!punched && punched.error().system_errno == ENOTSUP) {
        can_punch_ = false;
        return {};
      }
      VARVE_TRY(punched);
      punched_.insert_run(page, behind);
      page = behind;
    }
  }
  return {};
}

Result<void> PageSpace::fill(io::File& file, PageNumber page) {
  if (!punched_.contains(page)) {
    return {};
  }
  VARVE_TRY(file.allocate(std::uint64_t{page} * k_page_bytes, k_page_bytes));
  punched_.erase(page);
  return {};
}

void PageSpace::give_back(const std::vector<PageNumber>& pages) {
  for (const PageNumber page : pages) {
    [[maybe_unused]] const bool fresh = ready_.insert(page);
    VARVE_ASSERT(fresh);
  }
}

PageNumber PageSpace::reserve() {
  const auto page = ready_.take_lowest();
  reserved_ = static_cast<PageNumber>(page ? *page : page_count_);
  return reserved_;
}

void PageSpace::unreserve(PageNumber page) {
  if (page < page_count_) {
    ready_.insert(page);
  }
}

Result<void> PageSpace::make(io::File& file, PageNumber page) {
  if (page < page_count_) {
    return {};
  }
  const std::uint64_t end = std::uint64_t{page} + 1;
  VARVE_TRY(file.allocate(page_count_ * k_page_bytes, (end - page_count_) * k_page_bytes));
  if (page > page_count_) {
    ready_.insert_run(page_count_, page);
  }
  page_count_ = end;
  return {};
}

void PageSpace::release_retired() {
  for (; !retired_.empty() && !reads_before_(retired_.front().epoch); retired_.pop_front()) {
    for (const auto& [first, end] : retired_.front().pages.runs()) {
      ready_.insert_run(first, end);
    }
  }
}

void PageSpace::committed(std::uint64_t epoch) {
  release_retired();
  PageSet& pages = retired_.emplace_back(epoch, PageSet()).pages;
  for (const PageNumber page : dropped_) {
    pages.insert(page);
  }
  dropped_.clear();
}

void PageSpace::header_is_durable() { release_retired(); }

Result<void> PageSpace::trim(io::File& file, std::uint64_t least, bool with_reserved) {
  std::uint64_t end = page_count_;
  for (;;) {
    const std::uint64_t run = ready_.run_before(end);
    if (run < end) {
      end = run;
    } else if (with_reserved && reserved_ + std::uint64_t{1} == end && end > k_slot_count) {
      --end;
    } else {
      break;
    }
  }
  if (page_count_ - end < least || end == page_count_) {
    return {};
  }
  VARVE_TRY(file.truncate(end * k_page_bytes));
  ready_.erase_from(end);
  punched_.erase_from(end);
  page_count_ = end;
  return {};
}

}  // namespace varve::kladde
