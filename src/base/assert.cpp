// SPDX-License-Identifier: MIT OR Apache-2.0
#include "base/assert.hpp"

#include <cstdio>
#include <cstdlib>
#include <string_view>

namespace varve::base {

const bool k_assertions_enabled = []() noexcept {
  const char* value = std::getenv("VARVE_ASSERTIONS");
  return value != nullptr && std::string_view(value) == "1";
}();

void assertion_failed(const char* condition, const char* file, int line) noexcept {
  (void)std::fprintf(stderr, "%s:%d: assertion failed: %s\n", file, line, condition);
  std::abort();
}

}  // namespace varve::base
