// SPDX-License-Identifier: MIT OR Apache-2.0
// The table varve_delivered: the last version of each record that the database was given.
//
// A listing of an account has no times. Only this table then distinguishes a record that the
// database has missed from a row that the application has deleted. Once it exists, every exporter
// maintains it, and varve_revisions, with which a stale server shows even if the archive is lost.
#pragma once

#include <map>
#include <span>
#include <string>
#include <vector>

#include "database/schema/layout.hpp"

namespace varve::database {

inline constexpr std::string_view k_revisions_table = "varve_revisions";

// All calls run in the caller's transaction. Without the table, they change nothing. Both arguments
// outlive the object.
class DeliveredRecords {
 public:
  using Table = DatabaseLayout::Table;

  DeliveredRecords(Database& database, const DatabaseLayout& layout)
      : database_(database), layout_(layout) {}

  // Call it first.
  Result<void> open();
  bool exists() const { return exists_; }
  Result<void> create();

  Result<void> add(const Table& table, std::span<const SqlRow> rows);
  // Keeps the highest revision of each DID.
  Result<void> add_revisions(const std::map<std::string, std::string, std::less<>>& revisions);
  // Replaces the entries of the table's collection with the rows that the table has.
  Result<void> start(const Table& table);
  Result<void> remove_records(std::span<const std::string> uris);
  Result<void> remove_accounts(std::span<const std::string> dids);
  // Removes the versions from `rows` that the application has deleted, and returns their URIs.
  Result<Database::Texts> leave_out_deleted(const Table& table, std::vector<SqlRow>& rows);

 private:
  Result<void> remove(std::string_view table, std::string_view before_keys,
                      std::span<const std::string> keys);

  Database& database_;
  const DatabaseLayout& layout_;
  bool exists_ = false;
};

}  // namespace varve::database
