// SPDX-License-Identifier: MIT OR Apache-2.0
#include "query/named_tables.hpp"

#include <algorithm>
#include <cctype>
#include <utility>

#include "base/format.hpp"
#include "model/descriptor.hpp"
#include "model/extra_columns.hpp"
#include "model/table_names.hpp"
#include "model/table_options.hpp"

namespace varve::query {

namespace {

StoreSource with_stored_tables(StoreSource source) {
  source.open.options[model::k_stored_tables_option] = source.path;
  return source;
}

}  // namespace

std::vector<std::string> table_warnings(const StoreSource& source) {
  return model::table_warnings(*source.format, with_stored_tables(source).open.options);
}

Result<std::vector<NamedTable>> named_tables(const StoreSource& source) {
  std::vector<NamedTable> tables;
  for (const model::NamedQuery& view : source.format->descriptor().sql.queries) {
    if (view.sql.empty()) {
      NamedTable& table = tables.emplace_back(NamedTable{std::string(view.name), source});
      table.source.open.options[table.name] = "1";
      table.source.takes_filters = false;
    }
  }
  const StoreSource own = with_stored_tables(source);
  VARVE_ASSIGN(const auto typed, model::typed_tables(*source.format, own.open.options));
  for (const model::TypedTable& one : typed) {
    NamedTable& table = tables.emplace_back(
        NamedTable{one.name, own, one.face == Face::log ? TableKind::log : TableKind::state});
    table.source.open.options[model::k_table_option] = one.name;
  }
  return tables;
}

StoreSource with_extra_columns(StoreSource source, std::string_view text) {
  std::string& named = source.open.options[model::k_extra_columns_option] = text;
  std::ranges::transform(named, named.begin(),
                         [](unsigned char c) { return static_cast<char>(std::tolower(c)); });
  return source;
}

Result<NamedTable> find_table(const StoreSource& source, const std::string& name) {
  std::string names;
  for (const TableKind kind : k_table_kinds) {
    if (name == to_text(kind)) {
      return NamedTable{name, source, kind};
    }
    names += (names.empty() ? "" : ", ") + std::string(to_text(kind));
  }
  VARVE_ASSIGN(auto tables, named_tables(source));
  VARVE_ASSIGN(
      const std::string wanted,
      model::short_table_name(*source.format, name, with_stored_tables(source).open.options));
  for (NamedTable& table : tables) {
    if (table.name == wanted) {
      return std::move(table);
    }
    names += ", " + table.name;
  }
  return fail(ErrorCode::invalid_argument, model::k_table_option,
              "unknown table '" + name + "'; use one of " + names);
}

std::vector<std::string> table_list(const StoreSource& source,
                                    const std::vector<NamedTable>& named) {
  std::vector<std::string_view> names;
  std::ranges::transform(k_table_kinds, std::back_inserter(names),
                         [](TableKind kind) { return to_text(kind); });
  for (const model::NamedQuery& view : source.format->descriptor().sql.queries) {
    if (!view.sql.empty()) {
      names.push_back(view.name);
    }
  }
  std::ranges::transform(named, std::back_inserter(names), &NamedTable::name);
  return {names.begin(), names.end()};
}

std::string table_names(const StoreSource& source, const std::vector<NamedTable>& named) {
  return base::join(table_list(source, named), ", ");
}

bool may_name(std::string_view statement, std::string_view name) {
  return !std::ranges::search(statement, name, {}, [](unsigned char c) {
            return static_cast<char>(std::tolower(c));
          }).empty();
}

std::optional<NamedTable> log_with_number(const StoreSource& source, std::string_view statement) {
  const std::string name(to_text(TableKind::log));
  if (may_name(statement, name) && may_name(statement, model::k_number_column) &&
      std::ranges::count(source.format->filters(), model::k_number_column, &FilterSpec::name) !=
          0) {
    return NamedTable{name, source, TableKind::log};
  }
  return std::nullopt;
}

}  // namespace varve::query
