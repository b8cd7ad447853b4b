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

#include "exports/database/layout.hpp"

namespace varve::exports {

// Consecutive changes, reduced to their net effect. All keys are in their stored form.
struct PendingChanges {
  struct OfTable {
    std::unordered_map<std::string, store::FeedRow> puts;
    Database::Texts removals;
  };
  struct Account {
    std::string handle;
    std::optional<bool> active;
    std::string status;
    bool hidden = false;
    std::uint64_t seq = 0;
    std::int64_t witnessed_at = 0;
  };

  void add(const model::Change& change, const store::FeedRow& row);
  bool is_full() const;

  std::map<std::size_t, OfTable> tables;
  std::map<std::string, Account> accounts;
  std::map<std::string, std::uint64_t, std::less<>> cuts;  // an account's last reset or end
  Database::Texts ends;
  std::size_t count = 0;
  std::size_t bytes = 0;
};

// The reasons of the changes that ended a whole transaction, by table, action and key. The next
// attempt leaves them out.
using FatalChanges = std::map<std::array<std::string, 3>, std::string>;

// A change that the database refuses is left out and listed in varve_rejected. All arguments of the
// constructor outlive the object.
class DatabaseWriter {
 public:
  using Table = DatabaseLayout::Table;

  DatabaseWriter(Database& database, const DatabaseLayout& layout, FatalChanges& fatal)
      : database_(database), layout_(layout), fatal_(fatal) {}

  // Call it first. It tries the rejected deletions again.
  Result<void> start();
  Result<void> apply(const PendingChanges& changes);
  // The same, but rows are only listed as unconfirmed where apply() would delete them.
  Result<void> doubt(const PendingChanges& changes);
  // Lists the rows that meet an SQL condition.
  Result<void> doubt(const Table& table, const std::string& condition);
  // A row that the table does not keep deletes its earlier version.
  Result<void> put(const Table& table, std::span<const SqlRow> rows);
  // Deletes the unconfirmed rows of these accounts.
  Result<void> sweep(std::span<const std::string> dids);
  Result<Database::Texts> unconfirmed_accounts();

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
                      const std::string& on_conflict);
  Result<void> remove(const Table& table, std::span<const std::string> uris);
  Result<void> doubt_keys(const Table& table, std::string_view column,
                          std::span<const std::string> keys);
  Result<void> apply_to_accounts(const PendingChanges& changes, std::string_view condition = "");
  std::string doubting(const Table& table, std::string_view condition) const;
  std::string listed(std::string_view list, const SqlTable& table, std::string_view column) const;

  Database& database_;
  const DatabaseLayout& layout_;
  FatalChanges& fatal_;
};

}  // namespace varve::exports
