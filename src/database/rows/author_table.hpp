// SPDX-License-Identifier: MIT OR Apache-2.0
// The table `authors`: a handle and a profile for each visible account that has a row.
//
// 1. The transaction that changes an account's rows or status adds or removes its row, and notes in
//    varve_author_checks when it is due.
// 2. The due accounts go to the source, which works in the background. Each is then due again after
//    a pause, so a failure or a crash needs no further care.
// 3. Later transactions store the answers. A complete lookup makes the account due in six days.
//
// The application labels accounts without the exporter, so a search finds those every few seconds.
// varve_author_bans lists the labeled accounts that have rows, so that their return is found too.
//
// Once the tables exist, an exporter without a source still does step 1.
#pragma once

#include <functional>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <vector>

#include "database/interface/author_source.hpp"
#include "database/rows/status_times.hpp"

namespace varve::database {

// The calls that return a Result run in the caller's transaction. Unless open() has found or
// created the tables, all do nothing. Both arguments outlive the object.
class AuthorTable {
 public:
  using Table = DatabaseLayout::Table;

  AuthorTable(Database& database, const DatabaseLayout& layout)
      : database_(database), layout_(layout) {}

  // Call it once the tables of records exist. With a source, which outlives the object, it creates
  // what is missing. `has_loaded`: rows have changed that it did not see.
  Result<void> open(AuthorSource* source, bool has_loaded);

  // These note the accounts for the next write().
  Result<void> see_loaded_table(const Table& table);
  void see_records(const Table& table, std::span<const SqlRow> rows);
  void see_removals(const Table& table, std::span<const std::string> uris);
  void see_accounts(const PendingAccounts& accounts);
  void see_labels(std::span<const std::string> subjects);
  // The rows that it has seen since the last write() were only checked again.
  void forget_writers() { writers_.clear(); }
  // Adds the authors ahead of their records, if a foreign key refers to them. The next write()
  // removes those that turn out to be hidden or to have no row.
  Result<void> add_ahead_of(const Table& table, std::span<const SqlRow> rows);

  // Makes all authors due, behind the new ones, because a gap may hide a change of any identity.
  Result<void> doubt_all();

  // Call them before and after each commit.
  Result<void> write();
  void committed();
  // Whether write() has work of its own.
  bool has_news() const;
  // From now on, no further account becomes due. Returns whether a lookup has yet to end.
  bool finish();

  // The caller may reset it. Why the database has last refused a change of `authors`.
  std::string refusal;

 private:
  using Dids = std::set<std::string>;

  static bool makes_authors(const Table& table);
  std::int64_t now_us() const;
  std::string with_keys(std::string_view statement) const;
  Result<bool> attempt(const std::function<Result<Database::Texts>()>& change);
  Result<Database::Texts> change_each(const std::string& statement, const Database::Texts& dids);
  Result<void> add_all();
  Result<void> doubt_accounts_of(const std::string& quoted_table);
  Result<void> add_checks(const Database::Texts& dids);
  Result<void> add_rows(const Database::Texts& dids);
  Result<void> remove_absent(const Database::Texts& dids);
  Result<void> search_labels_if_due();
  Result<void> follow_changes();
  Result<Database::Texts> store(const AuthorAnswer& answer);
  Result<void> ask_due();

  Database& database_;
  const DatabaseLayout& layout_;
  AuthorSource* source_ = nullptr;
  bool exists_ = false;
  std::string authors_;  // the quoted names
  std::string checks_;
  std::string bans_;

  std::optional<bool> is_referenced_;  // by a foreign key, as of this transaction
  Dids writers_;
  Dids removers_;
  Dids changed_;  // by an event of their identity or status
  std::optional<std::int64_t> searched_us_;
  std::size_t stored_answers_ = 0;
  std::int64_t next_due_us_ = 0;  // no account is due earlier
  std::int64_t last_due_us_ = INT64_MAX;
};

}  // namespace varve::database
