// SPDX-License-Identifier: MIT OR Apache-2.0
// A file whose length went wrong has a hole of any size. Salvage lists it, and does not fill a disk
// with its zeros.
#pragma once

#include <string_view>
#include <vector>

#include "varve/file_system.hpp"
#include "varve/salvage.hpp"

namespace varve::model {

// The unit of a range that is nothing but a hole; it is not saved.
inline constexpr std::string_view k_hole_unit = "hole";

// A range of `file` in parts: each hole of 64 MiB or more, and what lies between them. The first
// part counts the range's records.
Result<std::vector<SalvageRange>> split_at_long_holes(const io::File& file,
                                                      const SalvageRange& range);

}  // namespace varve::model
