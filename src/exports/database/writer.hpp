// SPDX-License-Identifier: MIT OR Apache-2.0
// Applies changes to a database's tables, within the caller's transaction.
//
// A reset deletes nothing at once. It lists the account's rows as unconfirmed, each put takes its
// row off that list, and sweep() deletes the rest. A put that changes nothing writes nothing.
#pragma once

#include <array>
#include <functional>
#include <map>
#include <unordered_map>

#include "exports/database/author_table.hpp"
#include "exports/database/delivered_records.hpp"
#include "exports/database/layout.hpp"
#include "exports/database/status_times.hpp"

namespace varve::exports {

// Consecutive changes, reduced to their net effect. All keys are in their stored form.
struct PendingChanges {
  struct OfTable {
    std::unordered_map<std::string, store::FeedRow> puts;
    Database::Texts removals;
  };
  struct Cut {
    std::uint64_t seq = 0;
    std::optional<std::int64_t> reset_us = {};  // absent for the end of an account
  };

  void add(const model::Change& change, const store::FeedRow& row);
  void add_revision(const model::Change& change);
  bool is_full() const;

  std::map<std::size_t, OfTable> tables;
  PendingAccounts accounts;
  std::map<std::string, Cut, std::less<>> cuts;  // an account's last reset or end
  Database::Texts ends;
  std::map<std::string, std::string, std::less<>> revisions;  // the highest, by DID
  std::size_t count = 0;
  std::size_t bytes = 0;
};

// What a writer leaves to the next connection.
struct Rejections {
  // The reasons of the changes that ended a whole transaction, by table, action and key. The next
  // attempt leaves them out.
  std::map<std::array<std::string, 3>, std::string> fatal;
  std::map<std::string, std::uint64_t> in_a_row;  // records, by table

  bool blocks_a_table() const;
};

// A change that the database refuses is left out and listed in varve_rejected. All arguments of the
// constructor outlive the object.
class DatabaseWriter {
 public:
  using Table = DatabaseLayout::Table;

  enum class Put : std::uint8_t {
    change,
    restate,   // most of the rows are unchanged
    complete,  // likewise, and they are no news, so the lists keep what they say about them
  };

  DatabaseWriter(Database& database, const DatabaseLayout& layout, Rejections& rejections)
      : delivered(database, layout),
        status_times(database, layout),
        authors(database, layout),
        database_(database),
        layout_(layout),
        rejections_(rejections) {}

  // Call it first for a table that exists. It tries the rejected deletions again.
  Result<void> start(const Table& table);
  Result<void> apply(const PendingChanges& changes);
  // A row that the table does not keep deletes its earlier version.
  Result<void> put(const Table& table, std::span<const SqlRow> rows, Put how = Put::change);
  Result<void> remove(const Table& table, std::span<const std::string> uris);
  // Takes these keys off varve_unconfirmed and varve_rejected.
  Result<void> unlist(const SqlTable& table, std::span<const std::string> keys);
  // The CIDs that the table has for the URIs of these rows.
  Result<std::unordered_map<std::string, std::string>> stored_cids(const Table& table,
                                                                   std::span<const SqlRow> rows);
  // Stores handles and statuses in a table like `accounts`. Unless it `trusts_archive`, it leaves
  // out a repeated takedown that is older than the status in `accounts`.
  Result<void> put_accounts(const SqlTable& table, const PendingChanges& changes,
                            bool trusts_archive = false);
  // Copies the rows of such a table that differ into `accounts`, or only those that it lacks.
  Result<void> merge_accounts(const SqlTable& from, bool only_absent);
  // The statement that adds the rows that meet a condition to a list like varve_unconfirmed.
  static std::string doubting(std::string_view list, const Table& table,
                              std::string_view condition);
  // Deletes the unconfirmed rows of these accounts.
  Result<void> sweep(std::span<const std::string> dids);
  Result<Database::Texts> unconfirmed_accounts();

  // The caller opens these.
  DeliveredRecords delivered;
  StatusTimes status_times;
  AuthorTable authors;

  // The caller may reset these.
  std::uint64_t rejected = 0;
  std::string last_rejection;
  std::uint64_t deleted = 0;

 private:
  // Does something for `count` keys from the index `first` on.
  using Step = std::function<Result<void>(std::size_t first, std::size_t count)>;

  Result<void> attempt(const SqlTable& table, const std::string& action,
                       std::span<const std::string> keys, const Step& step);
  Result<void> isolate(const SqlTable& table, const std::string& action,
                       std::span<const std::string> keys, std::size_t first, const Step& step);
  Result<void> upsert(const SqlTable& table, std::span<const SqlRow> rows,
                      const SqlConflict& conflict, Put how);
  std::string listed(std::string_view list, const SqlTable& table, std::string_view column) const;

  Database& database_;
  const DatabaseLayout& layout_;
  Rejections& rejections_;
};

}  // namespace varve::exports
