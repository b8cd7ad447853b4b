// SPDX-License-Identifier: MIT OR Apache-2.0
#pragma once

#include <algorithm>
#include <sstream>
#include <string>
#include <vector>

#include "cli/arguments.hpp"
#include "cli/session.hpp"
#include "model/table_names.hpp"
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

// Resolves patterns and NAME=NSID, which changes `options`, and warns of doubtful lexicons. Without
// --lexicon, the tables are those of the store at `path`.
inline Result<std::vector<std::string>> select_tables(const Session& session, const Format& format,
                                                      const std::string& path,
                                                      const std::vector<std::string>& given,
                                                      model::TypedTables::Options& options) {
  // The stored tables have their names already, so NAME=NSID concerns the built-in ones.
  if (std::ranges::none_of(given, [](const std::string& name) { return name.contains('='); })) {
    model::use_stored_tables(format, path, options);
  }
  VARVE_ASSIGN(auto names, model::select_tables(format, given, options));
  for (const std::string& warning : model::table_warnings(format, options)) {
    session.warn_once(warning);
  }
  return names;
}

}  // namespace varve::cli
