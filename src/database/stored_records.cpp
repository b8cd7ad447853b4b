// SPDX-License-Identifier: MIT OR Apache-2.0
// What a keeper asks of the database while an exporter writes to it.

#include <algorithm>
#include <cerrno>
#include <set>
#include <string>
#include <vector>

#include "base/format.hpp"
#include "base/in_quotes.hpp"
#include "base/interrupt.hpp"
#include "database/export_database.hpp"
#include "database/rows/delivered_records.hpp"
#include "database/rows/waiting_records.hpp"
#include "database/schema/app_tables.hpp"

namespace varve::database {

namespace {

Result<std::unique_ptr<Database>> open_as_reader(io::FileSystem& files,
                                                 const DatabaseOptions& options) {
  return options.sqlite_path.empty()
             ? open_postgres(options.postgres_url, options.prefix, Access::reader)
             : open_sqlite(files, options.sqlite_path, options.prefix, Access::reader);
}

// The exporter has yet to create it.
bool lacks_sqlite_file(io::FileSystem& files, const DatabaseOptions& options) {
  if (options.sqlite_path.empty()) {
    return false;
  }
  const auto file = files.identity_of(options.sqlite_path);
  return !file && file.error().system_errno == ENOENT;
}

// A record that waits for its parent must also learn of its deletion.
Result<Database::Texts> tables_with_records(Database& database, const std::string& prefix) {
  VARVE_ASSIGN(const StoredTables tables, read_stored_tables(database, prefix));
  Database::Texts names;
  for (const auto& [table, collection] : tables) {
    names.push_back(table);
  }
  const std::string waiting = own_table_name(prefix, k_waiting_table);
  VARVE_ASSIGN(const auto columns,
               database.run(std::string(database.dialect().columns_of), {waiting}));
  if (std::ranges::count(columns, "parent_key") != 0) {
    names.push_back(waiting);
  }
  return names;
}

Result<void> visit_account_uris(Database& database, const std::string& table, const AccountCut& cut,
                                const UriPageVisitor& visit, std::size_t page_size) {
  std::string scratch;
  const std::string did(stored_key(cut.did, scratch));
  const std::string select = base::format(
      "select uri from {} where did = $1 and witnessed_at < {}", base::in_quotes(table),
      base::format_runtime(database.dialect().time_of, cut.time_us));
  // Most accounts fit into a page. An order could make the planner walk all keys for each of them.
  VARVE_ASSIGN(auto page, database.run(base::format("{} limit {}", select, page_size), {did}));
  if (page.size() < page_size) {
    return visit(page);
  }
  const std::string next = base::format("{} and uri > $2 order by uri limit {}", select, page_size);
  for (std::string after;; after = page.back()) {
    base::interruption_point();
    VARVE_ASSIGN(page, database.run(next, {did, after}));
    VARVE_TRY(visit(page));
    if (page.size() < page_size) {
      return {};
    }
  }
}

// The DID and the URI of each row that the application has inserted ahead of its event.
Result<Database::Rows> optimistic_rows(Database& database, const std::string& prefix,
                                       const std::string& table,
                                       std::span<const std::string> dids) {
  // Far more than an outage leaves. In SQLite, the limit applies to each account.
  constexpr std::size_t k_max_optimistic_rows = 100'000;
  VARVE_ASSIGN(const auto lines, read_entry_lines(database, prefix, table));
  const TableEntry entry = TableEntry::parse(lines);
  const auto cid = std::ranges::find(entry.columns, "cid", &ColumnEntry::meaning);
  if (cid == entry.columns.end() || cid->is_unfilled) {
    return {};
  }
  return database.query_keys(
      base::format("select did, uri from {} t where did {} and t.{} is null limit {}",
                   base::in_quotes(table), database.dialect().is_key, base::in_quotes(cid->name),
                   k_max_optimistic_rows),
      dids);
}

}  // namespace

Result<std::map<std::string, StoredAccountState>> account_states(
    io::FileSystem& files, const DatabaseOptions& options, std::span<const std::string> dids) {
  std::map<std::string, StoredAccountState> states;
  if (lacks_sqlite_file(files, options)) {
    return states;
  }
  VARVE_ASSIGN(const auto database, open_as_reader(files, options));
  const SqlDialect& dialect = database->dialect();
  // Sets one member to the second column of each row, if the table exists.
  const auto read = [&](std::string_view name, std::string_view value, std::string_view condition,
                        std::string StoredAccountState::* member) -> Result<void> {
    const std::string table = own_table_name(options.prefix, name);
    VARVE_ASSIGN(const auto columns, database->run(std::string(dialect.columns_of), {table}));
    if (columns.empty()) {
      return {};
    }
    VARVE_ASSIGN(
        const auto rows,
        database->query_keys(base::format("select did, {} from {} where {} and did {}", value,
                                          base::in_quotes(table), condition, dialect.is_key),
                             dids));
    for (const Database::Texts& row : rows) {
      states[row[0]].*member = row[1];
    }
    return {};
  };
  VARVE_TRY(read(k_revisions_table, "rev", "1 = 1", &StoredAccountState::rev));
  VARVE_TRY(
      read("accounts", "coalesce(status, 'inactive')", "hidden", &StoredAccountState::hiding));
  VARVE_ASSIGN(const StoredTables tables, read_stored_tables(*database, options.prefix));
  for (const auto& [table, collection] : tables) {
    base::interruption_point();
    VARVE_ASSIGN(const auto authors,
                 database->for_keys(base::format("select distinct did from {} where did {}",
                                                 base::in_quotes(table), dialect.is_key),
                                    dids));
    for (const std::string& did : authors) {
      states[did].collections.push_back(collection);
    }
    VARVE_ASSIGN(const auto rows, optimistic_rows(*database, options.prefix, table, authors));
    for (const Database::Texts& row : rows) {
      states[row[0]].optimistic.push_back(row[1]);
    }
  }
  return states;
}

Result<TypeDefinitions> stored_definitions(io::FileSystem& files, const DatabaseOptions& options) {
  if (lacks_sqlite_file(files, options)) {
    return {};
  }
  VARVE_ASSIGN(const auto database, open_as_reader(files, options));
  return read_type_definitions(*database, options);
}

Result<std::vector<std::string>> stored_accounts(io::FileSystem& files,
                                                 const DatabaseOptions& options,
                                                 const RecordsCollection& is_wanted) {
  if (lacks_sqlite_file(files, options)) {
    return {};
  }
  VARVE_ASSIGN(const auto database, open_as_reader(files, options));
  VARVE_ASSIGN(const StoredTables tables, read_stored_tables(*database, options.prefix));
  const std::string waiting = own_table_name(options.prefix, k_waiting_table);
  VARVE_ASSIGN(const bool has_waiting, is_marked(*database, waiting));
  std::set<std::string> dids;
  for (const auto& [table, collection] : tables) {
    if (!is_wanted(collection)) {
      continue;
    }
    std::string select = "select distinct did from " + base::in_quotes(table);
    if (has_waiting) {
      select += base::format(" union select did from {} where table_name = {}",
                             base::in_quotes(waiting), base::in_quotes(table, '\''));
    }
    VARVE_ASSIGN(const auto found, database->run(select));
    dids.insert(found.begin(), found.end());
  }
  return std::vector(dids.begin(), dids.end());
}

Result<void> records_before(io::FileSystem& files, const DatabaseOptions& options,
                            std::span<const AccountCut> cuts, const UriPageVisitor& visit,
                            std::size_t page_size) {
  if (cuts.empty() || lacks_sqlite_file(files, options)) {
    return {};
  }
  VARVE_ASSIGN(const auto database, open_as_reader(files, options));
  VARVE_ASSIGN(const auto tables, tables_with_records(*database, options.prefix));
  for (const std::string& table : tables) {
    for (const AccountCut& cut : cuts) {
      base::interruption_point();
      VARVE_TRY(visit_account_uris(*database, table, cut, visit, page_size));
    }
  }
  return {};
}

}  // namespace varve::database
