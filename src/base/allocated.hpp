// SPDX-License-Identifier: MIT OR Apache-2.0
// C libraries report a lack of memory as a value, which must not be taken for anything else.
#pragma once

#include <cerrno>
#include <new>

namespace varve::base {

// Returns the pointer that a constructor of a C library gave; throws std::bad_alloc if it is null.
template <class T>
T* allocated(T* made) {
  if (made == nullptr) {
    throw std::bad_alloc();
  }
  return made;
}

// For a constructor that also returns null for invalid input. Returns make(), but throws
// std::bad_alloc if that is null after malloc has failed.
template <class Make>
auto allocated_or_refused(Make make) {
  errno = 0;
  auto* const made = make();
  return errno == ENOMEM ? allocated(made) : made;
}

}  // namespace varve::base
