// SPDX-License-Identifier: MIT OR Apache-2.0
// The tables that an exporter keeps in a database, and the rule that it changes no others.
//
//   posts, likes...   the records; each has a view active_NAME
//   accounts          handles and statuses
//   varve_labels      the records and accounts that moderation hides; see label_table.hpp
//   varve_place       the cursor, and the filters that it belongs to
//   varve_columns     the columns that Varve fills; all others are the application's
//   varve_lexicons    only with --app: the definitions of the tables; see app_tables.hpp
//   varve_unconfirmed rows that a resync has not sent again yet
//   varve_rejected    changes that the database refused
//   varve_waiting     the records among them that lack a parent; see waiting_records.hpp
//   varve_gaps        what the archive could not supply
//   varve_gap_bounds  the ranges of those gaps, and whether the database had read them
//   varve_status_times   see status_times.hpp
//   varve_label_state, varve_label_checks   see followed_labels.hpp
//   varve_unlisted    see unlisted_accounts.hpp
//   varve_missed, varve_reached   see missed_times.hpp
//   varve_delivered, varve_revisions   only after a history; see delivered_records.hpp
//   varve_changes*    only with --changes; see change_table.hpp
//   authors, varve_author_*   only with --app; see author_table.hpp
//
// A table is Varve's if it has Varve's index, which goes with the table if that is dropped.
#pragma once

#include <map>

#include "database/drivers/database.hpp"
#include "database/schema/schema_plan.hpp"
#include "query/text_search.hpp"
#include "store/change_feed.hpp"

namespace varve::database {

// The fields of DatabaseLayout::accounts.
enum AccountField : std::uint8_t {
  k_account_did,
  k_account_handle,
  k_account_active,
  k_account_status,
  k_account_hidden,
  k_account_seq,
  k_account_time
};
const Schema& database_account_schema();

// The name in the database of one of the feed's tables.
std::string stored_table_name(const std::string& prefix, const std::string& name);

std::string stored_view_name(const std::string& prefix, const std::string& name);
// The same for one of the fixed tables.
std::string own_table_name(const std::string& prefix, std::string_view name);

// The collection of each table of records that exists, by its name in the database. Only reads.
using StoredTables = std::map<std::string, std::string>;
Result<StoredTables> read_stored_tables(Database& database, const std::string& prefix);
// The same for those that varve_columns lists, even if they were dropped or renamed since.
Result<StoredTables> read_listed_tables(Database& database, const std::string& prefix);
// Empty if the table or view does not exist.
Result<Database::Texts> stored_columns(Database& database, const std::string& table);

Result<bool> is_marked(Database& database, const std::string& table);
// The present name of the table that was marked under this one; empty if it was dropped.
Result<std::string> find_marked_table(Database& database, const std::string& name);
// `index` follows the table's name in `create index`.
Result<void> mark_table(Database& database, const std::string& table, std::string_view index);

// An entry for each field of the decoder's schema, without its origin.
std::vector<ColumnEntry> offered_entries(const model::ChangeDecoder& decoder);

inline constexpr std::string_view k_changes_table = "varve_changes";
inline constexpr std::string_view k_labels_table = "varve_labels";
inline constexpr std::string_view k_lexicons_table = "varve_lexicons";
inline constexpr std::string_view k_waiting_table = "varve_waiting";
// The reason of the error that ends a session after the statements of renaming.hpp have run.
inline constexpr const char* k_new_names = "new-names";

class DatabaseLayout {
 public:
  using Need = TableNeed;
  struct Table : SqlTable {
    std::string view;
    std::string collection;
    std::string cid = {};  // the name of that column
    std::vector<query::TextSearch> searches = {};
    std::size_t text_field = 0;
    std::size_t cid_field = 0;
    model::Validation validation = {};  // with the column's name here; empty if the table lacks it
    std::size_t validation_field = 0;
    TableEntry entry = {};                  // its columns are those of the SqlTable
    std::vector<std::string> offered = {};  // WantedTable::offered

