// SPDX-License-Identifier: MIT OR Apache-2.0
// C libraries report a lack of memory as a value, which must not be taken for anything else.
#pragma once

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

}  // namespace varve::base
