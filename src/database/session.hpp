// SPDX-License-Identifier: MIT OR Apache-2.0
// One connection of an exporter, which trusts only what the database has committed. set_up() comes
// first, and the change feed then continues at the cursor that it returns.
#pragma once

#include "database/export_database.hpp"
#include "database/gaps/gaps.hpp"
#include "database/gaps/missed_times.hpp"
#include "database/rows/writer.hpp"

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
  Verdict verdict = Verdict::clean;
  std::optional<model::Cursor> committed = {};  // the last cursor that this run has stored
  std::vector<std::string> unrecorded = {};     // the warnings of such tables that were given
  std::vector<std::string> notes = {};          // see AppTables
  std::string renaming = {};
};

struct DatabaseSession {
  DatabaseRun& run;
  Database& database;
  DatabaseWriter writer{database, run.layout, run.rejections, run.counters.open_refusals};
  GapLedger gaps{database, run.layout};
  std::set<std::string> reported = {};     // findings
  std::optional<MissedTimes> missed = {};  // with a keeper, once set_up() has begun
  std::string place_version = {};          // SqlDialect::row_version of the stored cursor
  // By table, after set_up(): TableEntry::unchecked_until_us.
  std::vector<std::optional<std::int64_t>> unchecked_until_us = {};

  // Warns of changes that the database may lack, and lists them with the next commit.
  void warn_of_gap(const std::string& text, std::string_view remedy = "");
  // The same, and with a keeper it opens that time.
  void miss(std::int64_t since_us, std::optional<std::int64_t> until_us, const std::string& text);
  // Does so for the part of a listed gap after `read_us`, and returns the gap's state.
  GapState miss(const model::LogGap& gap, const model::GapPlace& place, std::int64_t read_us);
  // These two fail if the export must stop there.
  Result<void> pass(const model::Continuity& how);
  Result<void> pass(Finding finding, bool may_skip_damage);
  Result<void> pass_with_keeper(const model::Continuity& how, std::int64_t read_us);
  // Ends the transaction, which has stored `cursor`.
  Result<void> commit(const model::Cursor& cursor);
  void report_invalid_if_due();
  // Sets DatabaseCounters::rejected_rows and waiting_rows, within a transaction.
  Result<void> count_rejected();
};

// Creates and loads what is missing, or reconciles, and returns the stored cursor. Nullopt, with
// nothing changed, while a keeper's archive has not yet reached the database's time.
Result<std::optional<model::Cursor>> set_up(DatabaseSession& session);
// Fails if set_up() would refuse the existing tables. It commits nothing.
Result<void> check_set_up(DatabaseSession& session);

// The parts of set_up() for a keeper; see resume.cpp. The first moves the stored cursor, if there
// is one, to where the feed continues. It returns false if that is not known yet.
Result<bool> resume_with_keeper(DatabaseSession& session, std::optional<model::Cursor>& cursor);
// For a cursor that has moved without the feed.
Result<void> recall_last_events(DatabaseSession& session, const model::Cursor& cursor);

// Notes the archive's losses behind the cursor. The feed never meets them, and the archive may lose
// its list before a load needs it.
void remember_losses(DatabaseSession& session, const model::Cursor& cursor);

// Whether the log has events from within a source's gap. It stays listed when a recorder gets them
// after a lost end or a restore, so a database that passes it has not missed them.
Result<bool> has_events_of(const model::LogGap& gap, const Format& format, StoreView& log);

// A further sentence if events expired before the database read them, and otherwise nothing.
// `last_time_us` is the time of its last event, or 0.
std::string refetch_advice(const model::Continuity& how, std::int64_t last_time_us);

// `source` is a quoted name, or a subquery with an alias.
Result<std::int64_t> count_rows(Database& database, const std::string& source);

}  // namespace varve::database
