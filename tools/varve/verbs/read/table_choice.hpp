// SPDX-License-Identifier: MIT OR Apache-2.0
#pragma once

#include <sstream>
#include <string>

#include "cli/arguments.hpp"
#include "store/change_feed.hpp"

namespace varve::cli {

// --table and --columns of a command that follows tables.
inline store::TableChoice table_choice(const Arguments& arguments) {
  store::TableChoice choice{arguments.values("table")};
  std::istringstream list(arguments.value("columns"));
  for (std::string name; std::getline(list, name, ',');) {
    choice.columns.push_back(name);
  }
  return choice;
}

}  // namespace varve::cli
