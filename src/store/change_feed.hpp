// SPDX-License-Identifier: MIT OR Apache-2.0
// The changes of several typed tables, in one order. The feed decodes batches of the store's own
// log, so its cursor is that of the log and does not depend on the tables or their columns.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "model/changes.hpp"
#include "model/snapshot.hpp"
#include "store/follow.hpp"

namespace varve::store {

// The first fields of every table's schema.
enum FeedField : std::uint8_t { k_feed_uri, k_feed_did, k_feed_seq, k_feed_time, k_feed_keys };

struct TableChoice {
  std::vector<std::string> tables;  // short names, or NSIDs
  // Each is COLUMN for every table that has it, TABLE.COLUMN, or * for the default ones. A table
  // always has the FeedFields and its CID.
  std::vector<std::string> columns = {};
  // For a name in `tables`, the store's table that it stands for, if that has another name.
  std::map<std::string, std::string> sources = {};
  // For a name in `tables`, its value of model::k_retired_fields_option.
  std::map<std::string, std::string> retired_fields = {};
  std::set<std::string> former_columns = {};  // `columns` may have these, although no table does
};

struct FeedTable {
  std::string name;
  std::string source;  // the store's name for it
  std::unique_ptr<const model::ChangeDecoder> decoder;
  std::vector<std::string> columns = {};  // in the schema's order
  std::string retired_fields = {};
};

// A row of a table. That of a removal has only the FeedFields.
struct FeedRow {
  std::size_t table = 0;
  std::shared_ptr<const Batch> batch = nullptr;  // null if the change has no row
  std::size_t row = 0;
};

// Not thread-safe. Its batches must not outlive it.
class ChangeFeed {
 public:
  using Visit = std::function<Result<void>(const model::Change&, const FeedRow&)>;

  // Errors: invalid_argument for an unknown column, or a table that has no live records.
  static Result<ChangeFeed> open(const Format& format, io::FileSystem& files,
                                 const FollowRequest& source, const TableChoice& choice);

  const std::vector<FeedTable>& tables() const { return tables_; }

  // A warning for each table whose records the store's recorder does not keep.
  std::vector<std::string> unrecorded_tables() const;

  // Visits the changes of a batch of the log. That of a record is visited once for each table that
  // has its collection, and without a row if there is none.
  Result<void> decode(const Batch& log, const Visit& visit);

  // A view of the log, or of a table, that reads `snapshot`; a null one is first set.
  Result<std::unique_ptr<StoreView>> view(model::Snapshot& snapshot,
                                          const FeedTable* table = nullptr) const;
  // Decodes the rows of the log that match.
  Result<void> replay(model::Snapshot& snapshot, Predicate rows, const Visit& visit,
                      FindingSink& findings);
  // Reads the live rows of a table that match, including those of hidden accounts.
  Result<void> scan_live(model::Snapshot& snapshot, const FeedTable& table, Predicate rows,
                         BatchSink& sink, FindingSink& findings) const;

 private:
  ChangeFeed(const Format& format, io::FileSystem& files, FollowRequest source)
      : format_(&format), files_(&files), source_(std::move(source)) {}
  ScanRequest request_for(Predicate rows) const;
  void mark_restated(model::Change& change);

  const Format* format_;
  io::FileSystem* files_;
  FollowRequest source_;
  std::vector<FeedTable> tables_;
  std::map<std::string, std::string, std::less<>> reset_revisions_;  // by account
};

// The warning for one such table; empty if its records are kept.
std::string unrecorded_warning(const std::string& table, const model::ChangeDecoder& decoder,
                               io::FileSystem& files, const std::string& path);

// Makes follow() print the tables' changes as docs/guide/query.md describes, with statuses and
// handles if `with_accounts` is set. It also applies the option `active-only`.
Result<void> print_changes(const Format& format, io::FileSystem& files, const TableChoice& choice,
                           bool with_accounts, FollowRequest& request);

}  // namespace varve::store
