// SPDX-License-Identifier: MIT OR Apache-2.0
#include "model/typed_tables.hpp"

#include <set>
#include <utility>

#include "model/descriptor.hpp"
#include "model/table_names.hpp"
#include "model/table_options.hpp"

namespace varve::model {

Result<std::vector<TypedTable>> typed_tables(const Format& format,
                                             const TypedTables::Options& options) {
  const auto list = format.descriptor().typed_tables.list;
  return list != nullptr ? list(options) : std::vector<TypedTable>();
}

namespace {

Result<std::vector<std::string>> listed_names(const Format& format, TypedTables::Options options,
                                              const char* question, const std::string& value) {
  options[question] = value;
  VARVE_ASSIGN(auto tables, typed_tables(format, options));
  std::vector<std::string> names;
  names.reserve(tables.size());
  for (TypedTable& table : tables) {
    names.push_back(std::move(table.name));
  }
  return names;
}

}  // namespace

void use_stored_tables(const Format& format, const std::string& path,
                       TypedTables::Options& options) {
  if (format.descriptor().typed_tables.list != nullptr) {
    options[k_stored_tables_option] = path;
  }
}

Result<std::vector<std::string>> tables_of_collection(const Format& format,
                                                      const std::string& collection,
                                                      TypedTables::Options options) {
  return listed_names(format, std::move(options), k_tables_of_option, collection);
}

std::vector<std::string> table_warnings(const Format& format, TypedTables::Options options) {
  return listed_names(format, std::move(options), k_table_warnings_option, "")
      .value_or(std::vector<std::string>());
}

Result<std::vector<std::string>> select_tables(const Format& format,
                                               const std::vector<std::string>& given,
                                               TypedTables::Options& options) {
  std::set<std::string> named_types;
  for (const std::string& one : given) {
    if (const std::size_t sign = one.find('='); sign != std::string::npos) {
      std::string& fixed = options[k_fixed_names_option];
      fixed.append(fixed.empty() ? 0 : 1, k_value_separator).append(one);
      named_types.insert(one.substr(sign + 1));
    }
  }
  std::vector<std::string> names;
  for (const std::string& one : given) {
    if (!is_table_pattern(one) || one.contains('=')) {
      names.push_back(one.substr(0, one.find('=')));
      continue;
    }
    VARVE_ASSIGN(const auto types, listed_names(format, options, k_types_in_option, one));
    if (types.empty()) {
      return fail(ErrorCode::invalid_argument, k_table_option,
                  "no record type of the lexicons matches --table '" + one + "'");
    }
    for (const std::string& type : types) {
      if (named_types.insert(type).second) {
        names.push_back(type);
      }
    }
  }
  return names;
}

bool is_fixed_name(const std::string& name, const TypedTables::Options& options) {
  const auto fixed = options.find(k_fixed_names_option);
  return fixed != options.end() &&
         (k_value_separator + fixed->second).contains(k_value_separator + name + '=');
}

Result<std::string> short_table_name(const Format& format, const std::string& name,
                                     const TypedTables::Options& options) {
  if (!is_collection_name(name) || format.descriptor().typed_tables.list == nullptr) {
    return name;
  }
  VARVE_ASSIGN(const auto names, tables_of_collection(format, name, options));
  if (names.empty()) {
    return fail(
        ErrorCode::invalid_argument, k_table_option,
        "no such table: " + name +
            "; pass the lexicon of that record type with --lexicon, or to a feed with --app");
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
