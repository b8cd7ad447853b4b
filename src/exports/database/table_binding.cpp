// SPDX-License-Identifier: MIT OR Apache-2.0
#include "exports/database/table_binding.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <cctype>
#include <string>
#include <vector>

#include "exports/export_target.hpp"
#include "model/table_names.hpp"

namespace varve::exports {

namespace {

struct BoundTable {
  std::string name;    // in the database, without the prefix
  std::string source;  // in the store
};

std::string whole_table_name(std::string nsid) {
  std::ranges::transform(nsid, nsid.begin(), [](unsigned char c) {
    return std::isalnum(c) != 0 ? static_cast<char>(std::tolower(c)) : '_';
  });
  return nsid;
}

// `sources`: the store's tables of the collection, at least one.
BoundTable bind_collection(const std::string& collection, const std::vector<std::string>& sources,
                           const StoredTables& stored, const DatabaseOptions& options) {
  for (const std::string& source : sources) {
    const auto found = stored.find(stored_table_name(options.prefix, source));
    if (found != stored.end() && found->second == collection) {
      return {source, source};
    }
  }
  for (const auto& [name, type] : stored) {
    if (type == collection && name.starts_with(options.prefix)) {
      return {name.substr(options.prefix.size()), sources.back()};
    }
  }
  const auto is_chosen = [&](const std::string& name) {
    return std::ranges::count(options.choice.tables, name) != 0;
  };
  bool is_taken = stored.contains(stored_table_name(options.prefix, sources.front()));
  for (const auto& [type, name] : options.earlier_names) {
    if (type == collection && !is_chosen(name) &&
        !stored.contains(stored_table_name(options.prefix, name))) {
      return {name, sources.back()};
    }
    is_taken = is_taken || (name == sources.front() && is_chosen(type));
  }
  return {is_taken ? whole_table_name(collection) : sources.front(), sources.front()};
}

}  // namespace

Result<store::TableChoice> bind_tables(const Format& format, const DatabaseOptions& options,
                                       Database& database) {
  VARVE_ASSIGN(const StoredTables stored, read_stored_tables(database, options.prefix));
  store::TableChoice choice = options.choice;
  for (std::string& name : choice.tables) {
    const bool is_nsid = model::is_collection_name(name);
    const auto known = stored.find(stored_table_name(options.prefix, name));
    if (!is_nsid &&
        (known == stored.end() || model::is_fixed_name(name, options.source.open.options))) {
      continue;
    }
    VARVE_ASSIGN(const auto sources,
                 model::tables_of_collection(format, is_nsid ? name : known->second,
                                             options.source.open.options));
    if (sources.empty() || std::ranges::count(sources, name) != 0) {
      continue;
    }
    // A built-in table never loses its name, so a displaced one is a lexicon's.
    const BoundTable bound = is_nsid ? bind_collection(name, sources, stored, options)
                                     : BoundTable{name, sources.back()};
    name = bound.name;
    choice.sources[bound.name] = bound.source;
  }
  return choice;
}

Result<bool> keep_stored_columns(const store::ChangeFeed& feed, const DatabaseLayout& layout,
                                 const std::string& prefix, Database& database,
                                 store::TableChoice& choice) {
  VARVE_ASSIGN(const StoredTables stored, read_stored_tables(database, prefix));
  std::vector<std::string> names;
  std::string remedy;
  for (const auto& [name, type] : stored) {
    // The layout itself refuses a table that the command gives another name.
    if (std::ranges::count(layout.tables, type, &DatabaseLayout::Table::collection) == 0 &&
        std::ranges::count(layout.tables, name, &DatabaseLayout::Table::name) == 0) {
      names.push_back(name);
      remedy += " --table " + type;
    }
  }
  if (!names.empty()) {
    return usage_error(fmt::format(
        "the database also has the table(s) {}, which would go stale; name those that you need, "
        "as in --table '*'{}, and drop the others with their views",
        fmt::join(names, ", "), remedy));
  }
  bool has_added = false;
  for (std::size_t at = 0; at < layout.tables.size(); ++at) {
    const store::FeedTable& source = feed.tables()[at];
    VARVE_ASSIGN(const auto fields,
                 layout.omitted_fields(database, layout.tables[at], source.decoder->schema()));
    for (const std::string& field : fields) {
      if (choice.columns.empty()) {
        choice.columns.emplace_back("*");
      }
      choice.columns.push_back(source.name + "." + field);
      has_added = true;
    }
  }
  return has_added;
}

}  // namespace varve::exports
