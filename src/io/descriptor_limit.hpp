// SPDX-License-Identifier: MIT OR Apache-2.0
// Keeps parallel work within the process's limit on open files.
#pragma once

#include <sys/resource.h>

#include <algorithm>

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

}  // namespace varve::io
