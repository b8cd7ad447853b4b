// SPDX-License-Identifier: MIT OR Apache-2.0
// How the writer works while a trigger or a foreign key can observe it:
//
// 1. A batch is cut into pieces in which no key has two changes, so no change is lost in the net
//    effect. The writer's own lists are still updated once for each piece.
// 2. Each change of a piece is a plain insert, update or delete of one row, in the stream's order.
//    An upsert would fire the triggers `before insert` for an update, and in SQLite it overrides a
//    trigger's `or ignore`.
// 3. The records that have waited for a row follow it at once.

#include <algorithm>
#include <iterator>
#include <utility>

#include "base/checksum.hpp"
#include "base/format.hpp"
#include "base/in_quotes.hpp"
#include "database/rows/writer.hpp"

namespace varve::database {

namespace {

// PostgreSQL slows down for all clients while a transaction has more than 64 savepoints with
// writes.
constexpr std::size_t k_max_savepoint_rows = 1024;
// A few megabytes. A run that has left more open ends with the exit code of a rejection.
constexpr std::size_t k_max_open_refusals = 200'000;

}  // namespace

std::string DatabaseWriter::Upsert::insert(const SqlTable& table, std::string_view source) {
  return base::format(
      "insert into {0} ({1}) select * from ({2}) excluded "
      "where not exists (select 1 from {0} t where t.{3} = excluded.{3}) returning 1",
      base::in_quotes(table.name), table.column_list(), source, table.columns.front().name);
}

std::string DatabaseWriter::Upsert::update(const SqlTable& table, std::string_view source) const {
  return base::format(
      "update {0} as t set {1} from ({2}) excluded where t.{3} = excluded.{3}{4}{5} returning 1",
      base::in_quotes(table.name), assignments, source, table.columns.front().name,
      differs.empty() ? "" : " and ", differs);
}

Result<void> DatabaseWriter::begin() {
  Database::Texts names{layout_.accounts.name};
  std::ranges::transform(layout_.tables, std::back_inserter(names), &Table::name);
  VARVE_ASSIGN(is_observed_, database_.is_observed(names));
  return waiting.read_parents();
}

Result<void> DatabaseWriter::apply(const PendingChanges& pending) {
  VARVE_TRY(changes.see_events(pending));
  if (!is_observed_) {
    return apply_net(pending);
  }
  PendingChanges piece;
  piece.revisions = pending.revisions;
  std::unordered_map<std::string, std::size_t> places;
  const auto apply_piece = [&]() -> Result<void> {
    // A cut is alone in its piece, and its sweep must follow the account's status.
    is_collecting_ = piece.cuts.empty();
    const Result<void> collected = apply_net(std::exchange(piece, {}));
    is_collecting_ = false;
    VARVE_TRY(Result<void>(collected));
    std::ranges::sort(queue_, {}, [&](const RowChange& one) { return places.at(one.key); });
    places.clear();
    return run_queue();
  };
  for (const PendingChanges::Arrival& arrival : pending.arrivals) {
    using enum model::Change::Kind;
    const model::Change change = arrival.change();
    const bool is_cut = change.kind == reset || change.kind == end;
    const std::string key = PendingChanges::key_of(change, arrival.row);
    if (is_cut || !piece.cuts.empty() || places.contains(key)) {
      VARVE_TRY(apply_piece());
    }
    places.emplace(key, places.size());
    piece.add(change, arrival.row, arrival.only_confirms);
  }
  return apply_piece();
}

Result<void> DatabaseWriter::retry(WaitingRecords::Search search) {
  VARVE_ASSIGN(const auto entries, waiting.find_unannounced(search));
  queue_first(entries);
  return run_queue();
}

void DatabaseWriter::queue_first(const WaitingRecords::Entries& entries) {
  for (auto entry = entries.rbegin(); entry != entries.rend(); ++entry) {
    queue_.push_front(
        {.table = entry->table, .records = entry->table, .key = entry->uri, .is_retry = true});
  }
}

Result<void> DatabaseWriter::run_queue() {
  // After a refusal the savepoints begin small again, so little is ever done twice.
  for (std::size_t limit = k_max_savepoint_rows; !queue_.empty();) {
    VARVE_TRY(database_.run("savepoint varve"));
    std::size_t count = 0;
    Result<WaitingRecords::Entries> children;
    while (children && children->empty() && count < std::min(limit, queue_.size())) {
      children = execute(queue_[count++]);
    }
    if (!children) {
      VARVE_TRY(undo(queue_[count - 1].identity(), children.error()));
    }
    VARVE_TRY(database_.run("release varve"));
    if (!children && count > 1) {
      limit = count - 1;  // the rows before the refused one
      continue;
    }
    if (!children) {
      VARVE_TRY(refuse(queue_.front(), children.error()));
    }
    for (; count != 0; --count, queue_.pop_front()) {
      if (children && queue_.front().records != nullptr && queue_.front().row.batch != nullptr) {
        note_stored(queue_.front());
      }
    }
    limit = children ? std::min(2 * limit, k_max_savepoint_rows) : 1;
    if (children) {
      queue_first(*children);
    }
  }
  return {};
}

// Returns the records that have waited for the row.
Result<WaitingRecords::Entries> DatabaseWriter::execute(RowChange& change) {
  const SqlTable& table = *change.table;
  if (change.is_retry) {
    VARVE_TRY(changes.watch(table, {&change.key, 1}));
    VARVE_ASSIGN(change.owner, waiting.take({change.records, change.key}));
    change.row = {change.owner.get(), 0};
    if (!change.owner) {
      return WaitingRecords::Entries();
    }
  }
  if (!rejections_.fatal.empty() && rejections_.fatal.contains(change.identity())) {
    return fail(ErrorCode::io, k_rejected_row, rejections_.fatal[change.identity()]);
  }
  if (change.row.batch == nullptr) {
    VARVE_TRY(database_.for_keys(deletion(table), {&change.key, 1}));
    return WaitingRecords::Entries();
  }
  std::array<std::string, 2>& statements = row_statements_[&table];
  if (statements.front().empty()) {
    std::vector<std::string> values;
    for (const SqlColumn& column : table.columns) {
      values.push_back(base::format_runtime(database_.dialect().parameter, values.size() + 1,
                                            database_.dialect().type(column.type)) +
                       " as " + base::in_quotes(column.name));
    }
    const std::string source = base::format("select {}", base::join(values, ", "));
    const Upsert how = change.records != nullptr ? upsert_of(*change.records) : upsert_of_account();
    statements = {Upsert::insert(table, source), how.update(table, source)};
  }
  for (const std::string& statement : statements) {
    VARVE_ASSIGN(const auto written, database_.for_row(statement, table, change.row));
    if (!written.empty()) {
      return waiting.children_of(table, change.row);
    }
  }
  return WaitingRecords::Entries();
}

std::array<std::string, 3> DatabaseWriter::RowChange::identity() const {
  // Another version of the record in the same batch may be accepted.
  const bool is_version = records != nullptr && row.batch != nullptr;
  return {table->name, is_version ? base::format("put {}", row.seq()) : action(), key};
}

void DatabaseWriter::note_stored(const RowChange& change) {
  rejections_.in_a_row[change.table->name] = 0;
  if (!change.is_retry) {
    return;
  }
  authors.see_records(*change.records, {&change.row, 1});
  note_refusal(*change.table, change.key, OpenRefusal::none);
}

Result<void> DatabaseWriter::refuse(const RowChange& change, const Error& error) {
  const bool is_record = change.records != nullptr && change.row.batch != nullptr;
  std::optional<MissingParent> parent;
  if (is_record && !rejections_.fatal.contains(change.identity())) {
    auto found = database_.missing_parent();
    if (!found) {
      VARVE_TRY(undo(change.identity(), found.error()));
    }
    VARVE_ASSIGN(parent, std::move(found));
  }
  if (change.is_retry) {
    VARVE_TRY(waiting.take({change.records, change.key}));  // the rollback has undone that
  }
  bool waits = false;
  if (parent) {
    VARVE_ASSIGN(waits, waiting.add(*change.records, change.row, *parent));
  }
  if (change.is_retry && waits) {  // it is no news
    VARVE_TRY(insert_rejected(*change.table, change.action(), change.key, error.message));
  } else {
    note_refusal(*change.table, change.key, OpenRefusal::none);
    VARVE_TRY(list_rejected(*change.table, change.action(), change.key, error.message, waits));
  }
  // Records without a parent are common, and say nothing about the table's health.
  rejections_.in_a_row[change.table->name] += is_record && !waits ? 1 : 0;
  return {};
}

void DatabaseWriter::note_refusal(const SqlTable& table, const std::string& key, OpenRefusal now) {
  if (now == OpenRefusal::none && open_refusals_.empty() && changed_refusals_.empty()) {
    return;
  }
  const std::uint64_t hash = base::xxh3_64(base::as_bytes(table.name + ' ' + key));
  if (now != OpenRefusal::none || open_refusals_.contains(hash)) {
    changed_refusals_[hash] = now;
  } else {
    changed_refusals_.erase(hash);
  }
}

DatabaseWriter::Outcome DatabaseWriter::committed() {
  Outcome outcome{.rejected = static_cast<std::int64_t>(std::exchange(final_refusals_, 0))};
  for (const auto& [hash, now] : std::exchange(changed_refusals_, {})) {
    if (const auto before = open_refusals_.find(hash); before != open_refusals_.end()) {
      if (before->second == now) {
        continue;
      }
      ++outcome.settled;
      outcome.ended_waits += before->second == OpenRefusal::waiting_record ? 1 : 0;
      open_refusals_.erase(before);
    }
    if (now == OpenRefusal::none) {
      continue;
    }
    ++(now == OpenRefusal::waiting_record ? outcome.waiting : outcome.rejected);
    if (open_refusals_.size() < k_max_open_refusals) {
      open_refusals_.emplace(hash, now);
    }
  }
  return outcome;
}

// A foreign key may keep a parent from being deleted before its children.
Result<std::vector<const DatabaseWriter::Table*>> DatabaseWriter::children_first() {
  std::vector<ForeignKey> keys;
  if (is_observed_) {
    VARVE_ASSIGN(keys, read_foreign_keys(database_));
  }
  std::vector<const Table*> tables;
  for (const Table& table : layout_.tables) {
    tables.push_back(&table);
  }
  for (auto next = tables.begin(); next != tables.end(); ++next) {
    const auto childless = std::find_if(next, tables.end(), [&](const Table* table) {
      return std::ranges::none_of(keys, [&](const ForeignKey& key) {
        return key.parent == table->name && key.child != table->name &&
               std::ranges::count(next, tables.end(), key.child, &Table::name) != 0;
      });
    });
    if (childless != tables.end()) {
      std::rotate(next, childless, childless + 1);
    }
  }
  return tables;
}

}  // namespace varve::database
