// SPDX-License-Identifier: MIT OR Apache-2.0
// A vector for large tables that are read at random. From 2 MiB on it asks the kernel for huge
// pages, without which nearly every access also misses the TLB.
#pragma once

#include <sys/mman.h>

#include <cstddef>
#include <memory>
#include <new>
#include <vector>

namespace varve::kladde {

template <class T>
struct HugePageAllocator {
  using value_type = T;
  static constexpr std::size_t k_huge_page_bytes = std::size_t{2} << 20;

  HugePageAllocator() = default;
  template <class U>
  HugePageAllocator(const HugePageAllocator<U>&) {}
  bool operator==(const HugePageAllocator&) const = default;

  T* allocate(std::size_t count) {
    if (count * sizeof(T) < k_huge_page_bytes) {
      return std::allocator<T>().allocate(count);
    }
    void* const memory = ::mmap(nullptr, mapped_bytes(count), PROT_READ | PROT_WRITE,
                                MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    if (memory == MAP_FAILED) {
      throw std::bad_alloc();
    }
    ::madvise(memory, mapped_bytes(count), MADV_HUGEPAGE);  // only a hint
    return static_cast<T*>(memory);
  }
  // Bytes are left uninitialised: their owner fills them.
  void construct(std::byte*) {}
  void deallocate(T* memory, std::size_t count) {
    if (count * sizeof(T) < k_huge_page_bytes) {
      std::allocator<T>().deallocate(memory, count);
    } else {
      ::munmap(memory, mapped_bytes(count));
    }
  }

 private:
  static std::size_t mapped_bytes(std::size_t count) {
    return (count * sizeof(T) + k_huge_page_bytes - 1) & ~(k_huge_page_bytes - 1);
  }
};

template <class T>
using LargeVector = std::vector<T, HugePageAllocator<T>>;

}  // namespace varve::kladde
