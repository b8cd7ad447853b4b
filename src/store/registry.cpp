// SPDX-License-Identifier: MIT OR Apache-2.0
// The registration table: the one place where the format-neutral code names the formats.
#include <vector>

#include "arena/commands/view.hpp"
#include "jss/commands/view.hpp"
#include "jss/sql_names.hpp"
#include "kladde/commands/view.hpp"
#include "store/open.hpp"
#include "store/sql_names.hpp"
#include "tay/commands/view.hpp"
#include "varve/store.hpp"

namespace varve {

std::span<const Format* const> formats() {
  static const std::vector<const Format*> table = {
      &arena::format(),
      &kladde::format(),
      &tay::format(),
      &jss::format(),
  };
  return table;
}

model::SqlNames store::sql_names(const Format& format) {
  // By name, since a format may come with other ways to its stores (a remote archive).
  if (format.name() == jss::format().name()) {
    return jss::sql_names();
  }
  if (format.name() == tay::format().name()) {
    return tay::sql_names();
  }
  return format.name() == kladde::format().name() ? kladde::sql_names() : model::SqlNames();
}

bool store::owns_directory(const Format& format) { return format.name() == tay::format().name(); }

}  // namespace varve
