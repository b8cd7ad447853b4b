// SPDX-License-Identifier: MIT OR Apache-2.0
#include "kladde/document/images.hpp"

#include <algorithm>
#include <tuple>
#include <utility>

#include "base/assert.hpp"

namespace varve::kladde::detail {

namespace {

// Pages cover the ids up to so many times the number of allocations, so that a file with few, high
// ids cannot demand memory.
constexpr std::size_t k_paged_ids_per_allocation = 8;
constexpr std::size_t k_least_paged_ids = std::size_t{1} << 16;

}  // namespace

template <class Visit>
void Images::for_each_image(Visit visit) {
  const auto see = [&](Handle handle) {
    if (handle != 0 && !is_short(handle)) {
      visit(image_of(handle));
    }
  };
  for (const auto& page : pages_) {
    if (page) {
      std::ranges::for_each(*page, see);
    }
  }
  for (const auto& [id, handle] : far_) {
    see(handle);
  }
  std::ranges::for_each(detached_, see);
  std::ranges::for_each(retired_, see);
}

Images::~Images() { for_each_image(std::default_delete<Image>()); }

void Images::replace_by(Images& other) noexcept {
  const auto members = [](Images& of) {
    return std::tie(of.slabs_, of.spare_, of.pages_, of.far_, of.count_, of.expected_, of.blocks_,
                    of.block_used_, of.unused_);
  };
  auto theirs = members(other);
  members(*this).swap(theirs);
  for_each_image([this](Image* image) { invalidate(*image); });
}

const Images::Handle* Images::find_anywhere(Id id) const {
  if (const auto found = far_.find(id); found != far_.end()) {
    return &found->second;
  }
  const std::size_t page = id / k_page_ids;
  return page < pages_.size() && pages_[page] ? &(*pages_[page])[id % k_page_ids] : nullptr;
}

// A large document gets huge pages, because a lookup reads this memory at random.
std::byte* Images::carve(std::size_t size) {
  constexpr std::size_t k_small_slabs = 128;
  if (spare_.size() < size) {
    spare_ = slabs_.emplace_back(
        slabs_.size() < k_small_slabs ? size : HugePageAllocator<std::byte>::k_huge_page_bytes);
  }
  return std::exchange(spare_, spare_.subspan(size)).data();
}

// Cells are never removed, so this cannot throw for an id that was ever added.
inline Images::Handle& Images::cell(Id id) {
  if (const Handle* const known = find(id)) {
    return const_cast<Handle&>(*known);
  }
  if (id > k_least_paged_ids + k_paged_ids_per_allocation * std::max(count_, expected_)) {
    return far_[id];
  }
  pages_.resize(std::max(pages_.size(), id / k_page_ids + 1));
  pages_[id / k_page_ids] = new (carve(sizeof(Page))) Page();
  return (*pages_[id / k_page_ids])[id % k_page_ids];
}

std::vector<Id> Images::ids() const {
  std::vector<Id> out;
  out.reserve(count_);
  for (std::size_t page = 0; page < pages_.size(); ++page) {
    for (std::size_t i = 0; pages_[page] && i < k_page_ids; ++i) {
      if ((*pages_[page])[i] != 0) {
        out.push_back(static_cast<Id>(page * k_page_ids + i));
      }
    }
  }
  for (const auto& [id, handle] : far_) {
    if (handle != 0) {
      out.push_back(id);
    }
  }
  return out;
}

inline Images::Handle Images::make_short(std::size_t size) {
  std::vector<Handle>& unused = unused_[class_of(size)];
  Handle place = 0;
  if (!unused.empty()) {
    place = unused.back() & ~Handle{0xFFFF};
    unused.pop_back();
    if (!unused.empty()) {
      __builtin_prefetch(bytes_of(unused.back()).data(), 1);
    }
  } else {
    if (block_used_ + k_max_short_bytes >= k_block_bytes) {
      blocks_.push_back(carve(k_block_bytes));
      block_used_ = 0;
    }
    place = (blocks_.size() - 1) << 32 | block_used_ << 16;
    block_used_ += class_of(size) * k_class_bytes;
  }
  return place | size << 1 | 1;
}

Images::Handle Images::make_image(std::size_t size) {
  auto image = std::make_unique<Image>(size);
  invalidate(*image);
  return reinterpret_cast<Handle>(image.release());
}

std::span<std::byte> Images::add(Id id, std::size_t size) {
  Handle& handle = cell(id);
  VARVE_ASSERT(handle == 0);
  handle = size <= k_max_short_bytes ? make_short(size) : make_image(size);
  ++count_;
  return bytes_of(handle);
}

Image* Images::unpack(Id id, Handle handle) {
  const Handle opened = make_image(size_of(handle));
  const auto old = bytes_of(handle);
  std::copy_n(old.data(), old.size(), image_of(opened)->bytes.all().data());
  cell(id) = opened;
  retire(handle);
  return image_of(opened);
}

void Images::remove(Id id) noexcept {
  if (contains(id)) {
    retire(std::exchange(cell(id), 0));
    --count_;
  }
}

void Images::detach(Id id) {
  VARVE_ASSERT(contains(id));
  detached_.push_back(handle_of(id));
  cell(id) = 0;
  --count_;
}

void Images::reattach(Id id) noexcept {
  const Handle handle = cell(id) = detached_.back();
  detached_.pop_back();
  ++count_;
  if (!is_short(handle)) {
    invalidate(*image_of(handle));
  }
}

void Images::drop_detached() noexcept {
  for (const Handle handle : detached_) {
    retire(handle);
  }
  detached_.clear();
}

void Images::unpin() noexcept {
  if (--pins_ == 0) {
    for (const Handle handle : retired_) {
      dispose(handle);
    }
    retired_.clear();
  }
}

void Images::retire(Handle handle) noexcept {
  if (pins_ == 0) {
    return dispose(handle);
  }
  try {
    retired_.push_back(handle);
  } catch (const std::bad_alloc&) {
    return;  // losing the memory is safe; freeing it now is not
  }
}

void Images::dispose(Handle handle) noexcept {
  if (!is_short(handle)) {
    delete image_of(handle);
    return;
  }
  try {
    unused_[class_of(size_of(handle))].push_back(handle);
  } catch (const std::bad_alloc&) {
    return;  // the place is not used again
  }
}

}  // namespace varve::kladde::detail
