// SPDX-License-Identifier: MIT OR Apache-2.0
#include "database/load.hpp"

#include <algorithm>
#include <iterator>
#include <unordered_set>
#include <utility>

#include "base/format.hpp"
#include "base/in_quotes.hpp"
#include "engine/function_sink.hpp"

namespace varve::database {

namespace {

Result<std::unordered_set<std::string>> invalid_among(Database& database,
                                                      const DatabaseLayout::Table& table,
                                                      const Database::Texts& uris) {
  VARVE_ASSIGN(
      const auto found,
      database.for_keys(base::format("select uri from {} where uri {} and {} is not null",
                                     base::in_quotes(table.name), database.dialect().is_key,
                                     base::in_quotes(table.validation.column)),
                        uris));
  return std::unordered_set<std::string>(found.begin(), found.end());
}

// Runs `write`, and counts the verdicts of these rows that it has changed.
Result<void> count_changed_verdicts(Database& database, const DatabaseLayout::Table& table,
                                    DatabaseLoad::Rows rows, CheckProgress& check,
                                    const std::function<Result<void>()>& write) {
  Database::Texts uris;
  std::ranges::transform(rows, std::back_inserter(uris), &SqlRow::key);
  VARVE_ASSIGN(const auto before, invalid_among(database, table, uris));
  VARVE_TRY(write());
  // A guard or a trigger can keep a row as it is, so the table decides.
  Database::Texts doubtful;
  for (std::size_t at = 0; at < rows.size(); ++at) {
    const bool is_valid = rows[at].batch->columns[table.validation_field].is_null(rows[at].row);
    if (is_valid == before.contains(uris[at]) && table.keeps(rows[at])) {
      doubtful.push_back(std::move(uris[at]));
    }
  }
  VARVE_ASSIGN(const auto after, invalid_among(database, table, doubtful));
  for (const std::string& uri : doubtful) {
    check.hidden += after.contains(uri) && !before.contains(uri) ? 1 : 0;
    check.shown += before.contains(uri) && !after.contains(uri) ? 1 : 0;
  }
  return {};
}

}  // namespace

Result<void> DatabaseLoad::read_live_rows(std::size_t table, bool only_kept,
                                          const std::function<Result<void>(Rows)>& take,
                                          std::uint64_t after_seq) {
  DatabaseRun& run = session.run;
  model::FunctionSink sink([&](const Batch& batch) -> Result<bool> {
    std::vector<SqlRow> some;
    for (std::size_t row = 0; row < batch.rows; ++row) {
      if (!only_kept || run.layout.tables[table].keeps({&batch, row})) {
        some.push_back({&batch, row});
      }
    }
    VARVE_TRY(Result<void>(damage));
    if (!some.empty()) {
      VARVE_TRY(take(some));
    }
    run.counters.loaded += std::ssize(some);
    return true;
  });
  Predicate wanted = rows;
  if (after_seq != 0) {
    wanted.seq_first = after_seq + 1;
  }
  return run.feed.scan_live(snapshot, run.feed.tables()[table], std::move(wanted), sink, findings);
}

Result<void> DatabaseLoad::fill(std::size_t table) {
  Database& database = session.database;
  const DatabaseLayout::Table& target = session.run.layout.tables[table];
  const std::int64_t before = session.run.counters.loaded;
  VARVE_TRY(database.run("savepoint varve_load"));
  auto done =
      read_live_rows(table, true, [&](Rows some) { return database.insert(target, some, {}); });
  if (done) {
    done = DatabaseLayout::add_indexes(database, target);
  }
  // Only the slower way can leave out a row.
  if (!done && failure_of(done.error()) == Failure::bad_row) {
    session.run.counters.loaded = before;
    database.take_replaced();
    VARVE_TRY(database.run("rollback to varve_load"));
    VARVE_TRY(DatabaseLayout::add_indexes(database, target));
    done = read_live_rows(table, true, [&](Rows some) { return session.writer.put(target, some); });
  }
  VARVE_TRY(done);
  VARVE_TRY(database.run("release varve_load"));
  VARVE_TRY(session.writer.delivered.start(target));
  if (!guarded_seq) {
    return {};
  }
  // Of the deletions in the gap, the database remembers only those of accounts.
  VARVE_ASSIGN(
      const auto ended,
      database.run(base::format(
          "select t.uri from {} t join {} a on a.did = t.did "
          "where a.status = 'deleted' and t.witnessed_at < a.witnessed_at and t.seq <= {}",
          base::in_quotes(target.name), session.run.layout.own("accounts"), *guarded_seq)));
  session.run.observer.warn(
      base::format("the new table {} lacks the changes in the archive's gaps, including deletions",
                   target.name));
  return session.writer.remove(target, ended);
}

Result<void> DatabaseLoad::recall_delivered(std::size_t table) {
  const DatabaseLayout::Table& target = session.run.layout.tables[table];
  DeliveredRecords& delivered = session.writer.delivered;
  const std::int64_t before = session.run.counters.loaded;
  VARVE_TRY(delivered.start(target));
  VARVE_TRY(read_live_rows(table, true, [&](Rows some) { return delivered.add(target, some); }));
  session.run.counters.loaded = before;
  return {};
}

Result<void> DatabaseLoad::recall_revisions(std::span<const std::string> collections) {
  constexpr std::size_t k_max_pending_revisions = 10'000;
  DeliveredRecords& delivered = session.writer.delivered;
  PendingChanges pending;
  const auto add = [&](const model::Change& change, const store::FeedRow&) -> Result<void> {
    if (!change.revision.empty()) {
      pending.add_revision(change);
    }
    if (pending.revisions.size() < k_max_pending_revisions) {
      return {};
    }
    return delivered.add_revisions(std::exchange(pending.revisions, {}));
  };
  Predicate wanted = rows;
  for (const std::string& collection : collections) {
    wanted.terms.push_back({"collection", collection});
  }
  VARVE_TRY(session.run.feed.replay(snapshot, std::move(wanted), add, findings));
  return delivered.add_revisions(pending.revisions);
}

Result<void> DatabaseLoad::fill_accounts() {
  return replay(rows, false, [&](const PendingChanges& changes) {
    return session.writer.put_accounts(session.run.layout.accounts, changes);
  });
}

Result<void> DatabaseLoad::refresh(std::size_t table, Rows some,
                                   const std::function<Result<void>(Rows)>& seen,
                                   Difference* difference) {
  const DatabaseLayout::Table& target = session.run.layout.tables[table];
  // A new column must not bring back the rows that the application has deleted.
  const bool only_stored = !session.run.must_reconcile;
  std::unordered_map<std::string, std::string> cids;
  if (only_stored || guarded_seq || difference != nullptr) {
    VARVE_ASSIGN(cids, session.writer.stored_cids(target, some, only_stored));
  }
  std::vector<SqlRow> decided;  // the archive's version is the latest
  std::vector<SqlRow> put;
  std::vector<SqlRow> completed;
  std::int64_t checked = 0;
  bool adds_rows = !only_stored;
  Difference ignored;
  Difference& counts = difference != nullptr ? *difference : ignored;
  for (const SqlRow& one : some) {
    const auto stored = cids.empty() ? cids.end() : cids.find(one.key());
    if (only_stored && stored == cids.end()) {
      continue;
    }
    const bool is_same = stored != cids.end() && stored->second == target.cid_of(one);
    const bool keeps = target.keeps(one);
    const bool only_waits = stored != cids.end() && stored->second.empty();
    const bool is_guarded = one.seq() <= guarded_seq && !is_same;
    checked += keeps && !only_waits && !is_guarded ? 1 : 0;
    adds_rows = adds_rows || only_waits;
    if (is_guarded) {
      counts.guarded += keeps ? 1 : 0;
    } else if (one.seq() <= guarded_seq && keeps) {
      completed.push_back(one);
    } else {
      decided.push_back(one);
      if (keeps || !seen) {
        put.push_back(one);
      }
      (stored == cids.end() ? counts.added : counts.changed) += keeps && !is_same ? 1 : 0;
    }
  }
  if (seen) {
    VARVE_TRY(seen(decided));
  }
  const auto write = [&]() -> Result<void> {
    VARVE_TRY(session.writer.put(target, completed, DatabaseWriter::Put::complete));
    VARVE_TRY(session.writer.put(target, put, DatabaseWriter::Put::restate));
    if (!adds_rows) {
      session.writer.authors.forget_writers();  // or each new field would look all of them up
    }
    return {};
  };
  const auto check = checks.find(table);
  if (check == checks.end()) {
    return write();
  }
  check->second.checked += checked;
  if (!target.validation.hides) {
    return write();
  }
  return count_changed_verdicts(session.database, target, some, check->second, write);
}

Result<void> DatabaseLoad::replay(Predicate wanted, bool with_ends,
                                  const std::function<Result<void>(const PendingChanges&)>& write) {
  wanted.terms.insert(wanted.terms.end(), {{"kind", "identity"}, {"kind", "account"}});
  if (with_ends) {
    wanted.terms.insert(wanted.terms.end(), {{"kind", "delete"}, {"kind", "sync"}});
  }
  PendingChanges pending;
  const auto add = [&](const model::Change& change, const store::FeedRow& row) -> Result<void> {
    pending.add(change, row);
    if (pending.is_full()) {
      VARVE_TRY(write(std::exchange(pending, {})));
    }
    return {};
  };
  VARVE_TRY(session.run.feed.replay(snapshot, std::move(wanted), add, findings));
  return write(pending);
}

}  // namespace varve::database
