// SPDX-License-Identifier: MIT OR Apache-2.0
// Assertions that are compiled into every build and switched on at run time, so that the tests run
// the objects that ship. For a check that must also protect users, see base/ensure.hpp.
#pragma once

namespace varve::base {

// Whether VARVE_ASSERTIONS was 1 in the environment when the library was loaded.
extern const bool k_assertions_enabled;

// Prints the condition and its place, and aborts.
[[noreturn, gnu::cold]] void assertion_failed(const char* condition, const char* file,
                                              int line) noexcept;

}  // namespace varve::base

// Evaluates `condition` only when assertions are enabled.
#define VARVE_ASSERT(condition)                                                              \
  (__builtin_expect(::varve::base::k_assertions_enabled, 0) && !static_cast<bool>(condition) \
       ? ::varve::base::assertion_failed(#condition, __FILE__, __LINE__)                     \
       : void())
