// SPDX-License-Identifier: MIT OR Apache-2.0
#include "model/typed_tables.hpp"

#include <utility>

#include "model/descriptor.hpp"
#include "model/table_names.hpp"

namespace varve::model {

Result<std::vector<TypedTable>> typed_tables(const Format& format,
                                             const TypedTables::Options& options) {
  const auto list = format.descriptor().typed_tables.list;
  return list != nullptr ? list(options) : std::vector<TypedTable>();
}

Result<std::vector<std::string>> tables_of_collection(const Format& format,
                                                      const std::string& collection,
                                                      TypedTables::Options options) {
  options[k_tables_of_option] = collection;
  VARVE_ASSIGN(auto tables, typed_tables(format, options));
  std::vector<std::string> names;
  names.reserve(tables.size());
  for (TypedTable& table : tables) {
    names.push_back(std::move(table.name));
  }
  return names;
}

Result<std::string> short_table_name(const Format& format, const std::string& name,
                                     const TypedTables::Options& options) {
  if (!is_collection_name(name) || format.descriptor().typed_tables.list == nullptr) {
    return name;
  }
  VARVE_ASSIGN(const auto names, tables_of_collection(format, name, options));
  if (names.empty()) {
    return fail(ErrorCode::invalid_argument, k_table_option,
                "no such table: " + name + "; pass the lexicon of that record type with --lexicon");
  }
  return names.front();
}

Result<Face> choose_table(const Format& format, const std::string& name,
                          TypedTables::Options& options) {
  if (name == "log" || name == "state") {
    return name == "log" ? Face::log : Face::state;
  }
  VARVE_ASSIGN(const std::string wanted, short_table_name(format, name, options));
  VARVE_ASSIGN(const auto tables, typed_tables(format, options));
  std::string names = "log, state";
  for (const TypedTable& table : tables) {
    if (table.name == wanted) {
      options[k_table_option] = wanted;
      return table.face;
    }
    names += ", " + table.name;
  }
  return fail(ErrorCode::invalid_argument, k_table_option,
              "no such table: " + name + "; this store has " + names);
}

}  // namespace varve::model
