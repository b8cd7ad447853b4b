// SPDX-License-Identifier: MIT OR Apache-2.0
// What a program without the product log has in its place.
#include "absent/absent_format.hpp"
#include "arena/codec/entries.hpp"
#include "arena/detect.hpp"
#include "arena/format.hpp"
#include "base/library_versions.hpp"

namespace varve {

const Format& arena::format() {
  static const absent::AbsentFormat entry("arena", detect_store,
                                          {.missing_product = "log", .entries = k_entries});
  return entry;
}

std::string_view base::lz4_version() { return {}; }

}  // namespace varve
