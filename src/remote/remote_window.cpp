// SPDX-License-Identifier: MIT OR Apache-2.0
#include "remote/remote_window.hpp"
#include "base/interrupt.hpp"
#include "base/start_thread.hpp"

#include <algorithm>
#include <cstring>
#include <utility>

namespace varve::serve {

namespace {

constexpr std::uint64_t k_first_window_bytes = std::uint64_t{32} << 10;
// A read that skips at most this much, such as a length prefix, continues the window before it.
constexpr std::uint64_t k_max_skip_bytes = 512;
// The 16 MiB of section 17.5, which `mirror` uses, would double a reader's memory.
constexpr std::uint64_t k_largest_window_bytes = std::uint64_t{8} << 20;
// A reader that went on so often goes through the file.
constexpr unsigned k_sequential = 2;
constexpr unsigned k_windows_ahead = 2;
// What a file's cache may hold: the windows ahead, the one that is read, and the one before it, in
// which another thread may not be done.
constexpr std::uint64_t k_most_held_bytes = (k_windows_ahead + 2) * k_largest_window_bytes;

}  // namespace

FetchPool::~FetchPool() {
  {
    const std::lock_guard lock(mutex_);
    stopping_ = true;
  }
  ready_.notify_all();
}

bool FetchPool::add(std::function<void()> job) {
  {
    const std::lock_guard lock(mutex_);
    if (threads_.size() < wanted_threads_) {
      threads_.reserve(wanted_threads_);
      if (auto started = base::start_thread([this] { run(); })) {
        threads_.push_back(*std::move(started));
      }
    }
    if (threads_.empty()) {
      return false;
    }
    jobs_.push_back(std::move(job));
  }
  ready_.notify_one();
  return true;
}

void FetchPool::run() {
  std::unique_lock lock(mutex_);
  for (;;) {
    ready_.wait(lock, [&] { return stopping_ || !jobs_.empty(); });
    if (stopping_) {
      return;
    }
    const std::function<void()> job = std::move(jobs_.front());
    jobs_.pop_front();
    lock.unlock();
    job();
    lock.lock();
  }
}

WindowCache::WindowCache(std::shared_ptr<RemoteSource> source, FetchPool& pool, std::string name,
                         std::shared_ptr<const RangeAnswer> first)
    : source_(std::move(source)), pool_(pool), name_(std::move(name)), first_(std::move(first)) {}

Result<std::size_t> WindowCache::read_at(std::span<std::byte> buffer, std::uint64_t offset) {
  std::size_t done = 0;
  while (done < buffer.size() && offset + done < generation().size_bytes) {
    const std::uint64_t at = offset + done;
    const auto copy = [&](const std::string& from, std::uint64_t from_offset) {
      const std::uint64_t skip = at - from_offset;
      const auto n = std::min<std::uint64_t>(from.size() - skip, buffer.size() - done);
      std::memcpy(buffer.data() + done, from.data() + skip, n);
      done += n;
    };
    if (at < first_->bytes.size()) {
      copy(first_->bytes, 0);
      continue;
    }
    VARVE_ASSIGN(const WindowPtr window, window_at(at, buffer.size() - done));
    copy(window->bytes, window->offset);
  }
  return done;
}

WindowCache::WindowPtr WindowCache::find(std::uint64_t offset) const {
  auto behind = windows_.upper_bound(offset);
  if (behind == windows_.begin()) {
    return nullptr;
  }
  const WindowPtr& window = std::prev(behind)->second;
  return offset < window->end() ? window : nullptr;
}

Result<WindowCache::WindowPtr> WindowCache::window_at(std::uint64_t offset,
                                                      std::uint64_t wanted_bytes) {
  std::unique_lock lock(mutex_);
  WindowPtr window = find(offset);
  if (window == nullptr) {
    window = begin_window(offset, wanted_bytes);
    lock.unlock();
    fetch(window);
    lock.lock();
  }
  window->used = ++clock_;
  if (!window->thrown) {
    read_ahead_of(window);
  }
  while (!arrived_.wait_for(lock, base::k_interrupt_interval, [&] { return window->done; })) {
    lock.unlock();
    base::interruption_point();
    lock.lock();
  }
  if (window->thrown) {
    std::rethrow_exception(window->thrown);
  }
  if (window->error) {
    return std::unexpected(*window->error);
  }
  return window;
}

// Under the lock.
WindowCache::WindowPtr WindowCache::begin_window(std::uint64_t offset, std::uint64_t wanted_bytes) {
  auto window = std::make_shared<Window>();
  window->used = ++clock_;
  WindowPtr before;
  if (const auto after = windows_.upper_bound(offset); after != windows_.begin()) {
    before = std::prev(after)->second;
    before = offset - before->end() <= k_max_skip_bytes ? before : nullptr;
  }
  if (before != nullptr) {
    wanted_bytes += offset - before->end();
    offset = before->end();
  }
  window->offset = offset;
  window->in_a_row = before != nullptr ? before->in_a_row + 1 : 0;
  std::uint64_t length =
      std::max(before != nullptr ? 2 * before->length : k_first_window_bytes, wanted_bytes);
  length = std::min({length, k_largest_window_bytes, generation().size_bytes - offset});
  // Reading ahead stops at what was fetched before, such as a footer that has been evicted since.
  if (const auto known = starts_.upper_bound(offset); known != starts_.end()) {
    length = std::min(length, std::max(*known - offset, wanted_bytes));
  }
  if (const std::uint64_t end = expected_end_; end > offset) {
    length = std::min(length, std::max(end - offset, wanted_bytes));
  }
  starts_.insert(offset);
  const auto next = windows_.lower_bound(offset);
  if (next != windows_.end()) {
    length = std::min(length, next->first - offset);
  }
  window->length = length;
  windows_[offset] = window;  // from here on nothing may throw: others may wait for it
  make_room();
  return window;
}

void WindowCache::fetch(const WindowPtr& window) {
  Result<std::string> bytes;
  std::exception_ptr thrown;
  try {
    bytes = closed_ ? Result<std::string>(fail(ErrorCode::io, "cancelled", "the file was closed"))
                    : source_->range(name_, generation(), window->offset, window->length, &closed_);
  } catch (...) {
    thrown = std::current_exception();
  }
  {
    const std::lock_guard lock(mutex_);
    window->thrown = thrown;
    if (bytes) {
      window->bytes = *std::move(bytes);
    } else {
      window->error = std::move(bytes).error();
    }
    const auto mine = windows_.find(window->offset);
    if ((thrown || window->error) && mine != windows_.end() && mine->second == window) {
      windows_.erase(mine);  // whoever asks again makes another attempt
    }
    window->done = true;
  }
  arrived_.notify_all();
}

// Under the lock.
void WindowCache::read_ahead_of(const WindowPtr& window) {
  WindowPtr last = window;
  for (unsigned i = 0; i < k_windows_ahead && window->in_a_row >= k_sequential; ++i) {
    if (last->end() >= generation().size_bytes || last->end() == expected_end_) {
      return;
    }
    WindowPtr next = find(last->end());
    if (next == nullptr) {
      next = begin_window(last->end(), 0);
      bool queued = false;
      base::best_effort(
          [&] { queued = pool_.add([self = shared_from_this(), next] { self->fetch(next); }); });
      if (!queued) {
        windows_.erase(next->offset);  // its reader fetches it
        return;
      }
    }
    next->used = ++clock_;  // or it could be evicted before it is read
    last = next;
  }
}

// Under the lock: forgets the windows that were used longest ago.
void WindowCache::make_room() {
  std::uint64_t held = 0;
  for (const auto& [offset, window] : windows_) {
    held += window->length;
  }
  while (held > k_most_held_bytes) {
    auto oldest = windows_.end();
    for (auto it = windows_.begin(); it != windows_.end(); ++it) {
      if (it->second->done &&
          (oldest == windows_.end() || it->second->used < oldest->second->used)) {
        oldest = it;
      }
    }
    if (oldest == windows_.end()) {
      return;
    }
    held -= oldest->second->length;
    windows_.erase(oldest);
  }
}

}  // namespace varve::serve
