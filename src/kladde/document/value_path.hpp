// SPDX-License-Identifier: MIT OR Apache-2.0
// Adds the path of an invalid value to its error, as in "/mods/3/name: a string must be UTF-8".
// References and codecs keep no path, so that it costs nothing until there is an error.
#pragma once

#include <optional>
#include <string>

#include "kladde/document/value_place.hpp"

namespace varve::kladde::detail {

// A value that could not be stored, and where it was meant to go.
struct RefusedValue {
  // The stored value that it replaces or is added to; none for a new root. It must still exist.
  std::optional<Spot> spot;
  std::uint32_t spot_type = 0;
  std::string step = {};  // from there to the value, such as "/3"
  // Without them the path ends at the value, instead of leading into it.
  std::optional<Encoder> encoder = std::nullopt;
  std::uint32_t type = 0;
};

// Returns other errors than an invalid string or enumerator unchanged. It encodes the value again,
// and searches the document for the spot.
std::unexpected<Error> with_value_path(Error error, const Heap& heap, const RefusedValue& value);

}  // namespace varve::kladde::detail
