// SPDX-License-Identifier: MIT OR Apache-2.0
#include "verbs/lines/memory_reserve.hpp"

#include <sys/mman.h>

#include <atomic>

namespace varve::cli {

namespace {

constexpr std::size_t k_max_reserve_bytes = std::size_t{64} << 20;
constexpr std::size_t k_min_reserve_bytes = std::size_t{2} << 20;
constexpr std::size_t k_memory_per_document_byte = 32;  // parsed, encoded and buffered

// The handler may run on any thread.
std::atomic<void*> g_reserve{nullptr};
std::atomic<std::size_t> g_reserve_bytes{0};

bool release_reserve() {
  void* reserve = g_reserve.exchange(nullptr);
  return reserve != nullptr && ::munmap(reserve, g_reserve_bytes) == 0;
}

void on_failed_allocation() {
  if (!release_reserve()) {
    throw std::bad_alloc();
  }
}

}  // namespace

MemoryReserve::MemoryReserve()
    : previous_(std::set_new_handler(on_failed_allocation)), bytes_(2 * k_max_reserve_bytes) {
  renew();
}

MemoryReserve::~MemoryReserve() {
  std::set_new_handler(previous_);
  release_reserve();
}

bool MemoryReserve::covers(std::size_t document_bytes) const {
  return g_reserve != nullptr && document_bytes <= bytes_ / k_memory_per_document_byte;
}

void MemoryReserve::renew() {
  while (g_reserve == nullptr && bytes_ > k_min_reserve_bytes) {
    bytes_ /= 2;
    void* mapped =
        ::mmap(nullptr, bytes_, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    if (mapped != MAP_FAILED) {
      g_reserve_bytes = bytes_;
      g_reserve = mapped;
    }
  }
}

}  // namespace varve::cli
