// SPDX-License-Identifier: MIT OR Apache-2.0
// An ArrowArray that is released on every way out of a scope.
#pragma once

#include "varve/arrow_abi.hpp"

namespace varve::output {

struct OwnedArrowArray {
  OwnedArrowArray() = default;
  OwnedArrowArray(const OwnedArrowArray&) = delete;
  OwnedArrowArray& operator=(const OwnedArrowArray&) = delete;
  ~OwnedArrowArray() {
    if (array.release != nullptr) {
      array.release(&array);
    }
  }

  ArrowArray array{};
};

}  // namespace varve::output
