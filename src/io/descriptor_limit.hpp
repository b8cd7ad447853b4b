// SPDX-License-Identifier: MIT OR Apache-2.0
// Keeps parallel work and pinned files within the process's limit on open files.
#pragma once

#include <sys/resource.h>

#include <algorithm>
#include <atomic>
#include <cstdint>

namespace varve::io {

// The number of threads, from 1 to `threads`, that can each hold `files_per_thread` descriptors
// and leave some for the rest of the process.
inline unsigned threads_within_descriptor_limit(unsigned threads, unsigned files_per_thread) {
  constexpr rlim_t k_reserved = 16;
  rlimit limit{};
  if (::getrlimit(RLIMIT_NOFILE, &limit) != 0) {
    return threads;
  }
  const rlim_t spare = std::max(limit.rlim_cur, k_reserved) - k_reserved;
  return std::max(1U, static_cast<unsigned>(std::min<rlim_t>(threads, spare / files_per_thread)));
}

// Set by a program that lets may_keep_descriptor() raise its soft limit. A library must not do that
// unasked, because its host may use select().
inline std::atomic<bool> may_raise_descriptor_limit = false;

// Whether a descriptor with this number may stay open although it is not in use. The system assigns
// the lowest free number, so all callers together leave more than half of the limit to others.
inline bool may_keep_descriptor(std::uint64_t number) {
  constexpr rlim_t k_reserved = 32;
  const rlim_t needed = 2 * (number + k_reserved);
  rlimit limit{};
  if (::getrlimit(RLIMIT_NOFILE, &limit) != 0) {
    return false;
  }
  if (needed <= limit.rlim_cur) {
    return true;
  }
  limit.rlim_cur = limit.rlim_max;
  return may_raise_descriptor_limit && needed <= limit.rlim_max &&
         ::setrlimit(RLIMIT_NOFILE, &limit) == 0;
}

// The same for one of a few descriptors that matter most: it only has to leave enough for a read.
inline bool may_keep_essential_descriptor(std::uint64_t number) {
  constexpr rlim_t k_reserved = 32;
  rlimit limit{};
  return ::getrlimit(RLIMIT_NOFILE, &limit) == 0 && number + k_reserved < limit.rlim_cur;
}

}  // namespace varve::io
