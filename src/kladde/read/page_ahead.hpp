// SPDX-License-Identifier: MIT OR Apache-2.0
// Reads pages that follow each other ahead of the caller, on a second thread: what a long journal
// is read with.
#pragma once

#include <array>
#include <atomic>
#include <condition_variable>
#include <cstdint>
#include <exception>
#include <memory>
#include <mutex>
#include <optional>
#include <thread>
#include <vector>

#include "kladde/codec/layout.hpp"
#include "varve/file_system.hpp"

namespace varve::kladde {

inline constexpr std::uint64_t k_window_pages = 64;  // 256 KiB, the best size of a read

// Pages that were read in one call.
struct PageWindow {
  std::uint64_t first = 0;
  std::uint64_t count = 0;  // fewer than asked for only where the file ends
  std::unique_ptr<std::byte[]> bytes;
  std::vector<std::uint32_t> crcs;  // see PageReader::whole_crc(); empty if not wanted
  std::optional<Error> error;
};

class PageAhead {
 public:
  // Reads from page `first` on, up to `end`. `file` is not owned, and must take reads from two
  // threads at once.
  PageAhead(const io::File& file, std::uint64_t first, std::uint64_t end);
  ~PageAhead();
  PageAhead(const PageAhead&) = delete;
  PageAhead& operator=(const PageAhead&) = delete;

  // The next window, which is good until the next call; there must be one. Helps with the reading
  // while it is not there.
  const PageWindow& next();
  // Whether windows that are read from now on are hashed as well.
  void hash(bool wanted) { hash_.store(wanted, std::memory_order_relaxed); }

 private:
  static constexpr std::size_t k_windows = 6;  // 1.5 MiB
  struct Slot {
    PageWindow window;
    std::exception_ptr thrown;  // on the worker
    bool done = false;
  };

  Slot* claim();
  void fill(PageWindow& window) const;
  void work();

  const io::File& file_;
  std::uint64_t first_;
  std::uint64_t end_;
  std::atomic<bool> hash_ = false;
  std::mutex mutex_;  // guards what follows; a claimed slot belongs to its reader until it is done
  std::condition_variable room_;   // for the worker: a window may be read, or it is over
  std::condition_variable ready_;  // for the caller: a window was read
  std::array<Slot, k_windows> slots_;
  std::uint64_t begun_ = 0;  // windows that somebody reads or has read
  std::uint64_t given_ = 0;  // windows that the caller has had, the current one included
  bool stopping_ = false;
  std::jthread worker_;
};

}  // namespace varve::kladde
