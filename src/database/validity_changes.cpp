// SPDX-License-Identifier: MIT OR Apache-2.0
#include "database/validity_changes.hpp"

#include <string>
#include <utility>
#include <vector>

#include "base/ensure.hpp"
#include "base/format.hpp"
#include "base/in_quotes.hpp"
#include "base/whole_number.hpp"

namespace varve::database {

namespace {

std::string change_of_view(std::int64_t hidden, std::int64_t shown) {
  if (hidden != 0) {
    return base::format("hides {} more row(s), and shows {} again", hidden, shown);
  }
  return shown != 0 ? base::format("shows {} row(s) again", shown) : "shows the same rows";
}

// Fills the temporary table varve_outdated with the rows that the archive changes after the cursor.
// A load leaves those to the feed.
Result<void> list_outdated_rows(const DatabaseLoad& loaded, std::size_t at) {
  VARVE_ENSURE(loaded.rows.seq_last);
  Database& database = loaded.session.database;
  DatabaseRun& run = loaded.session.run;
  VARVE_TRY(database.run(
      "create temporary table varve_outdated (table_name text, uri text primary key, did text)"));
  const auto enter = [&](const char* column, const Database::Texts& keys) {
    const std::string condition = base::format("{} {}", column, database.dialect().is_key);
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
  return enter_pending();
}

// Counts the invalid rows that meet `condition`, and all rows if there is an invalid one.
Result<InvalidTally> tally_rows(Database& database, const DatabaseLayout::Table& table,
                                std::string_view condition) {
  VARVE_ENSURE(table.validation.hides);
  const std::string name = base::in_quotes(table.name);
  VARVE_ASSIGN(const auto groups, database.query(base::format(
                                      "select {0}, count(*) from {1} where {0} is not "
                                      "null and {2} group by {0} order by count(*) desc",
                                      base::in_quotes(table.validation.column), name, condition)));
  InvalidTally tally;
  for (const Database::Texts& group : groups) {
    tally.add_invalid(group[0], base::whole_number<std::int64_t>(group[1]).value_or(0));
  }
  if (tally.invalid != 0) {
    VARVE_ASSIGN(tally.records, count_rows(database, name));
  }
  return tally;
}

}  // namespace

Result<CheckOutcome> describe_check(const DatabaseLoad& loaded, std::size_t table,
                                    std::int64_t rows) {
  Database& database = loaded.session.database;
  const DatabaseLayout::Table& target = loaded.session.run.layout.tables[table];
  const CheckProgress& check = loaded.checks.at(table);
  CheckOutcome outcome;
  std::int64_t unchecked = rows - check.checked;
  if (unchecked > 0 && loaded.rows.seq_last) {
    VARVE_TRY(list_outdated_rows(loaded, table));
    VARVE_ASSIGN(const std::int64_t outdated, count_rows(database, "varve_outdated"));
    unchecked -= outdated;
    // Such a row still has the verdict of the earlier lexicon.
    const std::string is_current =
        base::format("not exists (select 1 from varve_outdated where varve_outdated.uri = {}.uri)",
                     base::in_quotes(target.name));
    VARVE_ASSIGN(outcome.invalid, tally_rows(database, target, is_current));
    VARVE_TRY(database.run("drop table varve_outdated"));
  } else {
    VARVE_ASSIGN(outcome.invalid, count_invalid_rows(database, target));
  }
  outcome.message =
      base::format("checked the rows of {} that the archive still has against the lexicon: {} {}",
                   target.name, target.view, change_of_view(check.hidden, check.shown));
  if (unchecked > 0) {
    outcome.message += base::format(
        "; {} row(s) could not be checked, and stay as they were, even with --also-valid, until "
        "their records arrive again",
        unchecked);
  }
  return outcome;
}

Result<InvalidTally> count_invalid_rows(Database& database, const DatabaseLayout::Table& table) {
  return tally_rows(database, table, "true");
}

}  // namespace varve::database
