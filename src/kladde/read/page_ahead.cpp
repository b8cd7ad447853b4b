// SPDX-License-Identifier: MIT OR Apache-2.0
#include "kladde/read/page_ahead.hpp"

#include <algorithm>

#include "base/checksum.hpp"
#include "base/start_thread.hpp"

namespace varve::kladde {

PageAhead::PageAhead(const io::File& file, std::uint64_t first, std::uint64_t end)
    : file_(file), first_(first), end_(end) {
  // Without a worker the caller reads everything in next().
  if (auto worker = base::start_thread([this] { work(); })) {
    worker_ = *std::move(worker);
  }
}

PageAhead::~PageAhead() {
  {
    const std::lock_guard lock(mutex_);
    stopping_ = true;
  }
  room_.notify_one();
}

// Under the lock: the next window to be read, if the caller is far enough for it.
PageAhead::Slot* PageAhead::claim() {
  const std::uint64_t page = first_ + begun_ * k_window_pages;
  const std::uint64_t kept = given_ > 0 ? given_ - 1 : 0;  // the current window stays as it is
  if (page >= end_ || begun_ == kept + k_windows) {
    return nullptr;
  }
  Slot& slot = slots_[begun_++ % k_windows];
  slot.done = false;
  slot.window.first = page;
  slot.window.count = std::min(k_window_pages, end_ - page);
  return &slot;
}

void PageAhead::fill(PageWindow& window) const {
  if (!window.bytes) {
    window.bytes = std::make_unique_for_overwrite<std::byte[]>(k_window_pages * k_page_bytes);
  }
  window.crcs.clear();
  window.error.reset();
  const auto got =
      file_.read_at({window.bytes.get(), window.count * k_page_bytes}, window.first * k_page_bytes);
  if (!got) {
    window.count = 0;
    window.error = got.error();
    return;
  }
  window.count = *got / k_page_bytes;
  if (hash_.load(std::memory_order_relaxed)) {
    for (std::uint64_t i = 0; i < window.count; ++i) {
      window.crcs.push_back(
          base::crc32c({window.bytes.get() + i * k_page_bytes, k_trailer_crc_offset}));
    }
  }
}

void PageAhead::work() {
  std::unique_lock lock(mutex_);
  for (;;) {
    Slot* slot = nullptr;
    room_.wait(lock, [&] { return stopping_ || (slot = claim()) != nullptr; });
    if (stopping_) {
      return;
    }
    lock.unlock();
    try {
      fill(slot->window);
    } catch (...) {
      slot->thrown = std::current_exception();
    }
    lock.lock();
    slot->done = true;
    ready_.notify_one();
  }
}

const PageWindow& PageAhead::next() {
  std::unique_lock lock(mutex_);
  const Slot& wanted = slots_[given_++ % k_windows];
  room_.notify_one();
  while (begun_ < given_ || !wanted.done) {
    if (Slot* slot = claim()) {
      lock.unlock();
      fill(slot->window);
      lock.lock();
      slot->done = true;
    } else {
      ready_.wait(lock, [&] { return wanted.done; });
    }
  }
  if (wanted.thrown) {
    std::rethrow_exception(wanted.thrown);
  }
  return wanted.window;
}

}  // namespace varve::kladde
