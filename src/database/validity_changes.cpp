// SPDX-License-Identifier: MIT OR Apache-2.0
#include "database/validity_changes.hpp"

#include <fmt/format.h>

#include <string>
#include <utility>
#include <vector>

#include "base/ensure.hpp"
#include "base/in_quotes.hpp"
#include "base/whole_number.hpp"

namespace varve::database {

namespace {

std::string change_of_view(std::int64_t hidden, std::int64_t shown) {
  if (hidden != 0) {
    return fmt::format("hides {} more row(s), and shows {} again", hidden, shown);
  }
  return shown != 0 ? fmt::format("shows {} row(s) again", shown) : "shows the same rows";
}

// The rows that the archive changes after the cursor. A load leaves those to the feed.
Result<std::int64_t> count_outdated_rows(const DatabaseLoad& loaded, std::size_t at) {
  if (!loaded.rows.seq_last) {
    return 0;
  }
  Database& database = loaded.session.database;
  DatabaseRun& run = loaded.session.run;
  VARVE_TRY(database.run(
      "create temporary table varve_outdated (table_name text, uri text primary key, did text)"));
  const auto enter = [&](const char* column, const Database::Texts& keys) {
    const std::string condition = fmt::format("{} {}", column, database.dialect().is_key);
    return database.for_keys(
        DatabaseWriter::doubting("varve_outdated", run.layout.tables[at], condition), keys);
  };
  PendingChanges pending;
  const auto enter_pending = [&]() -> Result<void> {
    Database::Texts uris = pending.tables[at].removals;
    for (const auto& [uri, row] : pending.tables[at].puts) {
      uris.push_back(uri);
    }
    VARVE_TRY(enter("uri", uris));
    Database::Texts dids;
    for (const auto& [did, cut] : pending.cuts) {
      dids.push_back(did);
    }
    VARVE_TRY(enter("did", dids));
    pending = {};
    return {};
  };
  const auto add = [&](const model::Change& change, const store::FeedRow& row) -> Result<void> {
    pending.add(change, row);
    if (pending.is_full()) {
      VARVE_TRY(enter_pending());
    }
    return {};
  };
  Predicate later = loaded.rows;
  later.seq_first = *loaded.rows.seq_last + 1;
  later.seq_last.reset();
  model::Snapshot snapshot = loaded.snapshot;
  FindingList ignored(0);  // the feed meets any damage after the cursor
  VARVE_TRY(run.feed.replay(snapshot, std::move(later), add, ignored));
  VARVE_TRY(enter_pending());
  VARVE_ASSIGN(const std::int64_t count, count_rows(database, "varve_outdated"));
  VARVE_TRY(database.run("drop table varve_outdated"));
  return count;
}

}  // namespace

Result<std::string> describe_check(const DatabaseLoad& loaded, std::size_t table,
                                   std::int64_t rows) {
  const DatabaseLayout::Table& target = loaded.session.run.layout.tables[table];
  const CheckProgress& check = loaded.checks.at(table);
  std::int64_t unchecked = rows - check.checked;
  if (unchecked > 0) {
    VARVE_ASSIGN(const std::int64_t outdated, count_outdated_rows(loaded, table));
    unchecked -= outdated;
  }
  std::string message =
      fmt::format("checked the rows of {} that the archive still has against the lexicon: {} {}",
                  target.name, target.view, change_of_view(check.hidden, check.shown));
  if (unchecked > 0) {
    message += fmt::format(
        "; {} row(s) could not be checked, and stay as they were, even with --also-valid, until "
        "their records arrive again",
        unchecked);
  }
  return message;
}

Result<InvalidTally> count_invalid_rows(Database& database, const DatabaseLayout::Table& table) {
  VARVE_ENSURE(table.validation.hides);
  const std::string name = base::in_quotes(table.name);
  VARVE_ASSIGN(const auto groups,
               database.query(fmt::format("select {0}, count(*) from {1} where {0} is not "
                                          "null group by {0} order by count(*) desc",
                                          base::in_quotes(table.validation.column), name)));
  InvalidTally tally;
  for (const Database::Texts& group : groups) {
    tally.add_invalid(group[0], base::whole_number<std::int64_t>(group[1]).value_or(0));
  }
  if (tally.invalid != 0) {
    VARVE_ASSIGN(tally.records, count_rows(database, name));
  }
  return tally;
}

}  // namespace varve::database
