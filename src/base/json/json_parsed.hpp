// SPDX-License-Identifier: MIT OR Apache-2.0
#pragma once

#include <simdjson.h>

#include <new>
#include <string_view>

#include "base/allocated.hpp"

namespace varve::base {

// Passes on the outcome of parsing, but throws std::bad_alloc if simdjson ran out of memory, so
// that valid JSON is never called invalid.
inline simdjson::error_code parsed(simdjson::error_code outcome) {
  if (outcome == simdjson::MEMALLOC) {
    throw std::bad_alloc();
  }
  return outcome;
}

// A copy for simdjson. Throws std::bad_alloc where its constructor would leave a null pointer.
inline simdjson::padded_string padded_json(std::string_view text) {
  simdjson::padded_string copy(text.size());
  text.copy(allocated(copy.data()), text.size());
  return copy;
}

}  // namespace varve::base
