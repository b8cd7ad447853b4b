// SPDX-License-Identifier: MIT OR Apache-2.0
// The table varve_waiting: the records that a foreign key has refused, by the parent that they
// lack.
//
// An entry has the record's values, because the archive may have lost them when the parent comes.
// It is always the record's latest version: any later change of the record removes it, and so does
// a reset or the end of its account. The table is created with its first entry.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "database/drivers/foreign_keys.hpp"
#include "database/schema/layout.hpp"

namespace varve::database {

// All calls run in the caller's transaction. Both arguments outlive the object.
class WaitingRecords {
 public:
  using Table = DatabaseLayout::Table;
  struct Entry {
    const Table* table = nullptr;
    std::string uri;
  };
  using Entries = std::vector<Entry>;  // by ascending seq for each parent and key

  WaitingRecords(Database& database, const DatabaseLayout& layout)
      : database_(database), layout_(layout) {}

  // Call it first.
  Result<void> open();
  bool exists() const { return exists_; }
  // Call it in each transaction before the next three, since the application may change its keys.
  Result<void> read_parents();

  // False if the record cannot wait: its keys are too long, or the table may not be created.
  Result<bool> add(const Table& table, const SqlRow& row, const MissingParent& parent);
  // The records that wait for this row, which was just written, or for one that a trigger has made
  // with its URI or DID as the key. The cost does not depend on the other entries.
  Result<Entries> children_of(const SqlTable& table, const SqlRow& row);
  // The records whose parent has appeared without the exporter. Each call examines a bounded number
  // of the keys that are awaited in the application's tables, and continues where the last ended.
  // The searches of a start also return the records whose foreign key no longer exists.
  enum class Search : std::uint8_t { next_keys, all_keys, all_tables };
  Result<Entries> find_unannounced(Search search);

  // Removes the entry and its row of varve_rejected, and returns a batch of the one record. Null if
  // either is gone.
  Result<std::shared_ptr<const Batch>> take(const Entry& entry);
  Result<void> remove(const SqlTable& table, std::span<const std::string> uris);
  Result<void> remove_accounts(std::span<const std::string> dids);
  // The condition may use the columns `seq` and `witnessed_at`.
  Result<void> remove_where(std::string_view condition);

 private:
  Result<void> create();
  Result<void> create_if_allowed();
  bool is_exporters(const std::string& table) const;
  // Without a key, all of the target.
  Result<void> add_entries(const std::string& target, const std::optional<std::string>& key,
                           Entries& entries);

  Database& database_;
  const DatabaseLayout& layout_;
  const std::string name_ = layout_.own(k_waiting_table);
  bool exists_ = false;
  bool is_forbidden_ = false;
  std::vector<std::string> dropped_targets_;
  std::map<std::string, ForeignKey> awaited_;     // by target
  std::map<std::string, std::string> next_keys_;  // of find_unannounced(), by target
};

}  // namespace varve::database
