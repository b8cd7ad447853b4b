// SPDX-License-Identifier: MIT OR Apache-2.0
#include "engine/patched_clone.hpp"

#include <algorithm>
#include <cstring>

#include "base/assert.hpp"

namespace varve::model {

Result<void> PatchedClone::read_next(std::size_t count) {
  old_.resize(count);
  if (!is_given_up_ && clone_.read_at(old_, end_) != count) {
    // The unreadable block must not stay in the new file, even where the current one has zeros.
    VARVE_TRY(clone_.truncate(end_));
    VARVE_TRY(clone_.truncate(length_));
    is_given_up_ = has_written_ = true;
  }
  if (is_given_up_) {
    std::ranges::fill(old_, std::byte{0});
  }
  return {};
}

Result<void> PatchedClone::add(base::ByteSpan bytes) {
  VARVE_ASSERT(end_ + bytes.size() <= length_);
  VARVE_TRY(read_next(bytes.size()));
  std::size_t unwritten = 0;  // the start of the run of blocks that differ
  const auto write_until = [&](std::size_t end) -> Result<void> {
    if (unwritten == end) {
      return {};
    }
    has_written_ = true;
    return clone_.write_at(bytes.subspan(unwritten, end - unwritten), end_ + unwritten);
  };
  for (std::size_t at = 0; at < bytes.size();) {
    const std::size_t count =
        std::min<std::uint64_t>(bytes.size() - at, k_block_bytes - (end_ + at) % k_block_bytes);
    if (std::memcmp(&old_[at], &bytes[at], count) == 0) {
      VARVE_TRY(write_until(at));
      unwritten = at + count;
    }
    at += count;
  }
  VARVE_TRY(write_until(bytes.size()));
  end_ += bytes.size();
  return {};
}

}  // namespace varve::model
