// SPDX-License-Identifier: MIT OR Apache-2.0
#include "kladde/read/checked_pages.hpp"

#include <algorithm>

#include "base/assert.hpp"
#include "base/checksum.hpp"
#include "model/repair_advice.hpp"

namespace varve::kladde {

namespace {
constexpr std::size_t k_reader_cache_pages = 2048;  // 8 MiB
constexpr std::size_t k_max_held_pages = 4096;
constexpr std::size_t k_max_spare_buffers = 1024;
}  // namespace

CheckedPages::CheckedPages(const io::File& file, std::size_t cache_pages)
    : file_(file), groups_(std::max<std::size_t>(cache_pages / k_group_pages, 1)) {}

CheckedPages::CheckedPages(const io::File& file, const World& world,
                           std::span<const PageSum> journal)
    : CheckedPages(file, k_reader_cache_pages) {
  reset(world.slots.bytes[world.slot]);
  add_journal(journal);
}

void CheckedPages::reset(base::ByteSpan slot_page) {
  VARVE_ASSERT(slot_page.size() == k_page_bytes);
  slot_.assign(slot_page.begin(), slot_page.end());
  epoch_ = base::u64le(slot_.data() + k_slot_epoch_offset);
  journal_.clear();
  for (const std::size_t index : filled_) {
    groups_[index].number = {};
  }
  filled_.clear();
  for (const PageNumber number : held_pages_) {
    held_[number] = nullptr;
  }
  held_pages_.clear();
  buffers_.resize(std::min(buffers_.size(), k_max_spare_buffers));
}

void CheckedPages::add_journal(std::span<const PageSum> sums) {
  for (const PageSum& sum : sums) {
    journal_[sum.page] = sum;
  }
}

Result<base::ByteSpan> CheckedPages::page(std::uint64_t number) {
  if (number < k_slot_count) {
    return number == epoch_ % 2 ? Result<base::ByteSpan>(slot_) : corrupt(number);
  }
  if (const std::byte* bytes =
          number <= k_max_u32 ? held(static_cast<PageNumber>(number)) : nullptr) {
    return base::ByteSpan(bytes, k_page_bytes);
  }
  const std::size_t index = number / k_group_pages % groups_.size();
  Group& group = groups_[index];
  const std::size_t at = number % k_group_pages;
  const bool cached = group.number[at] == number;
  if (!cached) {
    if (group.number == decltype(group.number){}) {
      filled_.push_back(index);
    }
    VARVE_TRY(load(group, number, number == next_in_order_ ? k_group_pages - at : 1));
  }
  const base::ByteSpan bytes(group.bytes.get() + at * k_page_bytes, k_page_bytes);
  if (!group.verified[at] && !matches(number, bytes)) {
    group.number[at] = 0;
    // A page that was read ahead may have been written since.
    return cached ? page(number) : corrupt(number);
  }
  group.verified[at] = true;
  return bytes;
}

Result<void> CheckedPages::hold(PageNumber number) {
  if (number < k_slot_count || held(number) != nullptr || held_pages_.size() == k_max_held_pages) {
    return {};
  }
  if (buffers_.size() == held_pages_.size()) {
    buffers_.push_back(std::make_unique_for_overwrite<std::byte[]>(k_page_bytes));
  }
  const std::span bytes(buffers_[held_pages_.size()].get(), k_page_bytes);
  VARVE_ASSIGN(const std::size_t got, file_.read_at(bytes, number * k_page_bytes));
  if (got == k_page_bytes && matches(number, bytes)) {
    held_[held_pages_.emplace_back(number)] = bytes.data();
  }
  return {};
}

Result<void> CheckedPages::read(std::uint64_t address, std::span<std::byte> out) {
  VARVE_ASSERT(address % k_page_bytes + out.size() <= k_page_bytes);
  VARVE_ASSIGN(const base::ByteSpan bytes, page(address / k_page_bytes));
  base::copy_bytes(out.data(), bytes.data() + address % k_page_bytes, out.size());
  return {};
}

Result<void> CheckedPages::load(Group& group, std::uint64_t number, std::size_t count) {
  if (!group.bytes) {
    group.bytes = std::make_unique_for_overwrite<std::byte[]>(k_group_pages * k_page_bytes);
  }
  const std::size_t at = number % k_group_pages;
  std::ranges::fill(std::span(group.number).subspan(at, count), 0);
  VARVE_ASSIGN(const std::size_t got,
               file_.read_at({group.bytes.get() + at * k_page_bytes, count * k_page_bytes},
                             number * k_page_bytes));
  for (std::size_t i = 0; i < got / k_page_bytes; ++i) {
    group.number[at + i] = number + i;
    group.verified[at + i] = false;
  }
  for (const ByteRepair& repair : repairs_) {
    if (const std::uint64_t offset = repair.offset - number * k_page_bytes; offset < got) {
      group.bytes[at * k_page_bytes + offset] = repair.value;
    }
  }
  next_in_order_ = number + count;
  // A writer shortens the file only after it has committed another world.
  return got >= k_page_bytes ? Result<void>() : corrupt(number);
}

bool CheckedPages::matches(std::uint64_t number, base::ByteSpan bytes) const {
  if (const auto sum = journal_.find(number); sum != journal_.end()) {
    return base::crc32c(bytes.first(sum->second.length)) == sum->second.crc;
  }
  const auto view = decode_page(bytes);
  return view && view->epoch <= epoch_;
}

std::unexpected<Error> CheckedPages::corrupt(std::uint64_t number) const {
  const auto governing = governing_epoch(file_);
  if (!governing) {
    return std::unexpected(governing.error());
  }
  if (governing->value_or(0) > epoch_) {
    return changed_while_read(file_, number * k_page_bytes);
  }
  auto error = fail(ErrorCode::damaged, word::page_check,
                    "page " + std::to_string(number) +
                        " is missing or no longer matches its checksum; run `" +
                        model::repair_command(file_.path()) + '`',
                    file_.path());
  error.error().offset = number * k_page_bytes;
  error.error().length = k_page_bytes;
  error.error().unit = "page";
  return error;
}

}  // namespace varve::kladde
