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
  const auto add = [&](const model::Change& change, const store::FeedRow& row) {
    pending.add(change, row);
    return pending.is_full() ? enter_pending() : Result<void>();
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

Result<Database::Texts> count_validity_changes(const DatabaseLoad& loaded,
                                               std::span<const DatabaseLayout::Need> needs,
                                               const std::function<Result<void>()>& load) {
  Database& database = loaded.session.database;
  const std::vector<DatabaseLayout::Table>& tables = loaded.session.run.layout.tables;
  const auto uris = [&](std::size_t at, const char* condition) {
    return fmt::format("select uri from {} where {} {}", base::in_quotes(tables[at].name),
                       base::in_quotes(tables[at].validation.column), condition);
  };
  std::vector<std::size_t> checked;
  for (std::size_t at = 0; at < needs.size(); ++at) {
    if (needs[at] == DatabaseLayout::Need::new_columns && tables[at].validation.hides) {
      checked.push_back(at);
      VARVE_TRY(database.run(fmt::format("create temporary table varve_invalid_{} as {}", at,
                                         uris(at, "is not null"))));
    }
  }
  VARVE_TRY(load());
  Database::Texts messages;
  for (const std::size_t at : checked) {
    const auto count = [&](const char* condition, const char* operation) {
      return count_rows(database, fmt::format("({} {} select uri from varve_invalid_{}) t",
                                              uris(at, condition), operation, at));
    };
    VARVE_ASSIGN(const std::int64_t hidden, count("is not null", "except"));
    VARVE_ASSIGN(const std::int64_t shown, count("is null", "intersect"));
    VARVE_ASSIGN(std::int64_t unchecked, count_rows(database, base::in_quotes(tables[at].name)));
    if (loaded.refreshed_rows.contains(at)) {
      unchecked -= loaded.refreshed_rows.at(at);
    }
    if (unchecked > 0) {
      VARVE_ASSIGN(const std::int64_t outdated, count_outdated_rows(loaded, at));
      unchecked -= outdated;
    }
    VARVE_TRY(database.run(fmt::format("drop table varve_invalid_{}", at)));
    messages.push_back(
        fmt::format("checked the rows of {} that the archive still has against the lexicon: {} {}",
                    tables[at].name, tables[at].view, change_of_view(hidden, shown)));
    if (unchecked > 0) {
      messages.back() += fmt::format(
          "; {} row(s) could not be checked, and stay as they were, even with --also-valid, until "
          "their records arrive again",
          unchecked);
    }
  }
  return messages;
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
