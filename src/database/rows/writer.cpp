// SPDX-License-Identifier: MIT OR Apache-2.0
#include "database/rows/writer.hpp"

#include <algorithm>
#include <iterator>
#include <set>
#include <utility>

#include "base/format.hpp"
#include "base/in_quotes.hpp"

namespace varve::database {

namespace {

// These bound the memory of a transaction, and the time for which it holds its locks.
constexpr std::size_t k_max_pending_changes = 10'000;
constexpr std::size_t k_max_pending_bytes = std::size_t{32} << 20;

// The lists are usually empty, and finding that out costs less than deleting so many keys.
constexpr std::size_t k_min_keys_for_probe = 64;

// One or two rejections may be the fault of their records.
constexpr std::uint64_t k_max_rejections_in_a_row = 2;

// A retired column keeps the value of an unchanged record, even if its definition is lost. But
// nothing checks its field any more, so a row that was hidden may show only an accepted value.
std::string retired_value(const DatabaseLayout::Table& table, const std::string& quoted_name) {
  return base::format(
      "(case when t.{1} = excluded.{1} and (t.{2} is null or excluded.{2} is not null) "
      "then coalesce(t.{0}, excluded.{0}) else excluded.{0} end)",
      quoted_name, base::in_quotes(table.cid), base::in_quotes(table.validation.column));
}

void count_invalid(const DatabaseLayout::Table& table, std::span<const SqlRow> rows,
                   InvalidTally& tally) {
  tally.records += std::ssize(rows);
  for (const auto& [batch, row] : rows) {
    if (const Column& reasons = batch->columns[table.validation_field]; !reasons.is_null(row)) {
      tally.add_invalid(reasons.bytes(row), 1);
    }
  }
}

}  // namespace

model::Change PendingChanges::Arrival::change() const {
  model::Change whole = numbers;
  whole.collection = whole.rkey = whole.revision = {};
  whole.did = did;
  whole.status = status;
  whole.handle = handle;
  return whole;
}

std::string PendingChanges::key_of(const model::Change& change, const store::FeedRow& row) {
  std::string scratch;
  return std::string(stored_key(
      row.batch ? row.batch->columns[store::k_feed_uri].bytes(row.row) : change.did, scratch));
}

void PendingChanges::add(const model::Change& change, const store::FeedRow& row,
                         bool only_confirms) {
  using Kind = model::Change::Kind;
  if (change.is_of_record() && !row.batch) {
    return;
  }
  ++count;
  bytes += change.payload_bytes + change.did.size();
  arrivals.push_back({change, row, std::string(row.batch ? "" : change.did),
                      std::string(change.status), std::string(change.handle), only_confirms});
  std::string key = key_of(change, row);
  if (change.is_put()) {
    OfTable& own = tables[row.table];
    if (!only_confirms) {
      own.confirmations.erase(key);
    } else if (!own.puts.contains(key)) {
      own.confirmations.insert(key);
    }
    own.puts[std::move(key)] = row;
    return;
  }
  if (change.kind == Kind::remove) {
    tables[row.table].puts.erase(key);
    tables[row.table].removals.push_back(std::move(key));
    return;
  }
  if (change.kind == Kind::reset) {
    cuts[key] = {change.seq, change.witnessed_at};
    return;
  }
  if (change.kind == Kind::end) {
    cuts[key] = {change.seq};
    ends.push_back(key);
  }
  PendingAccount& account = accounts[key];
  if (change.active.has_value()) {
    PendingAccount next{
        .handle = account.handle,
        .active = change.active,
        .status = std::string(change.status),
        .hidden = change.hidden,
        .stated_us = change.indexed_at != 0 ? change.indexed_at : change.witnessed_at,
        .appended_us = change.witnessed_at};
    if (account.active.has_value() && next.is_outdated_by(account.stated_us)) {
      return;
    }
    account = std::move(next);
  } else if (!change.handle.empty()) {
    account.handle = change.handle;
  }
  account.seq = change.seq;
  account.witnessed_at = change.witnessed_at;
}

void PendingChanges::add_revision(const model::Change& change) {
  std::string scratch;
  std::string& highest = revisions[std::string(stored_key(change.did, scratch))];
  if (change.revision > highest) {
    highest = change.revision;
  }
}

bool PendingChanges::is_full() const {
  return count >= k_max_pending_changes || bytes >= k_max_pending_bytes;
}

bool Rejections::blocks_a_table() const {
  return std::ranges::any_of(
      in_a_row, [](const auto& table) { return table.second > k_max_rejections_in_a_row; });
}

// The end of a statement about the entries of a list that have the keys in `column`.
std::string DatabaseWriter::listed(std::string_view list, const SqlTable& table,
                                   std::string_view column) const {
  return base::format(" from {} where table_name = {} and {} {}", layout_.own(list),
                      base::in_quotes(table.name, '\''), column, database_.dialect().is_key);
}

Result<void> DatabaseWriter::start(const Table& table) {
  VARVE_ASSIGN(
      const auto uris,
      database_.run(base::format("select uri from {} where table_name = $1 and action = 'delete'",
                                 layout_.own("varve_rejected")),
                    {table.name}));
  return remove(table, uris);
}

Result<void> DatabaseWriter::unlist(const SqlTable& table, std::span<const std::string> keys) {
  VARVE_TRY(changes.watch(table, keys));  // the view hides a row whose deletion is listed
  for (const char* const list : {"varve_unconfirmed", "varve_rejected"}) {
    if (keys.size() >= k_min_keys_for_probe) {
      VARVE_ASSIGN(const auto any,
                   database_.run("select 1 from " + layout_.own(list) + " limit 1"));
      if (any.empty()) {
        continue;
      }
    }
    VARVE_TRY(database_.for_keys("delete" + listed(list, table, "uri"), keys));
  }
  for (const std::string& key : keys) {
    note_refusal(table, key, OpenRefusal::none);
  }
  return waiting.remove(table, keys);
}

Result<void> DatabaseWriter::undo(const std::array<std::string, 3>& change, const Error& error) {
  if (failure_of(error) != Failure::bad_row) {
    return std::unexpected(error);
  }
  const auto undone = database_.run("rollback to varve");
  if (undone) {
    return {};
  }
  if (failure_of(undone.error()) == Failure::unavailable) {
    return std::unexpected(undone.error());
  }
  // SQLite's RAISE(ROLLBACK) does this.
  rejections_.fatal[change] = error.message;
  return fail(ErrorCode::io, k_lost_transaction, error.message);
}

Result<void> DatabaseWriter::list_rejected(const SqlTable& table, const std::string& action,
                                           const std::string& key, const std::string& reason,
                                           bool waits) {
  if (waits || action == "delete") {
    note_refusal(table, key, waits ? OpenRefusal::waiting_record : OpenRefusal::deletion);
  } else {
    ++final_refusals_;
  }
  (waits ? last_waiting : last_rejection) = base::format("{} {:.200}: {}", action, key, reason);
  return insert_rejected(table, action, key, reason);
}

Result<void> DatabaseWriter::insert_rejected(const SqlTable& table, const std::string& action,
                                             const std::string& key, const std::string& reason) {
  VARVE_TRY(database_.run(
      base::format("insert into {} values ($1, $2, $3, $4)", layout_.own("varve_rejected")),
      {table.name, key, action, reason}));
  return {};
}

// A new change of a row replaces whatever the lists say about it.
Result<void> DatabaseWriter::attempt(const SqlTable& table, const std::string& action,
                                     std::span<const std::string> keys, const Step& step) {
  if (keys.empty()) {
    return {};
  }
  VARVE_TRY(unlist(table, keys));
  return isolate(table, action, keys, 0, step);
}

// Halves the keys until those that the database refuses are alone.
Result<void> DatabaseWriter::isolate(const SqlTable& table, const std::string& action,
                                     std::span<const std::string> keys, std::size_t first,
                                     const Step& step) {
  const auto known = std::ranges::find_if(keys, [&](const std::string& key) {
    return !rejections_.fatal.empty() && rejections_.fatal.contains({table.name, action, key});
  });
  std::string reason;
  if (known != keys.end()) {
    reason = rejections_.fatal[{table.name, action, *known}];
  } else {
    VARVE_TRY(database_.run("savepoint varve"));
    const Result<void> done = step(first, keys.size());
    if (!done) {
      const std::size_t at = std::min<std::size_t>(done.error().offset, keys.size() - 1);
      VARVE_TRY(undo({table.name, action, keys[at]}, done.error()));
    }
    VARVE_TRY(database_.run("release varve"));
    if (done) {
      return {};
    }
    reason = done.error().message;
  }
  if (const std::size_t half = keys.size() / 2; half != 0) {
    VARVE_TRY(isolate(table, action, keys.first(half), first, step));
    return isolate(table, action, keys.subspan(half), first + half, step);
  }
  return list_rejected(table, action, keys.front(), reason);
}

Result<void> DatabaseWriter::upsert(const SqlTable& table, std::span<const SqlRow> rows,
                                    const Upsert& update, Put how) {
  const SqlConflict conflict{
      base::format("on conflict ({}) do update set {}{}{}", table.columns.front().name,
                   update.assignments, update.differs.empty() ? "" : " where ", update.differs),
      how == Put::change ? "" : update.differs};
  Database::Texts keys;
  for (const SqlRow& one : rows) {
    keys.push_back(one.key());
  }
  const Step step = [&](std::size_t first, std::size_t count) {
    return database_.insert(table, rows.subspan(first, count), conflict);
  };
  return how == Put::complete && !keys.empty() ? isolate(table, "put", keys, 0, step)
                                               : attempt(table, "put", keys, step);
}

Result<void> DatabaseWriter::put_singly(const RowChange& model, std::vector<SqlRow> rows, Put how) {
  if (how != Put::complete) {
    Database::Texts keys;
    std::ranges::transform(rows, std::back_inserter(keys), &SqlRow::key);
    if (!keys.empty()) {
      VARVE_TRY(unlist(*model.table, keys));
    }
  }
  if (how != Put::change && !rows.empty()) {
    VARVE_TRY(database_.leave_out_unchanged(*model.table, rows, upsert_of(*model.records).differs));
  }
  for (const SqlRow& one : rows) {
    queue_.push_back(model);
    queue_.back().key = one.key();
    queue_.back().row = one;
  }
  if (is_collecting_) {
    return {};
  }
  return run_queue();
}

// An event states a handle or a status, and leaves the other as it is.
DatabaseWriter::Upsert DatabaseWriter::upsert_of_account() {
  std::string assignments =
      "handle = coalesce(excluded.handle, t.handle), "
      "seq = excluded.seq, witnessed_at = excluded.witnessed_at";
  for (const char* const name : {"active", "status", "hidden"}) {
    assignments += base::format(
        ", {0} = case when excluded.active is null then t.{0} else excluded.{0} end", name);
  }
  return {assignments};
}

// An unchanged record keeps its seq and time. Its other columns can still differ, if they are new.
DatabaseWriter::Upsert DatabaseWriter::upsert_of(const Table& table) const {
  std::vector<std::string> assignments;
  std::vector<std::string> differences;
  for (const SqlColumn& column : table.columns) {
    const std::string name = base::in_quotes(column.name);
    if (column.field >= store::k_feed_keys) {
      const std::string value = column.is_retired ? retired_value(table, name) : "excluded." + name;
      assignments.push_back(base::format("{} = {}", name, value));
      differences.push_back(base::format("t.{} {} {}", name, database_.dialect().differs, value));
    } else if (column.type != SqlType::key) {
      assignments.push_back(
          base::format("{0} = case when t.{1} = excluded.{1} then t.{0} else excluded.{0} end",
                       name, base::in_quotes(table.cid)));
    }
  }
  // A long chain of `or` is too deep for SQLite, in which `true` can also name a column.
  return {base::join(assignments, ", "),
          base::format("(1 = 1) in ({})", base::join(differences, ", "))};
}

Result<void> DatabaseWriter::write_changes_if_full() {
  if (!queue_.empty()) {
    return {};
  }
  return changes.write_if_full();
}

Result<void> DatabaseWriter::put(const Table& table, std::span<const SqlRow> rows, Put how) {
  std::vector<SqlRow> kept;
  Database::Texts others;
  for (const SqlRow& one : rows) {
    if (table.keeps(one)) {
      kept.push_back(one);
    } else {
      others.push_back(one.key());
    }
  }
  VARVE_TRY(remove(table, others));
  VARVE_TRY(changes.watch(table, kept));
  if (is_observed_) {
    VARVE_TRY(authors.add_ahead_of(table, kept));
    VARVE_TRY(put_singly({&table, &table, ""}, kept, how));
  } else {
    const std::uint64_t before = final_refusals_;
    VARVE_TRY(upsert(table, kept, upsert_of(table), how));
    std::uint64_t& in_a_row = rejections_.in_a_row[table.name];
    in_a_row = final_refusals_ - before < kept.size() ? 0 : in_a_row + kept.size();
  }
  if (table.validation.hides && how == Put::change && !kept.empty()) {
    count_invalid(table, kept, invalid[table.name]);
  }
  authors.see_records(table, kept);
  return delivered.add(table, kept);
}

Result<std::unordered_map<std::string, std::string>> DatabaseWriter::stored_cids(
    const Table& table, std::span<const SqlRow> rows, bool or_waiting) {
  Database::Texts uris;
  for (const SqlRow& one : rows) {
    uris.push_back(one.key());
  }
  VARVE_ASSIGN(const auto found,
               database_.query_keys(
                   base::format("select uri, {} from {} where uri {}", base::in_quotes(table.cid),
                                base::in_quotes(table.name), database_.dialect().is_key),
                   uris));
  std::unordered_map<std::string, std::string> cids;
  if (or_waiting && waiting.exists()) {
    VARVE_ASSIGN(const auto awaited,
                 database_.for_keys("select uri" + listed(k_waiting_table, table, "uri"), uris));
    for (const std::string& uri : awaited) {
      cids[uri] = "";
    }
  }
  for (const Database::Texts& row : found) {
    cids[row[0]] = row[1];
  }
  return cids;
}

std::string DatabaseWriter::deletion(const SqlTable& table) const {
  return base::format("delete from {} where uri {} returning 1", base::in_quotes(table.name),
                      database_.dialect().is_key);
}

Result<void> DatabaseWriter::remove(const Table& table, std::span<const std::string> uris) {
  VARVE_TRY(write_changes_if_full());
  if (is_observed_) {
    VARVE_TRY(changes.watch_children(table, uris));
  }
  authors.see_removals(table, uris);
  VARVE_TRY(delivered.remove_records(uris));
  if (is_collecting_ && !uris.empty()) {
    for (const std::string& uri : uris) {
      queue_.push_back({&table, &table, uri});
    }
    return unlist(table, uris);
  }
  const std::string statement = deletion(table);
  return attempt(table, "delete", uris, [&](std::size_t first, std::size_t count) -> Result<void> {
    VARVE_ASSIGN(const auto rows,
                 database_.for_keys_together(statement, uris.subspan(first, count)));
    deleted += rows.size();
    return {};
  });
}

std::string DatabaseWriter::doubting(std::string_view list, const Table& table,
                                     std::string_view condition) {
  return base::format("insert into {} select {}, uri, did from {} where {} on conflict do nothing",
                      list, base::in_quotes(table.name, '\''), base::in_quotes(table.name),
                      condition);
}

Result<void> DatabaseWriter::sweep(std::span<const std::string> dids) {
  if (dids.empty()) {
    return {};
  }
  VARVE_ASSIGN(const auto tables, children_first());
  for (const Table* const each : tables) {
    const Table& table = *each;
    const std::string next = base::format(
        "select uri{} limit {}", listed("varve_unconfirmed", table, "did"), k_max_pending_changes);
    // The limit may apply to each account.
    constexpr std::size_t k_max_accounts = 32;
    for (auto rest = dids; !rest.empty();) {
      const auto some = rest.first(std::min(rest.size(), k_max_accounts));
      VARVE_ASSIGN(const auto uris, database_.for_keys(next, some));
      VARVE_TRY(remove(table, uris));
      rest = rest.subspan(uris.size() < k_max_pending_changes ? some.size() : 0);
    }
  }
  return {};
}

Result<Database::Texts> DatabaseWriter::unconfirmed_accounts() {
  return database_.run("select distinct did from " + layout_.own("varve_unconfirmed"));
}

Result<void> DatabaseWriter::put_accounts(const SqlTable& table, const PendingChanges& pending,
                                          bool trusts_archive) {
  VARVE_TRY(write_changes_if_full());
  std::set<std::string> outdated;
  if (!trusts_archive) {
    VARVE_ASSIGN(outdated, status_times.outdated(pending.accounts));
  }
  VARVE_TRY(status_times.add(pending.accounts));
  authors.see_accounts(pending.accounts);
  BatchBuilder builder(database_account_schema());
  const auto batch = std::make_shared<Batch>();
  std::vector<SqlRow> rows;
  for (const auto& [did, account] : pending.accounts) {
    const bool is_outdated = outdated.contains(did);
    if (is_outdated && account.handle.empty()) {
      continue;
    }
    builder.add_bytes(k_account_did, did);
    if (!account.handle.empty()) {
      builder.add_bytes(k_account_handle, account.handle);
    }
    // Without `active`, the stored row keeps its whole status.
    if (account.active.has_value() && !is_outdated) {
      builder.add_u64(k_account_active, account.active == true ? 1 : 0);
    }
    if (!account.status.empty()) {
      builder.add_bytes(k_account_status, account.status);
    }
    builder.add_u64(k_account_hidden, account.hidden ? 1 : 0);
    builder.add_u64(k_account_seq, account.seq);
    builder.add_i64(k_account_time, account.witnessed_at);
    builder.end_row();
    rows.push_back({batch.get(), rows.size()});
  }
  *batch = builder.finish();
  if (is_observed_ && &table == &layout_.accounts) {
    return put_singly({.table = &table, .key = "", .owner = batch}, rows, Put::change);
  }
  return upsert(table, rows, upsert_of_account(), Put::change);
}

Result<void> DatabaseWriter::merge_accounts(const SqlTable& from, bool only_absent) {
  const SqlTable& accounts = layout_.accounts;
  // A restored store may lack a takedown, which stands until there is a newer status.
  const std::string replaces = base::format(
      "not (t.hidden and t.seq > excluded.seq and t.witnessed_at > excluded.witnessed_at and "
      "not {1}) and "
      "(t.seq <> excluded.seq or t.witnessed_at <> excluded.witnessed_at or "
      "coalesce(excluded.handle, t.handle) {0} t.handle or (excluded.active is not null and "
      "(t.active, t.status, t.hidden) {0} (excluded.active, excluded.status, excluded.hidden)))",
      database_.dialect().differs, status_times.has_later_status("t.did"));
  VARVE_ASSIGN(const auto dids,
               database_.run(base::format(
                   "select did from {} excluded where "
                   "coalesce((select {} from {} t where t.did = excluded.did), 1 = 1)",
                   from.name, only_absent ? "1 = 0" : replaces, base::in_quotes(accounts.name))));
  const std::string source = base::format("select {} from {} where did {}", accounts.column_list(),
                                          from.name, database_.dialect().is_key);
  return attempt(accounts, "put", dids, [&](std::size_t first, std::size_t count) -> Result<void> {
    for (const std::string& statement :
         {upsert_of_account().update(accounts, source), Upsert::insert(accounts, source)}) {
      VARVE_TRY(database_.for_keys(statement, std::span(dids).subspan(first, count)));
    }
    return {};
  });
}

// Removes the confirmations from `rows` that no resync awaits.
Result<void> DatabaseWriter::leave_out_needless(const Table& table,
                                                const PendingChanges::OfTable& changed,
                                                std::vector<SqlRow>& rows) {
  if (changed.confirmations.empty()) {
    return {};
  }
  std::unordered_set<std::string> needless = changed.confirmations;
  VARVE_ASSIGN(const auto awaited,
               database_.for_keys("select uri" + listed("varve_unconfirmed", table, "uri"),
                                  Database::Texts(needless.begin(), needless.end())));
  for (const std::string& uri : awaited) {
    needless.erase(uri);
  }
  std::erase_if(rows, [&](const SqlRow& one) { return needless.contains(one.key()); });
  return {};
}

// Whatever ends rows comes first, because the puts that remain are newer.
Result<void> DatabaseWriter::apply_net(const PendingChanges& pending) {
  Database::Texts cut_dids;
  for (const auto& [did, last] : pending.cuts) {
    cut_dids.push_back(did);
  }
  for (const Table& table : layout_.tables) {
    VARVE_TRY(database_.for_keys(doubting(layout_.own("varve_unconfirmed"), table,
                                          base::format("did {}", database_.dialect().is_key)),
                                 cut_dids));
  }
  VARVE_TRY(waiting.remove_accounts(cut_dids));
  VARVE_TRY(put_accounts(layout_.accounts, pending));
  VARVE_TRY(sweep(pending.ends));
  VARVE_TRY(delivered.add_revisions(pending.revisions));
  VARVE_TRY(delivered.remove_accounts(pending.ends));
  std::string scratch;
  for (const auto& [table, own] : pending.tables) {
    VARVE_TRY(remove(layout_.tables[table], own.removals));
    std::vector<SqlRow> rows;
    for (const auto& [uri, found] : own.puts) {
      const SqlRow one{found.batch.get(), found.row};
      const auto cut = pending.cuts.find(
          stored_key(one.batch->columns[store::k_feed_did].bytes(one.row), scratch));
      if (cut == pending.cuts.end() || cut->second.seq < one.seq()) {
        rows.push_back(one);
      }
    }
    VARVE_TRY(leave_out_needless(layout_.tables[table], own, rows));
    VARVE_ASSIGN(const auto left_out, delivered.leave_out_deleted(layout_.tables[table], rows));
    // A sweep would forget a row that the application has deleted during its resync.
    if (!left_out.empty()) {
      VARVE_TRY(unlist(layout_.tables[table], left_out));
    }
    std::ranges::sort(rows, {}, &SqlRow::seq);
    VARVE_TRY(put(layout_.tables[table], rows));
  }
  return {};
}

}  // namespace varve::database
