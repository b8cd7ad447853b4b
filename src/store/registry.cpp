// SPDX-License-Identifier: MIT OR Apache-2.0
// The registration table: the one place where the format-neutral code names the formats.
#include <array>

#include "arena/format.hpp"
#include "jss/format.hpp"
#include "kladde/format.hpp"
#include "tay/format.hpp"
#include "varve/store.hpp"

namespace varve {

std::span<const Format* const> formats() {
  static const std::array table = {&arena::format(), &kladde::format(), &tay::format(),
                                   &jss::format()};
  return table;
}

}  // namespace varve
