// SPDX-License-Identifier: MIT OR Apache-2.0
// An assertion that stays on in release builds, for the invariants of writers and swaps. It is for
// Varve's own mistakes: no file's bytes and no caller's argument may be able to reach one.
#pragma once

#include <string_view>

#include "varve/result.hpp"

namespace varve::base {

inline constexpr std::string_view k_broken_invariant = "broken_invariant";

// An error with ErrorCode::poisoned and the reason k_broken_invariant.
[[gnu::cold]] std::unexpected<Error> broken_invariant(const char* condition, const char* file,
                                                      int line);

}  // namespace varve::base

// Returns an error from the enclosing function unless `condition` is true. It never aborts the host
// program. When the error leaves io::WriterGuard::run, the writer is poisoned.
#define VARVE_ENSURE(condition)                                                                 \
  do {                                                                                          \
    if (const bool varve_ensured = static_cast<bool>(condition); !varve_ensured) [[unlikely]] { \
      return ::varve::base::broken_invariant(#condition, __FILE__, __LINE__);                   \
    }                                                                                           \
  } while (false)
