// SPDX-License-Identifier: MIT OR Apache-2.0
// One connection of an exporter, which trusts only what the database has committed. set_up() comes
// first, and the change feed then continues at the cursor that it returns.
#pragma once

#include "exports/database/export_database.hpp"
#include "exports/database/writer.hpp"

namespace varve::exports {

// What outlives a connection.
struct DatabaseRun {
  const Format& format;
  const DatabaseOptions& options;
  DatabaseObserver& observer;
  DatabaseCounters& counters;
  store::ChangeFeed& feed;
  DatabaseLayout layout;
  bool must_reconcile = false;
  Rejections rejections = {};
  Verdict verdict = Verdict::clean;
};

struct DatabaseSession {
  DatabaseRun& run;
  Database& database;
  DatabaseWriter writer{database, run.layout, run.rejections};
  GapLedger gaps{database, run.layout};
  std::set<std::string> reported = {};  // findings

  // Warns of changes that the database may lack, and lists them with the next commit.
  void warn_of_gap(const std::string& text, std::string_view remedy = "");
  // These two fail if the export must stop there.
  Result<void> pass(const model::Continuity& how);
  Result<void> pass(Finding finding, bool may_skip_damage);
  // Ends the transaction, which has stored `cursor`.
  Result<void> commit(const model::Cursor& cursor);
};

// Creates and loads what is missing, or reconciles, and returns the stored cursor.
Result<model::Cursor> set_up(DatabaseSession& session);

// A further sentence if events expired before the database read them, and otherwise nothing.
// `last_time_us` is the time of its last event, or 0.
std::string refetch_advice(const model::Continuity& how, std::int64_t last_time_us);

}  // namespace varve::exports
