// SPDX-License-Identifier: MIT OR Apache-2.0
#include "database/load.hpp"

#include <fmt/format.h>

#include <utility>

#include "base/in_quotes.hpp"
#include "engine/function_sink.hpp"

namespace varve::database {

namespace {

Result<void> read_live_rows(DatabaseLoad& load, std::size_t table, bool only_kept,
                            const std::function<Result<void>(DatabaseLoad::Rows)>& take) {
  DatabaseRun& run = load.session.run;
  model::FunctionSink sink([&](const Batch& batch) -> Result<bool> {
    std::vector<SqlRow> rows;
    for (std::size_t row = 0; row < batch.rows; ++row) {
      if (!only_kept || run.layout.tables[table].keeps({&batch, row})) {
        rows.push_back({&batch, row});
      }
    }
    VARVE_TRY(Result<void>(load.damage));
    VARVE_TRY(rows.empty() ? Result<void>() : take(rows));
    run.counters.loaded += std::ssize(rows);
    return true;
  });
  return run.feed.scan_live(load.snapshot, run.feed.tables()[table], load.rows, sink,
                            load.findings);
}

}  // namespace

Result<void> DatabaseLoad::fill(std::size_t table) {
  Database& database = session.database;
  const DatabaseLayout::Table& target = session.run.layout.tables[table];
  const std::int64_t before = session.run.counters.loaded;
  VARVE_TRY(database.run("savepoint varve_load"));
  auto done = read_live_rows(*this, table, true,
                             [&](Rows some) { return database.insert(target, some, {}); });
  if (done) {
    done = DatabaseLayout::add_indexes(database, target);
  }
  // Only the slower way can leave out a row.
  if (!done && failure_of(done.error()) == Failure::bad_row) {
    session.run.counters.loaded = before;
    database.take_replaced();
    VARVE_TRY(database.run("rollback to varve_load"));
    VARVE_TRY(DatabaseLayout::add_indexes(database, target));
    done = read_live_rows(*this, table, true,
                          [&](Rows some) { return session.writer.put(target, some); });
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
      database.run(fmt::format(
          "select t.uri from {} t join {} a on a.did = t.did "
          "where a.status = 'deleted' and t.witnessed_at < a.witnessed_at and t.seq <= {}",
          base::in_quotes(target.name), session.run.layout.own("accounts"), *guarded_seq)));
  session.run.observer.warn(
      fmt::format("the new table {} lacks the changes in the archive's gaps, including deletions",
                  target.name));
  return session.writer.remove(target, ended);
}

Result<void> DatabaseLoad::recall_delivered(std::size_t table) {
  const DatabaseLayout::Table& target = session.run.layout.tables[table];
  DeliveredRecords& delivered = session.writer.delivered;
  const std::int64_t before = session.run.counters.loaded;
  VARVE_TRY(delivered.start(target));
  VARVE_TRY(
      read_live_rows(*this, table, true, [&](Rows some) { return delivered.add(target, some); }));
  session.run.counters.loaded = before;
  return {};
}

Result<void> DatabaseLoad::recall_revisions() {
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
  VARVE_TRY(session.run.feed.replay(snapshot, rows, add, findings));
  return delivered.add_revisions(pending.revisions);
}

Result<void> DatabaseLoad::fill_accounts() {
  return replay(rows, false, [&](const PendingChanges& changes) {
    return session.writer.put_accounts(session.run.layout.accounts, changes);
  });
}

Result<void> DatabaseLoad::refresh(std::size_t table, const std::function<Result<void>(Rows)>& seen,
                                   Difference* difference) {
  const DatabaseLayout::Table& target = session.run.layout.tables[table];
  // A feed's new column must not bring back the rows that the application has deleted.
  const bool only_stored = session.missed && !session.run.must_reconcile;
  return read_live_rows(*this, table, false, [&](Rows some) -> Result<void> {
    std::unordered_map<std::string, std::string> cids;
    if (only_stored || guarded_seq || difference != nullptr) {
      VARVE_ASSIGN(cids, session.writer.stored_cids(target, some, only_stored));
    }
    std::vector<SqlRow> decided;  // the archive's version is the latest
    std::vector<SqlRow> put;
    std::vector<SqlRow> completed;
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
      refreshed_rows[table] += keeps && !only_waits && !is_guarded ? 1 : 0;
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
    if (session.run.options.dry_run) {
      return {};
    }
    VARVE_TRY(session.writer.put(target, completed, DatabaseWriter::Put::complete));
    return session.writer.put(target, put, DatabaseWriter::Put::restate);
  });
}

Result<void> DatabaseLoad::replay(Predicate wanted, bool with_ends,
                                  const std::function<Result<void>(const PendingChanges&)>& write) {
  wanted.terms.insert(wanted.terms.end(), {{"kind", "identity"}, {"kind", "account"}});
  if (with_ends) {
    wanted.terms.insert(wanted.terms.end(), {{"kind", "delete"}, {"kind", "sync"}});
  }
  PendingChanges pending;
  const auto add = [&](const model::Change& change, const store::FeedRow& row) {
    pending.add(change, row);
    return pending.is_full() ? write(std::exchange(pending, {})) : Result<void>();
  };
  VARVE_TRY(session.run.feed.replay(snapshot, std::move(wanted), add, findings));
  return write(pending);
}

}  // namespace varve::database
