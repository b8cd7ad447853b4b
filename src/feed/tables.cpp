// SPDX-License-Identifier: MIT OR Apache-2.0
#include "feed/tables.hpp"

#include <algorithm>
#include <functional>
#include <iterator>
#include <set>
#include <string>
#include <utility>

#include "base/format.hpp"
#include "database/schema/app_tables.hpp"
#include "database/schema/layout.hpp"
#include "feed/lexicon_faults.hpp"
#include "jss/format.hpp"
#include "jss/lexicon/catalog.hpp"
#include "jss/lexicon/lexicon_input.hpp"
#include "jss/lexicon/lexicon_table.hpp"
#include "jss/lexicon/table_versions.hpp"
#include "model/option_values.hpp"
#include "model/table_names.hpp"
#include "record/accounts/account_options.hpp"
#include "record/history/history_keeper.hpp"
#include "record/stream/feed_filter.hpp"

namespace varve::feed {

namespace {

// `feed --lexicon` of release 0.9 gave a table its whole NSID if a type of Bluesky's had taken the
// short name.
void accept_whole_names(const jss::TableCatalog& catalog, std::vector<std::string>& given) {
  for (std::string& name : given) {
    const auto table = std::ranges::find(catalog.tables, name, [](const jss::TableSpec& one) {
      return one.is_builtin ? std::string() : jss::snake_case(one.collection);
    });
    if (!name.empty() && table != catalog.tables.end() && catalog.find(name) == nullptr) {
      name += "=" + table->collection;
    }
  }
}

void warn_of_missing_definitions(const jss::TableCatalog& catalog, const serve::NameSet& types,
                                 const std::function<void(const std::string&)>& notify) {
  std::set<std::string> missing;
  for (const std::string& type : types.names) {
    const jss::Rules& rules = *catalog.find(type)->rules;
    for (const std::string& name : rules.closure(type)) {
      if (rules.find(name) == nullptr && missing.insert(name).second) {
        notify(base::format("warning: no lexicon defines {}, so {} not checked", name,
                            name == type ? "its records are" : "that part of " + type + " is"));
      }
    }
  }
}

// A database that is created again must not give a name to another record type.
Result<void> recall_names(FeedOptions& options) {
  VARVE_ASSIGN(const auto stored,
               jss::TableCatalog::read({{model::k_stored_tables_option, options.archive}}));
  for (const jss::TableSpec& table : stored->tables) {
    if (!table.is_builtin) {
      options.database.earlier_names.emplace(table.collection, table.name);
      options.database.earlier_definitions.emplace(table.collection, jss::versions_text(table));
    }
  }
  return {};
}

// A new lexicon may have taken the short name, which the database keeps for its earlier type. Both
// are recorded, because the recorder does not wait for the database.
void add_earlier_type(const FeedOptions& options, const jss::TableCatalog& catalog,
                      const std::string& name, serve::NameSet& types) {
  for (const auto& [type, earlier] : options.database.earlier_names) {
    const jss::TableSpec* const table = earlier == name ? catalog.find(type) : nullptr;
    if (table != nullptr && !table->is_retired &&
        !model::is_fixed_name(name, options.database.source.open.options)) {
      types.names.insert(type);
    }
  }
}

// Defines the record types that the lexicons have lost, and returns those that have a table. The
// recorder must not wait for a database that is down, so the archive's list then stands in.
Result<std::vector<std::string>> recall_retired_types(database::DatabaseOptions& database) {
  model::TypedTables::Options& definitions = database.source.open.options;
  VARVE_ASSIGN(auto noted, database::add_retired_types(jss::format(), database.earlier_definitions,
                                                       definitions));
  const auto stored = database::stored_definitions(io::posix_file_system(), database);
  if (!stored) {
    return noted;  // the exporter reports that error
  }
  return database::add_retired_types(jss::format(), *stored, definitions);
}

void warn_of_changed_names(const FeedOptions& options, const jss::TableSpec& table) {
  const std::string stored = database::stored_table_name("", table.name);
  if (stored != table.name &&
      model::is_fixed_name(table.name, options.database.source.open.options)) {
    options.record.notify(
        base::format("warning: a database cannot use the name {}, so that table is {}{}",
                     table.name, options.database.prefix, stored));
  }
}

using KeptTables = std::span<const database::KeptTable>;

// Null if the record type has no table.
const database::KeptTable* table_of(KeptTables tables, const std::string& type) {
  const auto found = std::ranges::find(tables, type, &database::KeptTable::collection);
  return found != tables.end() ? &*found : nullptr;
}

std::string table_content(const FeedOptions& options, const database::KeptTable& table) {
  return base::format("the table {}{} has the records of {}", options.database.prefix, table.name,
                      table.collection);
}

// Empty if neither type has a table. The advice must neither rename a table, nor add or omit one.
std::string clash_warning(const FeedOptions& options, const jss::NameClash& clash,
                          KeptTables tables) {
  std::vector<std::string> facts;
  std::string option;
  for (const std::string& type : {clash.former.type, clash.latter.type}) {
    if (const database::KeptTable* const table = table_of(tables, type)) {
      facts.push_back(table_content(options, *table));
      option = base::format("--table {}={}", table->name, type);
    }
  }
  if (facts.empty()) {
    return {};
  }
  return base::format(
      "{} and {} have the same short name; {}; to keep it that way and to end this warning, pass "
      "{}{}",
      clash.former.type, clash.latter.type, base::join(facts, ", and "),
      options.has_default_tables ? "--table '*' " : "", option);
}

// Empty if the database has the table that `pair`, a NAME=NSID, asks for.
std::string unmet_name_warning(const FeedOptions& options, const std::string& pair,
                               KeptTables tables) {
  const std::size_t sign = pair.find('=');
  const std::string type = pair.substr(sign + 1);
  const auto holder = std::ranges::find(
      tables, database::stored_table_name("", pair.substr(0, sign)), &database::KeptTable::name);
  if (holder != tables.end() && holder->collection == type) {
    return {};
  }
  const database::KeptTable* const own = table_of(tables, type);
  return base::format("--table {} has not taken effect: {}{}", pair,
                      holder != tables.end() ? table_content(options, *holder) + ", and " : "",
                      own != nullptr
                          ? table_content(options, *own) + "; Varve renames no table by itself"
                          : type + " has no table; choose another name");
}

void offer_creation_time(const FeedOptions& options, const jss::TableSpec& table) {
  const jss::FieldColumn* const column = jss::other_creation_time(table);
  if (column == nullptr) {
    return;
  }
  const auto names_it = [&](const std::string& chosen) {
    return chosen == column->name || chosen.ends_with('.' + column->name);
  };
  if (std::ranges::none_of(options.database.choice.columns, names_it)) {
    options.record.notify(base::format(
        "the field createdAt of {0} is not a string, so created_at stays null; its values are in "
        "the column {1}, which you can add with --columns '*,{1}'",
        table.collection, column->name));
  }
}

// With --app, the lexicons are pinned.
Result<void> choose_from_lexicons(FeedOptions& options) {
  std::vector<std::string>& chosen = options.database.choice.tables;
  model::TypedTables::Options& definitions = options.database.source.open.options;
  const std::vector<std::string> given = chosen;
  options.has_default_tables = given.empty();
  serve::NameSet retired;
  if (options.is_app) {
    VARVE_ASSIGN(const auto names, recall_retired_types(options.database));
    retired.names.insert(names.begin(), names.end());
  }
  VARVE_ASSIGN(auto catalog, jss::TableCatalog::read(definitions));
  if (chosen.empty()) {
    chosen = catalog->types_in("*");
  } else if (options.is_app) {
    accept_whole_names(*catalog, chosen);
  }
  VARVE_ASSIGN(chosen, model::select_tables(jss::format(), chosen, definitions));
  VARVE_ASSIGN(catalog, jss::TableCatalog::read(definitions));
  // The exporter adds those that the database still has, so a dropped table stays dropped.
  std::erase_if(chosen, [&](const std::string& name) {
    const jss::TableSpec* const table = catalog->find(name);
    return table != nullptr && table->is_retired && name == table->collection &&
           std::ranges::count(given, name) == 0;
  });
  serve::NameSet types;
  for (const std::string& name : chosen) {
    if (const jss::TableSpec* const table = catalog->find(name)) {
      types.names.insert(table->collection);
      add_earlier_type(options, *catalog, name, types);
      warn_of_changed_names(options, *table);
      offer_creation_time(options, *table);
    } else {  // every recording has the events of the table `accounts`
      auto unused = definitions;
      VARVE_TRY(model::choose_table(jss::format(), name, unused));
    }
  }
  if (types.empty() && retired.empty()) {
    return fail(ErrorCode::invalid_argument, model::k_table_option,
                options.is_app && chosen.empty()
                    ? "the lexicons define only Bluesky's record types; name those that you need "
                      "with --table"
                    : "pass --table with a table of live records, such as posts, or --app");
  }
  for (const std::string& warning : catalog->warnings) {
    options.record.notify("warning: " + warning);
  }
  if (options.is_app) {
    if (!options.lexicon_fault) {
      options.lexicon_fault = find_lexicon_fault(*catalog, types);
    }
    warn_of_missing_definitions(*catalog, types, options.record.notify);
  }
  types.add(retired);
  options.asked.collections.add(types);
  if (options.syncs_early) {
    options.record.awaited_collections = types.names;
  }
  return {};
}

// Makes the options stand for the lexicons with which the database was last kept.
Result<void> pin_stored_lexicons(database::DatabaseOptions& database, const Error& fault) {
  model::TypedTables::Options& definitions = database.source.open.options;
  model::TypedTables::Options unnamed = definitions;
  unnamed.erase(model::k_fixed_names_option);  // one of them may be a retired type's
  VARVE_ASSIGN(const auto catalog, jss::TableCatalog::read(unnamed));
  VARVE_ASSIGN(const auto given, jss::read_lexicon_input(definitions));
  jss::LexiconPath stored =
      stored_lexicons(*catalog, database::stored_definitions(io::posix_file_system(), database)
                                    .value_or(database.earlier_definitions));
  if (stored.files.empty()) {
    return std::unexpected(fault);
  }
  database.lexicon_pin = jss::pin_lexicons(definitions, {{std::move(stored)}, given->also_valid});
  return {};
}

}  // namespace

Result<void> choose_tables(FeedOptions& options) {
  if (!options.is_app) {
    return choose_from_lexicons(options);
  }
  model::TypedTables::Options& definitions = options.database.source.open.options;
  definitions[model::k_app_option] = "1";
  VARVE_ASSIGN(options.database.lexicon_pin, jss::pin_lexicons(definitions));
  VARVE_TRY(recall_names(options));
  // Only the chosen tables show what is a fault, and their warnings may then not apply.
  FeedOptions chosen = options;
  std::vector<std::string> warnings;
  chosen.record.notify = [&warnings](const std::string& text) { warnings.push_back(text); };
  Result<void> done = choose_from_lexicons(chosen);
  if (const std::optional<Error>& fault = chosen.lexicon_fault) {
    VARVE_TRY(pin_stored_lexicons(options.database, *fault));
    options.record.notify("warning: " + fault->message +
                          "; until then, the feed continues with its stored lexicons");
    options.lexicon_fault = fault;
    return choose_from_lexicons(options);
  }
  std::ranges::for_each(warnings, options.record.notify);
  chosen.record.notify = options.record.notify;
  options = std::move(chosen);
  return done;
}

void announce_tables(const FeedOptions& options, std::span<const database::KeptTable> tables) {
  for (const database::KeptTable& table : tables) {
    options.record.notify(table_content(options, table));
  }
}

std::vector<std::string> name_warnings(const FeedOptions& options,
                                       std::span<const database::KeptTable> tables) {
  const model::TypedTables::Options& definitions = options.database.source.open.options;
  std::vector<std::string> warnings;
  if (const auto catalog = jss::TableCatalog::read(definitions)) {  // lexicon_note() fails too
    for (const jss::NameClash& clash : (*catalog)->clashes) {
      warnings.push_back(clash_warning(options, clash, tables));
    }
  }
  for (const std::string& pair : model::option_values(definitions, model::k_fixed_names_option)) {
    warnings.push_back(unmet_name_warning(options, pair, tables));
  }
  std::erase(warnings, "");
  return warnings;
}

Result<std::string> lexicon_note(const FeedOptions& options,
                                 std::span<const database::KeptTable> tables) {
  VARVE_ASSIGN(const auto catalog, jss::TableCatalog::read(options.database.source.open.options));
  std::vector<jss::NamedType> names;
  for (const database::KeptTable& table : tables) {
    const jss::TableSpec* const source = catalog->find(table.source);
    const auto& builtins = jss::builtin_tables();
    const bool is_known = std::ranges::any_of(builtins, [&](const jss::TableSpec& builtin) {
      return builtin.name == table.name && builtin.collection == table.collection;
    });
    if (source != nullptr && !is_known) {
      names.push_back({table.name, table.collection, source->is_builtin});
    }
  }
  return names.empty() ? std::string() : catalog->note_text(names);
}

std::vector<FilterTerm> filter_terms(const serve::NameSet& collections) {
  return serve::HistoryScope{{true}, collections}.predicate().terms;
}

Result<void> check_filter(serve::RecordWorld& world, FeedOptions& options) {
  serve::RecordOptions silent = options.record;  // the recorder gives the warnings
  silent.notify = [](const std::string&) {};
  std::ranges::copy(filter_terms(options.asked.collections), std::back_inserter(silent.filters));
  serve::FeedFilter filter(world, silent);
  VARVE_TRY(filter.load());
  VARVE_ASSIGN(options.record.accounts, serve::settled_account_options(options.urls, silent));
  return serve::check_refetch(silent, filter);
}

}  // namespace varve::feed