    // Replaces the columns. The last fields of the decoder are those of the retired ones.
    Result<void> take_columns(const model::ChangeDecoder& decoder,
                              std::span<const BoundColumn> bound);
    bool keeps(const SqlRow& row) const;
    std::string_view cid_of(const SqlRow& row) const;
  };

  DatabaseLayout(const store::ChangeFeed& feed, std::string prefix);

  // Makes the tables with a column `text` keep only the rows that contain one of these, if any.
  Result<void> select_texts(const std::vector<std::string>& needles);

  // The quoted name of one of the fixed tables.
  std::string own(std::string_view name) const;
  std::string own_name(std::string_view name) const;  // without the quotes
  // The condition that a label hides `subject`, which is an expression for a URI or a DID.
  std::string is_labeled(std::string_view subject) const;
  // The condition that no label hides a row of the table with this alias, nor its account.
  std::string is_unlabeled(std::string_view alias) const;

  // These run in the caller's transaction. Errors: EEXIST for a name that the application uses;
  // invalid_argument if the database has a table or column that this layout would let go stale.

  // Creates the fixed tables that are missing. True if `accounts` was one of them.
  Result<bool> prepare(Database& database) const;
  // Creates one such table unless it exists. True if it did not.
  Result<bool> prepare_own(Database& database, std::string_view name, const std::string& columns,
                           std::string_view index) const;
  Result<bool> has_own(Database& database, std::string_view name) const;
  // The other schemas in which an exporter with this prefix has tables.
  Result<Database::Texts> other_schemas(Database& database) const;
  static Result<bool> has(Database& database, const Table& table);
  // True if Varve's table was dropped since the last call.
  Result<bool> forget_dropped_tables(Database& database) const;

  // See table_schema.cpp for the rest.

  // Only reads. The plan's need stays `new_columns` until mark_filled().
  Result<TablePlan> plan(Database& database, const Table& table) const;
  // These three run the steps of the plan, in this order. A commit may follow each, because the
  // next plan has what is left. Only the first locks no reader out. The last may return a warning.
  Result<void> begin_plan(Database& database, const Table& table, const TablePlan& plan) const;
  static Result<void> add_columns(Database& database, const Table& table, const TablePlan& plan);
  Result<std::string> update_view(Database& database, const Table& table,
                                  const TablePlan& plan) const;
  Result<void> store_progress(Database& database, const Table& table,
                              const CheckProgress& check) const;
  // Also creates the view that the plan has deferred.
  Result<void> mark_filled(Database& database, const Table& table, const TablePlan& plan) const;
  // The column has had its index for pages, and never gets another.
  Result<void> mark_indexed(Database& database, const Table& table,
                            const std::string& column) const;
  // The key and the mark of a new table.
  static Result<void> add_indexes(Database& database, const Table& table);
  // The remaining steps of the plan.
  Result<void> add_page_indexes(Database& database, const Table& table,
                                const TablePlan& plan) const;
  Result<void> store_lexicons(Database& database) const;
  // What the table's view selects, if `reasons` is the name of its column `invalid`.
  std::string view_query(const Table& table, const std::string& reasons) const;

  std::vector<Table> tables;  // as in the feed
  SqlTable accounts;
  std::map<std::string, std::string> lexicons;  // the content of varve_lexicons, by key

 private:
  Result<void> prepare_labels(Database& database) const;
  Result<TableEntry> read_entry(Database& database, const Table& table) const;
  // Writes only the lines that differ.
  Result<void> store_entry(Database& database, const Table& table, const TableEntry& entry) const;

  std::string prefix_;
};

// Both only read. The first needs varve_columns.
Result<Database::Texts> read_entry_lines(Database& database, const std::string& prefix,
                                         const std::string& table);
Result<StoredTable> read_stored_table(Database& database, const std::string& prefix,
                                      const DatabaseLayout::Table& table);
// What follows the name in `create index`, for the index for pages of one of the table's columns.
std::string page_index_target(const SqlDialect& dialect, const SqlTable& table,
                              const std::string& column);
// The definitions of these columns in `create table`.
std::string column_definitions(const Database& database, std::span<const SqlColumn> columns);

}  // namespace varve::database
