// SPDX-License-Identifier: MIT OR Apache-2.0
#include "database/schema/app_tables.hpp"

#include <algorithm>
#include <map>
#include <utility>

#include "base/checksum.hpp"
#include "base/ensure.hpp"
#include "base/format.hpp"
#include "base/in_quotes.hpp"
#include "database/schema/renaming.hpp"
#include "database/schema/table_binding.hpp"
#include "database/schema/views.hpp"
#include "exports/export_target.hpp"
#include "model/option_values.hpp"
#include "model/table_names.hpp"
#include "model/table_options.hpp"

namespace varve::database {

namespace {

using Definitions = model::TypedTables::Options;

void append_value(std::string& option, std::string_view value) {
  option.append(option.empty() ? 0 : 1, model::k_value_separator).append(value);
}

std::string lexicon_key(const std::string& text) {
  return base::format("{:016x}", base::xxh3_64(base::as_bytes(text)));
}

// Empty if neither the database nor the archive has it.
Result<std::string> read_definition(Database& database, const DatabaseOptions& options,
                                    const std::string& collection, const std::string& key) {
  const std::string list = own_table_name(options.prefix, k_lexicons_table);
  VARVE_ASSIGN(const bool has_list, is_marked(database, list));
  if (has_list && !key.empty()) {
    VARVE_ASSIGN(const auto texts,
                 database.run(base::format("select lexicons from {} where digest = $1",
                                           base::in_quotes(list)),
                              {key}));
    if (!texts.empty()) {
      return texts.front();
    }
  }
  const auto earlier = options.earlier_definitions.find(collection);
  return earlier != options.earlier_definitions.end() ? earlier->second : "";
}

std::string retirement_note(const std::string& table, const ColumnEntry& retired,
                            const std::vector<BoundColumn>& columns) {
  const auto successor = std::ranges::find_if(columns, [&](const BoundColumn& column) {
    const auto& [entry, new_name] = column;
    const bool has_its_path = !retired.path.empty() && entry.path == retired.path;
    return !new_name.empty() && !entry.has_role() && (has_its_path || entry.field == retired.field);
  });
  if (successor == columns.end()) {
    return base::format(
        "the lexicon no longer has the field of {}.{}; the column stays, and takes the values "
        "that fit its earlier definition",
        table, retired.name);
  }
  return base::format(
      "the field of {0}.{1} has changed its type, and now fills {0}.{2}; the column {1} stays, and "
      "takes the values that fit its earlier definition",
      table, retired.name, successor->entry.name);
}

class AppBinder {
 public:
  AppBinder(const Format& format, io::FileSystem& files, const DatabaseOptions& options,
            Database& database)
      : format_(format), files_(files), options_(options), database_(database) {}

  Result<AppTables> run() {
    VARVE_TRY(follow_renamed_tables(database_, options_.prefix));
    VARVE_ASSIGN(stored_, read_stored_tables(database_, options_.prefix));
    VARVE_TRY(choose_tables());
    VARVE_ASSIGN(auto feed, store::ChangeFeed::open(format_, files_, source_, choice_));
    DatabaseLayout layout(feed, options_.prefix);
    VARVE_TRY(refuse_omitted_tables(layout));
    const std::size_t chosen_columns = choice_.columns.size();
    for (std::size_t at = 0; at < layout.tables.size(); ++at) {
      VARVE_TRY(bind_table(feed.tables()[at], layout.tables[at]));
    }
    if (choice_.columns.size() != chosen_columns) {
      VARVE_ASSIGN(feed, store::ChangeFeed::open(format_, files_, source_, choice_));
    }
    VARVE_ENSURE(feed.tables().size() == bound_.size());
    for (std::size_t at = 0; at < bound_.size(); ++at) {
      VARVE_TRY(layout.tables[at].take_columns(*feed.tables()[at].decoder, bound_[at]));
      VARVE_TRY(plan_view_replacement(layout, layout.tables[at], column_renames_[at]));
    }
    layout.lexicons = std::move(lexicons_);
    VARVE_ASSIGN(const auto renames, rename_tables(feed, layout));
    std::string renaming =
        renaming_advice(database_.dialect(), options_.prefix, column_renames_, renames);
    return AppTables{std::move(feed), std::move(layout), std::move(notes_), std::move(renaming)};
  }

