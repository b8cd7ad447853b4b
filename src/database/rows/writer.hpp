// SPDX-License-Identifier: MIT OR Apache-2.0
// Applies changes to a database's tables, within the caller's transaction.
//
// A reset deletes nothing at once. It lists the account's rows as unconfirmed, each put takes its
// row off that list, and sweep() deletes the rest. A put that changes nothing writes nothing.
//
// A batch is applied table by table, as its net effect, unless a trigger or a foreign key could
// observe that; see writer_order.cpp.
#pragma once

#include <array>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <unordered_map>
#include <unordered_set>

#include "database/interface/counters.hpp"
#include "database/rows/author_table.hpp"
#include "database/rows/change_watch.hpp"
#include "database/rows/delivered_records.hpp"
#include "database/rows/status_times.hpp"
#include "database/rows/waiting_records.hpp"
#include "database/schema/layout.hpp"

namespace varve::database {

// Consecutive changes, reduced to their net effect. All keys are in their stored form.
struct PendingChanges {
  struct OfTable {
    std::unordered_map<std::string, store::FeedRow> puts;
    std::unordered_set<std::string> confirmations;  // the puts that only confirm
    Database::Texts removals;
  };
  struct Cut {
    std::uint64_t seq = 0;
    std::optional<std::int64_t> reset_us = {};  // absent for the end of an account
  };
  // A change as it came, with copies of the texts that add() reads.
  struct Arrival {
    model::Change numbers;  // its views have expired
    store::FeedRow row;
    std::string did = {};
    std::string status = {};
    std::string handle = {};
    bool only_confirms = false;

    model::Change change() const;
  };

  static std::string key_of(const model::Change& change, const store::FeedRow& row);
  // A put that `only_confirms` applies only to a row that a reset has left unconfirmed.
  void add(const model::Change& change, const store::FeedRow& row, bool only_confirms = false);
  void add_revision(const model::Change& change);
  bool is_full() const;

  std::deque<Arrival> arrivals;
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

  DatabaseWriter(Database& database, const DatabaseLayout& layout, const DatabaseOptions& options,
                 Rejections& rejections, OpenRefusals& open_refusals)
      : delivered(database, layout),
        status_times(database, layout),
        authors(database, layout),
        waiting(database, layout),
        changes(database, layout, options),
        database_(database),
        layout_(layout),
        rejections_(rejections),
        open_refusals_(open_refusals) {}

  // Call it in each transaction, before any change.
  Result<void> begin();
  // What a transaction has added to the refusals of the run.
  struct Outcome {
    std::int64_t rejected = 0;  // without the next
    std::int64_t waiting = 0;
    std::int64_t settled = 0;      // earlier ones
    std::int64_t ended_waits = 0;  // of those
  };
  // Call it after each commit.
  Outcome committed();
  // Call it first for a table that exists. It tries the rejected deletions again.
  Result<void> start(const Table& table);
  Result<void> apply(const PendingChanges& pending);
  // Tries the records again whose parent has appeared without the exporter.
  Result<void> retry(WaitingRecords::Search search);
  // A row that the table does not keep deletes its earlier version.
  Result<void> put(const Table& table, std::span<const SqlRow> rows, Put how = Put::change);
  Result<void> remove(const Table& table, std::span<const std::string> uris);
  // Takes these keys off varve_unconfirmed, varve_rejected and varve_waiting.
  Result<void> unlist(const SqlTable& table, std::span<const std::string> keys);
  // The CIDs that the table has for the URIs of these rows. With `or_waiting`, a record that
  // only waits for its parent has an empty one.
  Result<std::unordered_map<std::string, std::string>> stored_cids(const Table& table,
                                                                   std::span<const SqlRow> rows,
                                                                   bool or_waiting = false);
  // Stores handles and statuses in a table like `accounts`. Unless it `trusts_archive`, it leaves
  // out a repeated takedown that is older than the status in `accounts`.
  Result<void> put_accounts(const SqlTable& table, const PendingChanges& pending,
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
  WaitingRecords waiting;
  ChangeWatch changes;

  // The caller may reset these.
  std::string last_rejection;
  std::string last_waiting;
  std::uint64_t deleted = 0;
  InvalidTallies invalid;  // of the records that were put, in the tables whose view hides them

 private:
  // Does something for `count` keys from the index `first` on.
  using Step = std::function<Result<void>(std::size_t first, std::size_t count)>;

  // What becomes of a stored row `t` when a new row `excluded` has its key.
  struct Upsert {
    std::string assignments;
    std::string differs = {};  // if given and false, the row stays as it is

    // The same as two plain statements, each of which returns a row if it has written one. `source`
    // selects the new rows.
    static std::string insert(const SqlTable& table, std::string_view source);
    std::string update(const SqlTable& table, std::string_view source) const;
  };
  // A put, or without a row a deletion.
  struct RowChange {
    const SqlTable* table = nullptr;
    const Table* records = nullptr;  // the same table, unless that is `accounts`
    std::string key;
    SqlRow row = {};
    std::shared_ptr<const Batch> owner = nullptr;  // of the row, unless the caller keeps it
    bool is_retry = false;                         // its row is in varve_waiting

    const char* action() const { return row.batch != nullptr ? "put" : "delete"; }
    std::array<std::string, 3> identity() const;  // for Rejections::fatal
  };

  Result<void> apply_net(const PendingChanges& pending);
  Result<void> leave_out_needless(const Table& table, const PendingChanges::OfTable& changed,
                                  std::vector<SqlRow>& rows);
  Result<void> write_changes_if_full();
  Upsert upsert_of(const Table& table) const;
  static Upsert upsert_of_account();
  std::string deletion(const SqlTable& table) const;
  // Rolls back to the savepoint after a change has failed, if it was the fault of that change.
  Result<void> undo(const std::array<std::string, 3>& change, const Error& error);
  Result<void> list_rejected(const SqlTable& table, const std::string& action,
                             const std::string& key, const std::string& reason, bool waits = false);
  Result<void> insert_rejected(const SqlTable& table, const std::string& action,
                               const std::string& key, const std::string& reason);
  void note_refusal(const SqlTable& table, const std::string& key, OpenRefusal now);
  Result<void> attempt(const SqlTable& table, const std::string& action,
                       std::span<const std::string> keys, const Step& step);
  Result<void> isolate(const SqlTable& table, const std::string& action,
                       std::span<const std::string> keys, std::size_t first, const Step& step);
  Result<void> upsert(const SqlTable& table, std::span<const SqlRow> rows, const Upsert& update,
                      Put how);
  // `model` has all members but the key and the row.
  Result<void> put_singly(const RowChange& model, std::vector<SqlRow> rows, Put how);
  std::string listed(std::string_view list, const SqlTable& table, std::string_view column) const;

  void queue_first(const WaitingRecords::Entries& entries);
  Result<void> run_queue();
  Result<WaitingRecords::Entries> execute(RowChange& change);
  void note_stored(const RowChange& change);
  Result<void> refuse(const RowChange& change, const Error& error);
  Result<std::vector<const Table*>> children_first();

  Database& database_;
  const DatabaseLayout& layout_;
  Rejections& rejections_;
  OpenRefusals& open_refusals_;
  bool is_observed_ = false;
  bool is_collecting_ = false;  // the queue runs once it has the changes of all tables
  std::deque<RowChange> queue_;
  std::map<const SqlTable*, std::array<std::string, 2>> row_statements_;  // insert and update
  // Of this transaction.
  OpenRefusals changed_refusals_;
  std::uint64_t final_refusals_ = 0;
};

}  // namespace varve::database
