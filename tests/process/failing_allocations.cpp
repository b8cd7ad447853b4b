// SPDX-License-Identifier: MIT OR Apache-2.0
#include "tests/process/failing_allocations.hpp"

#include <algorithm>
#include <atomic>
#include <cstdlib>
#include <new>

#include "tests/support.hpp"

namespace varve::test {

namespace {

std::atomic<bool> g_armed = false;
std::atomic<bool> g_lasting = false;
std::atomic<std::int64_t> g_successes_left = 0;

[[maybe_unused]] void* allocate_or_fail(std::size_t bytes) noexcept {
  if (g_armed) {
    const std::int64_t left = g_successes_left--;
    if (left == 0 || (left < 0 && g_lasting)) {
      return nullptr;
    }
  }
  return std::malloc(std::max<std::size_t>(bytes, 1));
}

}  // namespace

FailingAllocations::FailingAllocations(std::int64_t successes, bool lasting) {
  g_successes_left = successes;
  g_lasting = lasting;
  g_armed = true;
}

FailingAllocations::~FailingAllocations() { g_armed = false; }

bool FailingAllocations::struck() { return g_successes_left < 0; }
bool FailingAllocations::available() { return !thread_sanitized(); }

}  // namespace varve::test

#if defined(__SANITIZE_THREAD__)
#define VARVE_KEEP_OPERATOR_NEW
#elif defined(__has_feature)
#if __has_feature(thread_sanitizer)
#define VARVE_KEEP_OPERATOR_NEW
#endif
#endif

// Not inlined, or g++ would take free() for the wrong counterpart of new.
#ifndef VARVE_KEEP_OPERATOR_NEW
[[gnu::noinline]] void* operator new(std::size_t bytes) {
  void* const memory = varve::test::allocate_or_fail(bytes);
  if (memory == nullptr) {
    throw std::bad_alloc();
  }
  return memory;
}
[[gnu::noinline]] void* operator new[](std::size_t bytes) { return operator new(bytes); }
[[gnu::noinline]] void* operator new(std::size_t bytes, const std::nothrow_t&) noexcept {
  return varve::test::allocate_or_fail(bytes);
}
[[gnu::noinline]] void* operator new[](std::size_t bytes, const std::nothrow_t&) noexcept {
  return varve::test::allocate_or_fail(bytes);
}
[[gnu::noinline]] void operator delete(void* memory) noexcept { std::free(memory); }
[[gnu::noinline]] void operator delete[](void* memory) noexcept { std::free(memory); }
[[gnu::noinline]] void operator delete(void* memory, std::size_t) noexcept { std::free(memory); }
[[gnu::noinline]] void operator delete[](void* memory, std::size_t) noexcept { std::free(memory); }
#endif
