// SPDX-License-Identifier: MIT OR Apache-2.0
#include "io/zero_ahead.hpp"

#include <algorithm>
#include <array>
#include <utility>

namespace varve::io {

namespace {

constexpr std::size_t k_zeros_bytes = std::size_t{64} << 10;
// Never written. A constant would take its full size in every program file.
std::array<std::byte, k_zeros_bytes> g_zeros{};

}  // namespace

Result<void> write_zeros(File& file, std::uint64_t offset, std::uint64_t length) {
  while (length > 0) {
    const auto count = static_cast<std::size_t>(std::min<std::uint64_t>(length, k_zeros_bytes));
    VARVE_TRY(file.write_at(std::span(g_zeros).first(count), offset));
    offset += count;
    length -= count;
  }
  return {};
}

Result<void> ZeroAhead::reserve(File& file, std::uint64_t end_bytes) {
  if (end_bytes <= filled_bytes_) {
    return {};
  }
  if (end_bytes > limit_bytes_) {
    return fail(ErrorCode::limit, "limit", "the log would exceed the maximum size of its file",
                file.path());
  }
  const std::uint64_t ahead = std::min(limit_bytes_ - filled_bytes_, step_bytes_);
  const std::uint64_t target = std::max(end_bytes, filled_bytes_ + ahead);
  // A write that finds the disk full would end the use of the file; asking for the room does not.
  const std::uint64_t from = std::exchange(filled_bytes_, target);
  auto allocated = file.allocate(from, target - from);
  if (allocated) {
    return write_zeros(file, from, target - from);
  }
  return file.poisoned() ? std::move(allocated) : Result<void>();
}

}  // namespace varve::io