 private:
  Result<void> choose_tables() {
    VARVE_ASSIGN(const TypeDefinitions definitions, read_type_definitions(database_, options_));
    VARVE_ASSIGN(retired_, add_retired_types(format_, definitions, source_.open.options));
    store::TableChoice asked = options_.choice;
    for (const std::string& type : retired_) {
      VARVE_ASSIGN(const auto sources,
                   model::tables_of_collection(format_, type, source_.open.options));
      if (sources.empty()) {
        return exports::usage_error(base::format(
            "neither the lexicons, the database nor the archive define {}; pass its last lexicon "
            "with --also-valid, or drop its table and view",
            type));
      }
      asked.tables.push_back(type);
    }
    VARVE_ASSIGN(BoundTables bound,
                 bind_tables(format_, options_, asked, source_.open.options, database_));
    choice_ = std::move(bound.choice);
    new_names_ = std::move(bound.new_names);
    if (choice_.columns.empty()) {
      choice_.columns.emplace_back("*");
      return {};
    }
    // --columns may still name a field that is gone.
    for (const auto& [name, type] : stored_) {
      VARVE_ASSIGN(const auto lines, read_entry_lines(database_, options_.prefix, name));
      for (const ColumnEntry& column : TableEntry::parse(lines).columns) {
        for (const std::string& field : {column.name, column.field}) {
          choice_.former_columns.insert(
              {field, name.substr(options_.prefix.size()) + '.' + field, type + '.' + field});
        }
      }
    }
    return {};
  }

  // A type is omitted although the command names it, if the name leads to another type's table.
  Result<void> refuse_taken_name(const std::string& table, const std::string& type) const {
    for (const std::string& pair :
         model::option_values(source_.open.options, model::k_fixed_names_option)) {
      const std::string name = pair.substr(0, pair.find('='));
      const auto holder = stored_.find(stored_table_name(options_.prefix, name));
      if (pair.ends_with('=' + type) && holder != stored_.end()) {
        return exports::usage_error(base::format(
            "--table {0}: the table {1} has the records of {2}, and those of {3} are in {4}; to "
            "keep these names, replace that option with --table {5}={3}; to get the statements "
            "that rename the tables, add --table {3}",
            pair, holder->first, holder->second, type, table,
            table.substr(options_.prefix.size())));
      }
    }
    return {};
  }

  Result<void> refuse_omitted_tables(const DatabaseLayout& layout) const {
    std::vector<std::string> names;
    std::string remedy;
    for (const auto& [name, type] : stored_) {
      // The layout itself refuses a table that the command gives another name.
      if (std::ranges::count(layout.tables, type, &DatabaseLayout::Table::collection) == 0 &&
          std::ranges::count(layout.tables, name, &DatabaseLayout::Table::name) == 0) {
        VARVE_TRY(refuse_taken_name(name, type));
        names.push_back(name);
        remedy += " --table " + type;
      }
    }
    if (names.empty()) {
      return {};
    }
    return exports::usage_error(base::format(
        "the database also has the table(s) {}, which would go stale; name those that you need, "
        "as in --table '*'{}, and drop the others with their views",
        base::join(names, ", "), remedy));
  }

  std::string keep_lexicon(std::string text) {
    if (text.empty()) {
      return {};
    }
    const std::string key = lexicon_key(text);
    lexicons_.try_emplace(key, std::move(text));
    return key;
  }

  std::vector<OfferedColumn> offered_columns(const store::FeedTable& source) {
    const model::TableDefinition definition = source.decoder->definition();
    const std::string key = keep_lexicon(definition.text);
    std::vector<OfferedColumn> offered;
    for (ColumnEntry& entry : offered_entries(*source.decoder)) {
      const auto& origin = definition.fields.at(offered.size());
      entry.field = source.decoder->schema().fields[offered.size()].name;
      entry.path = origin.path;
      entry.lexicon = key;
      entry.is_indexed = origin.is_reference || entry.field == "created_at";
      const bool is_chosen = std::ranges::count(source.columns, entry.field) != 0;
      offered.push_back({std::move(entry), is_chosen});
    }
    return offered;
  }

