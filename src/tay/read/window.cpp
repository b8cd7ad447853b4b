// SPDX-License-Identifier: MIT OR Apache-2.0
#include "tay/read/window.hpp"

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <utility>

#include "base/reasons.hpp"
#include "engine/files/tree_walk.hpp"

namespace varve::tay {

namespace {

constexpr std::size_t k_page_bytes = 4096;
constexpr std::size_t k_line_bytes = 64;

constexpr std::uint64_t round_up(std::uint64_t value, std::uint64_t step) {
  return (value + step - 1) / step * step;
}

}  // namespace

Result<std::unique_ptr<io::File>> open_listed(const io::Directory& directory,
                                              std::string_view path) {
  auto file = model::open_file_below(directory, std::string(path), io::OpenMode::read);
  if (!file && file.error().system_errno == ENOENT) {
    return fail(ErrorCode::locked, reasons::k_changed,
                "the file was removed while the store was being read, as a compaction does; try "
                "again",
                file.error().path);
  }
  return file;
}

Result<void> read_exactly(const io::File& file, std::uint64_t offset, std::span<std::byte> out) {
  VARVE_ASSIGN(const std::size_t got, file.read_at(out, offset));
  if (got != out.size()) {
    return fail(ErrorCode::locked, reasons::k_changed, "the file became shorter while it was read",
                file.path());
  }
  return {};
}

Result<void> check_same(const io::File& file, const io::FileIdentity& listed, bool may_grow) {
  VARVE_ASSIGN(const io::FileIdentity now, file.identity());
  const bool same_size =
      may_grow ? now.size_bytes >= listed.size_bytes : now.size_bytes == listed.size_bytes;
  if (!now.same_object(listed) || now.links != listed.links || !same_size) {
    return fail(ErrorCode::locked, reasons::k_changed,
                "the file was replaced or changed after it was listed", file.path());
  }
  return {};
}

// Keeps what the buffer already has from `offset` on, and reads on from there. Reads begin and end
// at pages of the file and land between cache lines, whatever was kept: where a copy begins on a
// line, the processor writes around the cache that the bytes are hashed from (12 % slower).
Result<void> Window::fill(std::uint64_t offset, std::size_t want) {
  const bool overlaps = offset >= begin_ && offset < begin_ + length_;
  const std::size_t kept = overlaps ? static_cast<std::size_t>(begin_ + length_ - offset) : 0;
  const std::byte* const kept_at = bytes_ + (length_ - kept);
  const std::uint64_t from = offset + kept;
  // No more than there is: a small store is opened without a large window.
  const std::uint64_t ahead = std::min(from + k_read_bytes, ahead_end_);
  const std::uint64_t to = round_up(std::max(offset + want, ahead), k_page_bytes);
  const auto count = static_cast<std::size_t>(std::min(to, end_) - from);
  const std::size_t needed = round_up(kept, k_line_bytes) + 2 * k_line_bytes + count;
  std::unique_ptr<std::byte[]> larger;
  if (capacity_ < needed) {
    capacity_ = needed + needed / 4;  // what is kept varies
    larger = std::make_unique_for_overwrite<std::byte[]>(capacity_);
  }
  std::byte* const space = larger ? larger.get() : buffer_.get();
  const auto address = reinterpret_cast<std::uintptr_t>(space) + kept;
  bytes_ = space + (round_up(address, k_line_bytes) + k_line_bytes / 2 - address);
  if (kept != 0) {
    std::memmove(bytes_, kept_at, kept);
  }
  if (larger) {
    buffer_ = std::move(larger);
  }
  begin_ = offset;
  length_ = kept;
  VARVE_TRY(read_exactly(*file_, from, {bytes_ + kept, count}));
  length_ += count;
  return {};
}

}  // namespace varve::tay
