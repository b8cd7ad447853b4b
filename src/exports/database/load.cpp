// SPDX-License-Identifier: MIT OR Apache-2.0
#include "exports/database/load.hpp"

#include <fmt/format.h>

#include <utility>

#include "engine/function_sink.hpp"

namespace varve::exports {

namespace {

Result<void> read_live_rows(DatabaseLoad& load, std::size_t table, bool only_kept,
                            const std::function<Result<void>(std::span<const SqlRow>)>& take) {
  model::FunctionSink sink([&](const Batch& batch) -> Result<bool> {
    std::vector<SqlRow> rows;
    for (std::size_t row = 0; row < batch.rows; ++row) {
      if (!only_kept || load.layout.tables[table].keeps({&batch, row})) {
        rows.push_back({&batch, row});
      }
    }
    VARVE_TRY(rows.empty() ? Result<void>() : take(rows));
    load.counters.loaded += std::ssize(rows);
    return true;
  });
  return load.feed.scan_live(load.snapshot, load.feed.tables()[table], load.rows, sink,
                             load.findings);
}

// An SQL condition for the rows whose event the store must have. Either bound alone could be wrong:
// another store has other seqs, and a time can lie.
Result<std::string> within_store(DatabaseLoad& load) {
  VARVE_ASSIGN(const auto log, load.feed.view(load.snapshot));
  std::string condition = "1 = 0";
  model::FunctionSink sink([&](const Batch& batch) {
    const model::Change first = load.feed.tables().front().decoder->changes(batch).front();
    condition =
        fmt::format("seq >= {} and witnessed_at >= {}", first.seq,
                    fmt::format(fmt::runtime(load.database.dialect().time_of), first.witnessed_at));
    return false;
  });
  VARVE_TRY(log->scan({}, sink, load.findings));
  VARVE_ASSIGN(const model::LogExtent extent, model::read_extent(*log));
  std::string in_holes = "1 = 0";
  for (const model::Gap& hole : extent.holes) {
    in_holes += fmt::format(", seq between {} and {}", hole.first.value_or(0),
                            hole.last.value_or(INT64_MAX));
  }
  return fmt::format("{} and (1 = 1) not in ({})", condition, in_holes);
}

}  // namespace

Result<void> DatabaseLoad::fill(std::size_t table) {
  const DatabaseLayout::Table& target = layout.tables[table];
  const std::int64_t before = counters.loaded;
  VARVE_TRY(database.run("savepoint varve_load"));
  auto done = read_live_rows(*this, table, true,
                             [&](auto some) { return database.insert(target, some, ""); });
  if (done) {
    done = DatabaseLayout::add_indexes(database, target);
  }
  // Only the slower way can leave out a row.
  if (!done && done.error().reason == k_rejected_row) {
    counters.loaded = before;
    database.take_replaced();
    VARVE_TRY(database.run("rollback to varve_load"));
    VARVE_TRY(DatabaseLayout::add_indexes(database, target));
    done = refresh(table);
  }
  VARVE_TRY(done);
  VARVE_TRY(database.run("release varve_load"));
  return {};
}

Result<void> DatabaseLoad::refresh(std::size_t table) {
  return read_live_rows(*this, table, false,
                        [&](auto some) { return writer.put(layout.tables[table], some); });
}

Result<void> DatabaseLoad::replay(bool with_ends) {
  Predicate wanted = rows;
  wanted.terms.insert(wanted.terms.end(), {{"kind", "identity"}, {"kind", "account"}});
  if (with_ends) {
    wanted.terms.insert(wanted.terms.end(), {{"kind", "delete"}, {"kind", "sync"}});
  }
  PendingChanges pending;
  const auto write = [&] {
    if (!with_ends) {
      pending.cuts.clear();
    }
    return writer.doubt(std::exchange(pending, {}));
  };
  const auto add = [&](const model::Change& change, const store::FeedRow& row) {
    pending.add(change, row);
    return pending.is_full() ? write() : Result<void>();
  };
  VARVE_TRY(feed.replay(snapshot, wanted, add, findings));
  return write();
}

Result<void> DatabaseLoad::reconcile() {
  VARVE_ASSIGN(const std::string records, within_store(*this));
  VARVE_TRY(replay(true));
  for (std::size_t table = 0; table < layout.tables.size(); ++table) {
    VARVE_TRY(writer.doubt(layout.tables[table], records));
    VARVE_TRY(refresh(table));
  }
  VARVE_ASSIGN(const auto dids, writer.unconfirmed_accounts());
  return writer.sweep(dids);
}

}  // namespace varve::exports
