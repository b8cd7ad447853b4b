// SPDX-License-Identifier: MIT OR Apache-2.0
#include "database/schema/table_binding.hpp"

#include <algorithm>
#include <cctype>
#include <string>
#include <utility>
#include <vector>

#include "model/option_values.hpp"
#include "model/table_names.hpp"

namespace varve::database {

namespace {

class TableBinder {
 public:
  TableBinder(const Format& format, const DatabaseOptions& options,
              const model::TypedTables::Options& definitions, Database& database)
      : format_(format), options_(options), definitions_(definitions), database_(database) {}

  Result<BoundTables> run(const store::TableChoice& asked) {
    VARVE_ASSIGN(stored_, read_stored_tables(database_, options_.prefix));
    BoundTables bound{asked};
    for (std::string& name : bound.choice.tables) {
      VARVE_TRY(bind(name, bound));
    }
    return bound;
  }

 private:
  struct BoundTable {
    std::string name;    // in the database, without the prefix
    std::string source;  // in the store
  };

  // Empty if the database has no such table.
  std::string stored_type(const std::string& name) const {
    const auto found = stored_.find(stored_table_name(options_.prefix, name));
    return found != stored_.end() ? found->second : "";
  }

  Result<void> bind(std::string& name, BoundTables& bound) {
    const bool is_fixed = model::is_fixed_name(name, definitions_);
    const bool is_nsid = model::is_collection_name(name);
    std::string type = is_nsid ? name : stored_type(name);
    if (is_fixed) {
      VARVE_ASSIGN(type, type_that_yields(name));
    } else if (type.empty()) {
      VARVE_ASSIGN(type, earlier_type(name));
    }
    if (type.empty()) {
      return {};
    }
    VARVE_ASSIGN(auto sources, model::tables_of_collection(format_, type, definitions_));
    if (is_fixed) {
      sources = {name};
    } else if (sources.empty() || std::ranges::count(sources, name) != 0) {
      return {};
    }
    // A built-in table never loses its name, so a displaced one is a lexicon's.
    BoundTable table{name, sources.back()};
    if (is_nsid || is_fixed) {
      VARVE_ASSIGN(table, bind_collection(type, sources));
      bound.new_names[table.name] = table.source;
    }
    name = table.name;
    bound.choice.sources[table.name] = table.source;
    return {};
  }

  // The type of a fixed name, if that cannot have the name for now; otherwise empty.
  Result<std::string> type_that_yields(const std::string& name) const {
    std::string type;
    for (const std::string& pair :
         model::option_values(definitions_, model::k_fixed_names_option)) {
      type = pair.starts_with(name + '=') ? pair.substr(name.size() + 1) : type;
    }
    const std::string holder = stored_type(name);
    if (!is_app_ || holder == type) {
      return "";
    }
    if (holder.empty()) {
      return has_table_of(type) ? type : "";
    }
    VARVE_ASSIGN(const bool is_held, is_current(holder));
    return is_held ? "" : type;
  }

  // The type that had the name in a lost database, unless it is a former one; otherwise empty.
  Result<std::string> earlier_type(const std::string& name) const {
    for (const auto& [type, earlier] : options_.earlier_names) {
      if (earlier == name && !has_table_of(type)) {
        VARVE_ASSIGN(const bool keeps_name, is_current(type));
        return keeps_name ? type : "";
      }
    }
    return "";
  }

  bool has_table_of(const std::string& type) const {
    return std::ranges::any_of(stored_, [&](const auto& table) { return table.second == type; });
  }

  Result<bool> is_current(const std::string& type) const {
    auto current = definitions_;
    for (const char* const option :
         {model::k_fixed_names_option, model::k_also_valid_option, model::k_retired_types_option}) {
      current.erase(option);
    }
    VARVE_ASSIGN(const auto tables, model::tables_of_collection(format_, type, current));
    return !tables.empty();
  }

  // On a first start, a refusal with the advice --prefix serves the user better.
  Result<bool> is_taken(const std::string& name) const {
    const bool is_varves = !stored_type(name).empty();
    if (is_varves || !is_app_ || stored_.empty()) {
      return is_varves;
    }
    const std::string table = stored_table_name(options_.prefix, name);
    VARVE_ASSIGN(const auto columns, stored_columns(database_, table));
    VARVE_ASSIGN(const auto view,
                 stored_columns(database_, stored_view_name(options_.prefix, name)));
    return !columns.empty() || !view.empty();
  }

  // `sources`: the store's tables of the collection, at least one.
  Result<BoundTable> bind_collection(const std::string& collection,
                                     const std::vector<std::string>& sources) const {
    for (const std::string& source : sources) {
      if (stored_type(source) == collection) {
        return BoundTable{source, source};
      }
    }
    for (const auto& [name, type] : stored_) {
      if (type == collection && name.starts_with(options_.prefix)) {
        return BoundTable{name.substr(options_.prefix.size()), sources.back()};
      }
    }
    const auto is_chosen = [&](const std::string& name) {
      return std::ranges::count(options_.choice.tables, name) != 0;
    };
    VARVE_ASSIGN(bool yields, is_taken(sources.front()));
    for (const auto& [type, name] : options_.earlier_names) {
      if (type == collection && !is_chosen(name)) {
        VARVE_ASSIGN(const bool has_passed_on, is_taken(name));
        if (!has_passed_on) {
          return BoundTable{name, sources.back()};
        }
      }
      yields = yields || (name == sources.front() && is_chosen(type));
    }
    BoundTable table{sources.front(), sources.front()};
    for (std::string whole = whole_table_name(collection); yields; whole += '_') {
      table.name = whole;
      VARVE_ASSIGN(yields, is_taken(whole));
      yields = yields && is_app_;
    }
    return table;
  }

  const Format& format_;
  const DatabaseOptions& options_;
  const model::TypedTables::Options& definitions_;
  Database& database_;
  const bool is_app_ = definitions_.contains(model::k_app_option);
  StoredTables stored_;
};

}  // namespace

std::string whole_table_name(std::string nsid) {
  std::ranges::transform(nsid, nsid.begin(), [](unsigned char c) {
    return std::isalnum(c) != 0 ? static_cast<char>(std::tolower(c)) : '_';
  });
  return nsid;
}

Result<BoundTables> bind_tables(const Format& format, const DatabaseOptions& options,
                                const store::TableChoice& asked,
                                const model::TypedTables::Options& definitions,
                                Database& database) {
  return TableBinder(format, options, definitions, database).run(asked);
}

}  // namespace varve::database
