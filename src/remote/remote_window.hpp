// SPDX-License-Identifier: MIT OR Apache-2.0
// The bytes of one generation of a remote file, as far as somebody has asked for them: a bounded
// cache of stretches ("windows"). What is read here and there costs small requests; what is read in
// order comes in ever larger windows, the next ones already on their way.
#pragma once

#include <atomic>
#include <condition_variable>
#include <cstdint>
#include <deque>
#include <exception>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <thread>
#include <vector>

#include "remote/remote_source.hpp"

namespace varve::serve {

// A few threads that fetch ahead.
class FetchPool {
 public:
  explicit FetchPool(unsigned threads) : wanted_threads_(threads) {}
  FetchPool(const FetchPool&) = delete;
  FetchPool& operator=(const FetchPool&) = delete;
  ~FetchPool();
  // False if there is no thread to run it. The job must not throw.
  bool add(std::function<void()> job);

 private:
  void run();
  unsigned wanted_threads_;
  std::mutex mutex_;
  std::condition_variable ready_;
  bool stopping_ = false;
  std::deque<std::function<void()>> jobs_;
  std::vector<std::jthread> threads_;  // started with the first job
};

// Thread-safe. Kept by shared pointers, since fetches may outlive the reader that asked for them;
// the pool outlives all of them.
class WindowCache : public std::enable_shared_from_this<WindowCache> {
 public:
  // `first`: what a probe has brought: the generation and its first bytes, or all of them.
  WindowCache(std::shared_ptr<RemoteSource> source, FetchPool& pool, std::string name,
              std::shared_ptr<const RangeAnswer> first);

  const Generation& generation() const { return first_->generation; }
  // Reads up to buffer.size() bytes at `offset`; fewer only at the end of the file.
  Result<std::size_t> read_at(std::span<std::byte> buffer, std::uint64_t offset);
  // The reader will probably stop at `offset`, so nothing past it is fetched in advance.
  void expect_end(std::uint64_t offset) { expected_end_ = offset; }
  // Nobody reads any more: fetches that are on their way are given up.
  void close() { closed_ = true; }

 private:
  struct Window {
    std::uint64_t offset = 0;
    std::uint64_t length = 0;
    bool done = false;
    std::string bytes;
    std::optional<Error> error;
    std::exception_ptr thrown;
    std::uint64_t used = 0;  // by the clock below
    unsigned in_a_row = 0;   // windows right before it, each read on into the next

    std::uint64_t end() const { return offset + length; }
  };
  using WindowPtr = std::shared_ptr<Window>;

  Result<WindowPtr> window_at(std::uint64_t offset, std::uint64_t wanted_bytes);
  WindowPtr find(std::uint64_t offset) const;
  WindowPtr begin_window(std::uint64_t offset, std::uint64_t wanted_bytes);
  void fetch(const WindowPtr& window);
  void read_ahead_of(const WindowPtr& window);
  void make_room();

  std::shared_ptr<RemoteSource> source_;
  FetchPool& pool_;
  std::string name_;
  std::shared_ptr<const RangeAnswer> first_;
  std::atomic<bool> closed_ = false;
  std::atomic<std::uint64_t> expected_end_ = 0;
  std::mutex mutex_;
  std::condition_variable arrived_;
  std::map<std::uint64_t, WindowPtr> windows_;  // by offset; they do not overlap
  std::set<std::uint64_t> starts_;              // of all windows so far, also the evicted ones
  std::uint64_t clock_ = 0;
};

}  // namespace varve::serve
