// SPDX-License-Identifier: MIT OR Apache-2.0
#include "exports/database/writer.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <utility>

#include "base/in_quotes.hpp"

namespace varve::exports {

namespace {

// These bound the memory of a transaction, and the time for which it holds its locks.
constexpr std::size_t k_max_pending_changes = 10'000;
constexpr std::size_t k_max_pending_bytes = std::size_t{32} << 20;

std::uint64_t seq_of_row(const SqlRow& one) {
  return one.batch->columns[store::k_feed_seq].value<std::uint64_t>(one.row);
}

}  // namespace

void PendingChanges::add(const model::Change& change, const store::FeedRow& row) {
  using Kind = model::Change::Kind;
  if (change.is_of_record() && !row.batch) {
    return;
  }
  ++count;
  bytes += change.payload_bytes + change.did.size();
  std::string scratch;
  std::string key(stored_key(
      row.batch ? row.batch->columns[store::k_feed_uri].bytes(row.row) : change.did, scratch));
  if (change.is_put()) {
    tables[row.table].puts[std::move(key)] = row;
    return;
  }
  if (change.kind == Kind::remove) {
    tables[row.table].puts.erase(key);
    tables[row.table].removals.push_back(std::move(key));
    return;
  }
  if (change.kind == Kind::reset) {
    cuts[key] = change.seq;
    return;
  }
  if (change.kind == Kind::end) {
    cuts[key] = change.seq;
    ends.push_back(key);
  }
  Account& account = accounts[key];
  if (change.active.has_value()) {
    account = {account.handle, change.active, std::string(change.status), change.hidden};
  } else if (!change.handle.empty()) {
    account.handle = change.handle;
  }
  account.seq = change.seq;
  account.witnessed_at = change.witnessed_at;
}

bool PendingChanges::is_full() const {
  return count >= k_max_pending_changes || bytes >= k_max_pending_bytes;
}

// The end of a statement about the entries of a list that have the keys in `column`.
std::string DatabaseWriter::listed(std::string_view list, const SqlTable& table,
                                   std::string_view column) const {
  return fmt::format(" from {} where table_name = {} and {} {}", layout_.own(list),
                     base::in_quotes(table.name, '\''), column, database_.dialect().is_key);
}

Result<void> DatabaseWriter::start() {
  for (const Table& table : layout_.tables) {
    VARVE_ASSIGN(
        const auto uris,
        database_.run(fmt::format("select uri from {} where table_name = $1 and action = 'delete'",
                                  layout_.own("varve_rejected")),
                      {table.name}));
    VARVE_TRY(remove(table, uris));
  }
  return {};
}

// A new change of a row replaces whatever the lists say about it.
Result<void> DatabaseWriter::attempt(const SqlTable& table, const std::string& action,
                                     std::span<const std::string> keys, const Step& step) {
  if (keys.empty()) {
    return {};
  }
  for (const char* const list : {"varve_unconfirmed", "varve_rejected"}) {
    VARVE_TRY(database_.for_keys("delete" + listed(list, table, "uri"), keys));
  }
  return isolate(table, action, keys, 0, step);
}

// Halves the keys until those that the database refuses are alone.
Result<void> DatabaseWriter::isolate(const SqlTable& table, const std::string& action,
                                     std::span<const std::string> keys, std::size_t first,
                                     const Step& step) {
  const auto known = std::ranges::find_if(keys, [&](const std::string& key) {
    return !fatal_.empty() && fatal_.contains({table.name, action, key});
  });
  std::string reason;
  if (known != keys.end()) {
    reason = fatal_[{table.name, action, *known}];
  } else {
    VARVE_TRY(database_.run("savepoint varve"));
    Result<void> done = step(first, keys.size());
    if (!done && done.error().reason != k_rejected_row) {
      return done;
    }
    if (const auto undone = done ? Database::Texts() : database_.run("rollback to varve");
        !undone) {
      if (undone.error().code != ErrorCode::locked) {  // SQLite's RAISE(ROLLBACK) does this
        fatal_[{table.name, action, keys[done.error().offset]}] = done.error().message;
      }
      return fail(ErrorCode::locked, k_rejected_row, done.error().message);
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
  ++rejected;
  last_rejection = fmt::format("{} {:.200}: {}", action, keys.front(), reason);
  VARVE_TRY(database_.run(
      fmt::format("insert into {} values ($1, $2, $3, $4)", layout_.own("varve_rejected")),
      {table.name, keys.front(), action, reason}));
  return {};
}

Result<void> DatabaseWriter::upsert(const SqlTable& table, std::span<const SqlRow> rows,
                                    const std::string& on_conflict) {
  Database::Texts keys;
  std::string scratch;
  for (const SqlRow& one : rows) {
    keys.emplace_back(stored_key(one.batch->columns.front().bytes(one.row), scratch));
  }
  return attempt(table, "put", keys, [&](std::size_t first, std::size_t count) {
    return database_.insert(table, rows.subspan(first, count), on_conflict);
  });
}

// An unchanged record keeps its seq and time. Its other columns can still differ, if they are new.
Result<void> DatabaseWriter::put(const Table& table, std::span<const SqlRow> rows) {
  std::vector<SqlRow> kept;
  Database::Texts others;
  std::string scratch;
  for (const SqlRow& one : rows) {
    if (table.keeps(one)) {
      kept.push_back(one);
    } else {
      others.emplace_back(
          stored_key(one.batch->columns[store::k_feed_uri].bytes(one.row), scratch));
    }
  }
  VARVE_TRY(remove(table, others));
  std::vector<std::string> assignments;
  std::vector<std::string> differences;
  for (const SqlColumn& column : table.columns) {
    const std::string name = base::in_quotes(column.name);
    if (column.field >= store::k_feed_keys) {
      assignments.push_back(fmt::format("{0} = excluded.{0}", name));
      differences.push_back(
          fmt::format("t.{0} {1} excluded.{0}", name, database_.dialect().differs));
    } else if (column.type != SqlType::key) {
      assignments.push_back(
          fmt::format("{0} = case when t.{1} = excluded.{1} then t.{0} else excluded.{0} end", name,
                      base::in_quotes(table.cid)));
    }
  }
  // A long chain of `or` is too deep for SQLite, in which `true` can also name a column.
  return upsert(table, kept,
                fmt::format("on conflict (uri) do update set {} where (1 = 1) in ({})",
                            fmt::join(assignments, ", "), fmt::join(differences, ", ")));
}

Result<void> DatabaseWriter::remove(const Table& table, std::span<const std::string> uris) {
  const std::string statement =
      fmt::format("delete from {} where uri {} returning 1", base::in_quotes(table.name),
                  database_.dialect().is_key);
  return attempt(table, "delete", uris, [&](std::size_t first, std::size_t count) -> Result<void> {
    VARVE_ASSIGN(const auto rows, database_.for_keys(statement, uris.subspan(first, count)));
    deleted += rows.size();
    return {};
  });
}

std::string DatabaseWriter::doubting(const Table& table, std::string_view condition) const {
  return fmt::format("insert into {} select {}, uri, did from {} where {} on conflict do nothing",
                     layout_.own("varve_unconfirmed"), base::in_quotes(table.name, '\''),
                     base::in_quotes(table.name), condition);
}

Result<void> DatabaseWriter::doubt(const Table& table, const std::string& condition) {
  VARVE_TRY(database_.run(doubting(table, condition)));
  return {};
}

Result<void> DatabaseWriter::doubt_keys(const Table& table, std::string_view column,
                                        std::span<const std::string> keys) {
  VARVE_TRY(database_.for_keys(
      doubting(table, fmt::format("{} {}", column, database_.dialect().is_key)), keys));
  return {};
}

Result<void> DatabaseWriter::sweep(std::span<const std::string> dids) {
  for (const Table& table : layout_.tables) {
    const std::string next = fmt::format(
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

// Stores handles and statuses, and lists the rows of the accounts that were reset or ended.
Result<void> DatabaseWriter::apply_to_accounts(const PendingChanges& changes,
                                               std::string_view condition) {
  Database::Texts cut;
  for (const auto& [did, seq] : changes.cuts) {
    cut.push_back(did);
  }
  for (const Table& table : layout_.tables) {
    VARVE_TRY(doubt_keys(table, "did", cut));
  }
  BatchBuilder builder(database_account_schema());
  Batch batch;
  std::vector<SqlRow> rows;
  for (const auto& [did, account] : changes.accounts) {
    builder.add_bytes(k_account_did, did);
    if (!account.handle.empty()) {
      builder.add_bytes(k_account_handle, account.handle);
    }
    if (account.active.has_value()) {
      builder.add_u64(k_account_active, account.active == true ? 1 : 0);
    }
    if (!account.status.empty()) {
      builder.add_bytes(k_account_status, account.status);
    }
    builder.add_u64(k_account_hidden, account.hidden ? 1 : 0);
    builder.add_u64(k_account_seq, account.seq);
    builder.add_i64(k_account_time, account.witnessed_at);
    builder.end_row();
    rows.push_back({&batch, rows.size()});
  }
  batch = builder.finish();
  std::string on_conflict =
      "on conflict (did) do update set handle = coalesce(excluded.handle, t.handle), "
      "seq = excluded.seq, witnessed_at = excluded.witnessed_at";
  for (const char* const name : {"active", "status", "hidden"}) {
    on_conflict += fmt::format(
        ", {0} = case when excluded.active is null then t.{0} else excluded.{0} end", name);
  }
  return upsert(layout_.accounts, rows, on_conflict.append(condition));
}

Result<void> DatabaseWriter::doubt(const PendingChanges& changes) {
  for (const auto& [table, own] : changes.tables) {
    VARVE_TRY(doubt_keys(layout_.tables[table], "uri", own.removals));
    VARVE_TRY(database_.for_keys("delete" + listed("varve_rejected", layout_.tables[table], "uri"),
                                 own.removals));
  }
  // A restored store may lack a takedown, which stands until there is a newer status.
  return apply_to_accounts(
      changes,
      " where not (t.hidden and t.seq > excluded.seq and t.witnessed_at > excluded.witnessed_at)");
}

// Whatever ends rows comes first, because the puts that remain are newer.
Result<void> DatabaseWriter::apply(const PendingChanges& changes) {
  VARVE_TRY(apply_to_accounts(changes));
  VARVE_TRY(sweep(changes.ends));
  std::string scratch;
  for (const auto& [table, own] : changes.tables) {
    VARVE_TRY(remove(layout_.tables[table], own.removals));
    std::vector<SqlRow> rows;
    for (const auto& [uri, found] : own.puts) {
      const SqlRow one{found.batch.get(), found.row};
      const auto cut = changes.cuts.find(
          stored_key(one.batch->columns[store::k_feed_did].bytes(one.row), scratch));
      if (cut == changes.cuts.end() || cut->second < seq_of_row(one)) {
        rows.push_back(one);
      }
    }
    std::ranges::sort(rows, {}, seq_of_row);
    VARVE_TRY(put(layout_.tables[table], rows));
  }
  return {};
}

}  // namespace varve::exports
