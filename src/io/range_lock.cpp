// SPDX-License-Identifier: MIT OR Apache-2.0
#include "io/range_lock.hpp"

#include <fcntl.h>

#include "io/system_file.hpp"

namespace varve::io {

namespace {

// Far past any data, where no other use of record locks reaches on purpose.
constexpr std::uint64_t k_signals_begin = std::uint64_t{1} << 62;

struct flock signal_range(short type, std::uint64_t from, std::uint64_t length) {
  struct flock range{};
  range.l_type = type;
  range.l_whence = SEEK_SET;
  range.l_start = static_cast<off_t>(k_signals_begin + from);
  range.l_len = static_cast<off_t>(length);
  return range;
}

}  // namespace

RangeLocks::RangeLocks(const File& file) : descriptor_(descriptor_of(file)) {}
RangeLocks::RangeLocks(const Directory& directory) : descriptor_(descriptor_of(directory)) {}

bool RangeLocks::hold(std::uint64_t signal) const {
  auto range = signal_range(F_RDLCK, signal, 1);
  return descriptor_ && signal < k_signals_begin && ::fcntl(*descriptor_, F_OFD_SETLK, &range) == 0;
}

void RangeLocks::release_all() const {
  auto range = signal_range(F_UNLCK, 0, 0);
  if (descriptor_) {
    ::fcntl(*descriptor_, F_OFD_SETLK, &range);
  }
}

bool RangeLocks::held_elsewhere(std::uint64_t from, std::uint64_t to) const {
  auto range = signal_range(F_WRLCK, from, to - from);
  // A lock on the whole file is some other program's, and no signal.
  return descriptor_ && from < to && to <= k_signals_begin &&
         ::fcntl(*descriptor_, F_OFD_GETLK, &range) == 0 && range.l_type == F_RDLCK &&
         range.l_len == 1;
}

}  // namespace varve::io
