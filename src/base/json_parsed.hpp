// SPDX-License-Identifier: MIT OR Apache-2.0
#pragma once

#include <simdjson.h>

#include <new>

namespace varve::base {

// Passes on the outcome of parsing, but throws std::bad_alloc if simdjson ran out of memory, so
// that valid JSON is never called invalid.
inline simdjson::error_code parsed(simdjson::error_code outcome) {
  if (outcome == simdjson::MEMALLOC) {
    throw std::bad_alloc();
  }
  return outcome;
}

}  // namespace varve::base
