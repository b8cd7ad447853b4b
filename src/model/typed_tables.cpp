// SPDX-License-Identifier: MIT OR Apache-2.0
#include "model/typed_tables.hpp"

#include "model/descriptor.hpp"

namespace varve::model {

Result<std::vector<TypedTable>> typed_tables(const Format& format,
                                             const TypedTables::Options& options) {
  const auto list = format.descriptor().typed_tables.list;
  return list != nullptr ? list(options) : std::vector<TypedTable>();
}

Result<Face> choose_table(const Format& format, const std::string& name,
                          TypedTables::Options& options) {
  if (name == "log" || name == "state") {
    return name == "log" ? Face::log : Face::state;
  }
  VARVE_ASSIGN(const auto tables, typed_tables(format, options));
  std::string names = "log, state";
  for (const TypedTable& table : tables) {
    if (table.name == name) {
      options[k_table_option] = name;
      return table.face;
    }
    names += ", " + table.name;
  }
  return fail(ErrorCode::invalid_argument, k_table_option,
              "no such table: " + name + "; this store has " + names);
}

}  // namespace varve::model
