// SPDX-License-Identifier: MIT OR Apache-2.0
// What a program without the product documents has in its place.
#include "absent/absent_format.hpp"
#include "kladde/detect.hpp"
#include "kladde/format.hpp"

namespace varve {

const Format& kladde::format() {
  static const absent::AbsentFormat entry(
      "kladde", detect_store, {.missing_product = "documents", .may_be_one_file = true});
  return entry;
}

}  // namespace varve