  Result<void> bind_table(const store::FeedTable& source, const DatabaseLayout::Table& table) {
    VARVE_ASSIGN(StoredTable stored, read_stored_table(database_, options_.prefix, table));
    const ColumnEntry* const key = stored.entry.find("uri");
    if (key == nullptr || key->meaning != table.collection) {
      stored = {};  // it is new, or plan_table() refuses it
    }
    const ColumnEntry* const own = stored.entry.find("uri");
    const std::string last_lexicon = own != nullptr ? own->lexicon : "";
    std::vector<BoundColumn>& columns =
        bound_.emplace_back(bind_columns(stored, offered_columns(source)));
    std::size_t retired = 0;
    for (auto& [entry, new_name] : columns) {
      if (entry.meaning == "invalid" && entry.name != "invalid" && entry.name == new_name) {
        notes_.push_back(base::format(
            "{} has its own field `invalid`, so the column {} says why a record is invalid",
            table.collection, entry.name));
      }
      if (!new_name.empty()) {
        if (std::ranges::count(source.columns, entry.field) == 0) {
          choice_.columns.push_back(source.name + '.' + entry.field);
        }
        continue;
      }
      if (entry.lexicon == last_lexicon && entry.lexicon != columns.front().entry.lexicon) {
        notes_.push_back(retirement_note(table.name, entry, columns));
      }
      // If the definition was unknown, the archive's has since become that of another version.
      std::string text;
      if (!entry.lexicon.empty() || last_lexicon.empty()) {
        VARVE_ASSIGN(text, read_definition(database_, options_, table.collection, entry.lexicon));
      }
      append_value(choice_.retired_fields[source.name],
                   base::format("{} {} {}", type_name(entry.type()), entry.field, text));
      choice_.columns.push_back(source.name + '.' + model::retired_field_name(retired++));
      entry.lexicon = keep_lexicon(std::move(text));
    }
    return rename_columns(table, stored, columns);
  }

  Result<void> rename_columns(const DatabaseLayout::Table& table, const StoredTable& stored,
                              const std::vector<BoundColumn>& columns) {
    std::vector<NameHolder> holders;
    for (const auto& [entry, new_name] : columns) {
      holders.push_back(
          {entry.name, new_name, base::format("{}_{}", entry.name, type_name(entry.type()))});
    }
    for (const std::string& name : stored.columns) {
      if (stored.entry.find(name) == nullptr) {
        holders.push_back({name, "", name + "_own"});
      }
    }
    column_renames_.push_back({table.name, table.view, plan_renames(std::move(holders))});
    if (stored.has_view && !column_renames_.back().renames.empty()) {
      VARVE_ASSIGN(const auto shown, stored_columns(database_, table.view));
      for (const std::string& name : stored.columns) {
        if (std::ranges::count(shown, name) == 0) {
          column_renames_.back().unshown.insert(name);
        }
      }
    }
    return {};
  }

  // Only SQLite needs that. A view with triggers stays, because they would be dropped with it.
  Result<void> plan_view_replacement(const DatabaseLayout& layout,
                                     const DatabaseLayout::Table& table, ColumnRenames& planned) {
    if (planned.renames.empty() || database_.dialect().replaces_views) {
      return {};
    }
    VARVE_ASSIGN(const auto triggers, sqlite_view_triggers(database_, table.view));
    if (triggers.empty()) {
      std::string reasons = table.validation.column;
      for (const auto& [from, to] : planned.renames) {
        reasons = reasons == from ? to : reasons;
      }
      planned.view_query = layout.view_query(table, reasons);
    }
    return {};
  }

