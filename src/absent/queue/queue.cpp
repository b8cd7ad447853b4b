// SPDX-License-Identifier: MIT OR Apache-2.0
// What a program without the product queue has in its place.
#include "absent/absent_format.hpp"
#include "tay/codec/entries.hpp"
#include "tay/detect.hpp"
#include "tay/format.hpp"

namespace varve {

const Format& tay::format() {
  static const absent::AbsentFormat entry(
      "tay", detect_store,
      {.missing_product = "queue", .owns_directory = true, .entries = k_entries});
  return entry;
}

}  // namespace varve
