// SPDX-License-Identifier: MIT OR Apache-2.0
#include "base/ensure.hpp"

#include <string>

#include "base/format.hpp"

namespace varve::base {

std::unexpected<Error> broken_invariant(const char* condition, const char* file, int line) {
  return fail(
      ErrorCode::poisoned, std::string(k_broken_invariant),
      base::format("the change was stopped by a bug in Varve (`{}` is false at {}:{}); open "
                   "the store again, and report this message",
                   condition, file, line));
}

}  // namespace varve::base
