// SPDX-License-Identifier: MIT OR Apache-2.0
#include <algorithm>
#include <cstring>

#include "base/apart.hpp"
#include "base/compression.hpp"

namespace varve::base {

std::byte* Buffer::reserve(std::size_t capacity) {
  if (capacity <= capacity_) {
    return data_;
  }
  // Some more than asked for, so that a row of slightly larger units does not reallocate each time.
  capacity = std::max(capacity, capacity_ + capacity_ / 4);
  // Short buffers of two threads share no cache line.
  // new[] without initialisation: the decoder overwrites what it uses.
  auto memory = std::make_unique_for_overwrite<std::byte[]>(capacity + 16 + k_apart_bytes);
  std::byte* data = memory.get();
  while ((reinterpret_cast<std::uintptr_t>(data) + misalign_) % 8 != 0) {
    ++data;
  }
  if (size_ != 0) {
    std::memcpy(data, data_, size_);
  }
  memory_ = std::move(memory);
  data_ = data;
  capacity_ = capacity;
  return data_;
}

}  // namespace varve::base
