// SPDX-License-Identifier: MIT OR Apache-2.0
// One connection of an exporter, which trusts only what the database has committed. set_up() comes
// first, and the change feed then continues at the cursor that it returns.
#pragma once

#include "database/followed_labels.hpp"
#include "database/gaps/decision.hpp"
#include "database/gaps/missed_times.hpp"
#include "database/interface/counters.hpp"
#include "database/interface/observer.hpp"
#include "database/interface/options.hpp"
#include "database/rows/writer.hpp"
#include "database/schema/index_plan.hpp"

namespace varve::database {

// What outlives a connection.
struct DatabaseRun {
  const Format& format;
  const DatabaseOptions& options;
  DatabaseObserver& observer;
  DatabaseCounters& counters;
  store::ChangeFeed feed;
  DatabaseLayout layout{feed, options.prefix};
  bool must_reconcile = options.reconcile;
  Rejections rejections = {};
  std::optional<model::Cursor> committed = {};  // the last cursor that this run has stored
  std::vector<std::string> notes = {};          // see AppTables
  std::string renaming = {};
};

struct DatabaseSession {
  DatabaseRun& run;
  Database& database;
  DatabaseWriter writer{database, run.layout, run.options, run.rejections,
                        run.counters.open_refusals};
  GapLedger gaps{database, run.layout};
  MissedTimes missed{database, run.layout, run.options};
  LabelTable labels{database, run.layout, writer.changes, writer.authors};
  UnlistedAccounts unlisted{database,    run.layout,
                            run.options, labels,
                            missed,      [this](const MissedSpan& span) { return pass(span); }};
  FollowedLabels followed{database, run.layout, run.options, labels, unlisted, run.observer};
  std::set<std::string> reported = {};  // findings
  std::string place_version = {};       // SqlDialect::row_version of the stored cursor
  // By table, after set_up(): TableEntry::unchecked_until_us.
  std::vector<std::optional<std::int64_t>> unchecked_until_us = {};
  std::vector<IndexedColumn> missing_indexes = {};  // set_up() leaves them to an IndexBuilder

  // Applies what decide() says, for the next commit. Both fail if the export must stop there.
  Result<LoadLimits> meet(const GapOccasion& occasion);
  Result<void> pass(const GapOccasion& occasion);
  // Reports a scan's finding once. Fails at damage, which the keeper repairs.
  Result<void> pass_finding(Finding finding);
  // Begins a transaction after set_up(), which moves the cursor. Fails if another client has
  // changed the `stored` one, or has renamed a table or a column.
  Result<void> begin(const model::Cursor& stored, const model::Cursor& reached);
  // Brings varve_labels up to date, in a transaction that has applied these changes.
  Result<void> write_labels(const PendingChanges& applied);
  bool has_news_of_labels() const { return unlisted.has_news() || followed.has_news(); }
  // Ends the transaction, which has stored `cursor`.
  Result<void> commit(const model::Cursor& cursor);
  void report_invalid_if_due();
  // Call it in the first transaction, before the cursor or a view changes.
  Result<void> open_changes();
  // Sets DatabaseCounters::rejected_rows and waiting_rows, within a transaction.
  Result<void> count_rejected();
};

// Creates and loads what is missing, or reconciles, and returns the stored cursor. Nullopt, with
// nothing changed, while the archive has not yet reached the database's time.
Result<std::optional<model::Cursor>> set_up(DatabaseSession& session);
// Fails if set_up() would refuse the existing tables. It commits nothing.
Result<void> check_set_up(DatabaseSession& session);

// Two parts of set_up(); see resume.cpp. The first moves the stored cursor, if there
// is one, to where the feed continues. It returns false if that is not known yet.
Result<bool> resume(DatabaseSession& session, std::optional<model::Cursor>& cursor);
// For a cursor that has moved without the feed.
Result<void> recall_last_events(DatabaseSession& session, const model::Cursor& cursor);

// `source` is a quoted name, or a subquery with an alias.
Result<std::int64_t> count_rows(Database& database, const std::string& source);

}  // namespace varve::database
