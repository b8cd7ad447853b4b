// SPDX-License-Identifier: MIT OR Apache-2.0
// Finds what a transaction changes in the views, and adds that to varve_changes.
//
// 1. Before the writer touches a row or an account's status, its state is read.
// 2. Before the commit, it is read again, and change_rule.hpp compares the two.
// 3. The transaction's events only decide the order of the changes, and whether they are live.
//
// So whatever the database refuses, undoes or cascades, the changes describe what it has done.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <unordered_map>
#include <vector>

#include "database/drivers/foreign_keys.hpp"
#include "database/rows/change_table.hpp"

namespace varve::database {

struct PendingChanges;

// All calls run in the caller's transaction, and do nothing unless the database has varve_changes.
// After an error, that transaction must not be committed. The arguments of the constructor outlive
// the object.
class ChangeWatch {
 public:
  using Table = DatabaseLayout::Table;

  ChangeWatch(Database& database, const DatabaseLayout& layout, const DatabaseOptions& options)
      : database_(database),
        layout_(layout),
        options_(options),
        table_(database, layout, options) {}

  // As ChangeTable::open().
  Result<bool> open() { return table_.open(); }
  bool is_on() const { return table_.is_on(); }

  // Call these before the rows are written. `table` is one of the layout's, or else is ignored.
  Result<void> see_events(const PendingChanges& changes);
  Result<void> watch(const SqlTable& table, std::span<const std::string> keys);
  Result<void> watch(const Table& table, std::span<const SqlRow> rows);
  // Watches the rows that a foreign key may delete together with these.
  Result<void> watch_children(const Table& table, std::span<const std::string> uris);
  // Call it before labels of these URIs and DIDs start or end. Only a start can be live.
  Result<void> watch_labels(std::span<const std::string> subjects, bool is_live);
  // All rows that the table has at the commit are new.
  void see_new_table(const Table& table);

  // Bounds the memory of a long transaction. Call it only while no watched write is outstanding.
  Result<void> write_if_full();
  // Call it last before each commit. With DatabaseOptions::counts_lists, it returns when the oldest
  // change of an earlier transaction was noted, and otherwise, or without one, 0.
  Result<std::int64_t> write();

 private:
  // What the events of this transaction say about one record or account.
  struct Events {
    std::uint64_t first_seq = 0;
    bool is_live = false;  // one of them is
    bool has_live_create = false;
    bool has_live_end = false;  // of the account
    bool ends_in_put = false;
  };
  using States = std::unordered_map<std::string, RowState>;  // by URI
  // The default is an account whose records are shown.
  struct AccountState {
    bool is_hidden = false;
    bool is_labeled = false;
  };
  using AccountStates = std::map<std::string, AccountState>;  // by DID
  struct Found {
    NotedChange change;
    std::uint64_t seq = 0;  // decides the order
  };
  // The work of one comparison.
  struct Findings {
    std::vector<Found> changes;
    ChangeNotes new_notes;
    Database::Texts ended_notes;
    std::set<std::string> refused;  // the URIs of the current table's refused live records
  };

  Result<void> read_fetched_rows();
  bool came_from_elsewhere(const RowState& row) const;
  const Events& events_of(const std::string& key) const;
  bool is_live(const std::string& key) const;
  std::string public_condition(const Table& table) const;
  Result<void> read_states(const Table& table, std::span<const std::string> uris, bool with_values,
                           States& states);
  Result<AccountStates> read_accounts(std::span<const std::string> dids);
  Result<void> watch_rows(const Table& table, std::span<const std::string> uris);
  // The URIs of a child and its parent in each row.
  Result<Database::Rows> children_by(const ForeignKey& key, std::span<const std::string> parents);
  Result<void> watch_accounts(std::span<const std::string> dids);

  Result<void> compare_rows(const Table& table, States& watched, Findings& findings);
  void compare_row(const Table& table, const std::string& uri, const RowState& before,
                   const RowState& after, std::optional<ChangeNote> note, Findings& findings) const;
  // Also watches the rows that are owed a `create` by the return of their account.
  Result<void> compare_accounts(Findings& findings);
  Result<void> compare();

  Database& database_;
  const DatabaseLayout& layout_;
  const DatabaseOptions& options_;
  ChangeTable table_;

  // Of this transaction.
  std::unordered_map<std::string, Events> events_;  // by URI or DID
  std::optional<FetchedRows> fetched_;
  std::optional<std::vector<ForeignKey>> foreign_keys_;
  std::set<const Table*> new_tables_;
  std::set<std::string> live_labels_;  // their subjects

  // Since the last comparison.
  std::map<const Table*, States> rows_;
  AccountStates accounts_;
  std::size_t watched_bytes_ = 0;
};

}  // namespace varve::database