  Result<std::vector<Rename>> rename_tables(const store::ChangeFeed& feed,
                                            const DatabaseLayout& layout) {
    const std::string& prefix = options_.prefix;
    std::vector<NameHolder> holders;
    for (std::size_t at = 0; at < layout.tables.size(); ++at) {
      const DatabaseLayout::Table& table = layout.tables[at];
      const auto new_name = new_names_.find(feed.tables()[at].name);
      NameHolder holder{table.name, table.name,
                        stored_table_name(prefix, whole_table_name(table.collection))};
      if (std::ranges::count(retired_, table.collection) != 0) {
        holder.wanted.clear();
        notes_.push_back(
            base::format("the lexicons no longer define {}; its table {} stays current until you "
                         "drop it",
                         table.collection, table.name));
      } else if (new_name != new_names_.end()) {
        VARVE_TRY(claim(new_name->second, layout, holder, holders));
      }
      holders.push_back(std::move(holder));
    }
    return plan_renames(std::move(holders));
  }

  // Only a table of records, or one of the application's, can give way.
  Result<void> claim(const std::string& new_name, const DatabaseLayout& layout, NameHolder& holder,
                     std::vector<NameHolder>& holders) {
    const std::string wanted = stored_table_name(options_.prefix, new_name);
    if (std::ranges::count(layout.tables, wanted, &DatabaseLayout::Table::name) == 0) {
      VARVE_ASSIGN(const bool is_varves, is_marked(database_, wanted));
      VARVE_ASSIGN(const auto view,
                   stored_columns(database_, stored_view_name(options_.prefix, new_name)));
      if (is_varves || !view.empty()) {
        return {};
      }
      VARVE_ASSIGN(const auto foreign, stored_columns(database_, wanted));
      if (!foreign.empty()) {
        holders.push_back({wanted, "", wanted + "_own"});
      }
    }
    holder.wanted = wanted;
    return {};
  }

  const Format& format_;
  io::FileSystem& files_;
  const DatabaseOptions& options_;
  Database& database_;
  store::FollowRequest source_ = options_.source;  // with the retired types
  store::TableChoice choice_;
  StoredTables stored_;
  std::vector<std::string> retired_;
  std::map<std::string, std::string> new_names_;
  std::vector<std::vector<BoundColumn>> bound_;  // by table
  std::map<std::string, std::string> lexicons_;
  std::vector<ColumnRenames> column_renames_;
  std::vector<std::string> notes_;
};

}  // namespace

Result<TypeDefinitions> read_type_definitions(Database& database, const DatabaseOptions& options) {
  VARVE_ASSIGN(const StoredTables listed, read_listed_tables(database, options.prefix));
  TypeDefinitions definitions;
  for (const auto& [name, type] : listed) {
    // A feed asks before its exporter has followed the renamed tables.
    VARVE_ASSIGN(const std::string table, find_marked_table(database, name));
    VARVE_ASSIGN(const auto lines, read_entry_lines(database, options.prefix, name));
    const TableEntry entry = TableEntry::parse(lines);
    if (const ColumnEntry* const key = entry.find("uri"); key != nullptr && !table.empty()) {
      VARVE_ASSIGN(definitions[type], read_definition(database, options, type, key->lexicon));
    }
  }
  return definitions;
}

Result<std::vector<std::string>> add_retired_types(const Format& format,
                                                   const TypeDefinitions& stored,
                                                   Definitions& options) {
  Definitions current = options;
  current.erase(model::k_retired_types_option);
  current.erase(model::k_fixed_names_option);  // one of them may be a retired type's
  std::vector<std::string> retired;
  std::string values;
  for (const auto& [type, text] : stored) {
    VARVE_ASSIGN(const auto sources, model::tables_of_collection(format, type, current));
    if (sources.empty()) {
      retired.push_back(type);
      append_value(values, type + ' ' + text);
    }
  }
  if (!values.empty()) {
    std::string& option = options[model::k_retired_types_option];
    if (!option.empty()) {
      append_value(values, option);
    }
    option = std::move(values);
  }
  return retired;
}

Result<AppTables> bind_app_tables(const Format& format, io::FileSystem& files,
                                  const DatabaseOptions& options, Database& database) {
  return AppBinder(format, files, options, database).run();
}

}  // namespace varve::database
