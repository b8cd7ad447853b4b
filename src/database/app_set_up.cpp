// SPDX-License-Identifier: MIT OR Apache-2.0
#include "database/app_set_up.hpp"

#include <functional>
#include <string>

#include "base/ensure.hpp"
#include "database/validity_changes.hpp"

namespace varve::database {

namespace {

bool is_unsaid(DatabaseRun& run, const std::string& message) {
  return !message.empty() && run.counters.said.insert(message).second;
}

Result<void> warn_unless_allowed(DatabaseSession& session, const std::string& consequence,
                                 const std::function<Result<void>()>& step) {
  VARVE_ASSIGN(const auto refusal, try_if_allowed(session.database, step));
  if (refusal && is_unsaid(session.run, consequence)) {
    session.run.observer.warn(consequence + ": " + refusal->message);
  }
  return {};
}

// In DatabaseCounters::said. An index can take several connections to build.
std::string counted_mark(const std::string& table) { return "counted " + table; }

}  // namespace

Result<void> store_lexicons(DatabaseSession& session) {
  const DatabaseLayout& layout = session.run.layout;
  if (layout.lexicons.empty()) {
    return {};
  }
  return warn_unless_allowed(session,
                             "the database cannot store the lexicons, so only the archive has them",
                             [&] { return layout.store_lexicons(session.database); });
}

Result<void> add_page_indexes(DatabaseSession& session, std::size_t table, const TablePlan& plan) {
  if (!plan.has(SchemaStep::Kind::add_index)) {
    return {};
  }
  const DatabaseLayout& layout = session.run.layout;
  return warn_unless_allowed(session, "the indexes for pages cannot be created", [&] {
    return layout.add_page_indexes(session.database, layout.tables[table], plan);
  });
}

Result<InvalidTallies> count_loaded_invalid(DatabaseSession& session,
                                            std::span<const TablePlan> plans) {
  const DatabaseRun& run = session.run;
  VARVE_ENSURE(plans.size() == run.layout.tables.size());
  session.writer.invalid.clear();
  InvalidTallies tallies;
  for (std::size_t at = 0; at < plans.size(); ++at) {
    const DatabaseLayout::Table& table = run.layout.tables[at];
    const bool was_loaded = plans[at].need == TableNeed::first_load || run.must_reconcile;
    const bool is_unreported = plans[at].need == TableNeed::nothing &&
                               plans[at].has(SchemaStep::Kind::add_index) &&
                               !run.counters.said.contains(counted_mark(table.name));
    if (table.validation.hides && (was_loaded || is_unreported)) {
      VARVE_ASSIGN(tallies[table.name], count_invalid_rows(session.database, table));
    }
  }
  return tallies;
}

void report_app_columns(DatabaseRun& run) {
  for (const std::string& note : run.notes) {
    if (is_unsaid(run, note)) {
      run.observer.say(note);
    }
  }
}

void report_invalid_rows(DatabaseRun& run, const InvalidTallies& invalid) {
  for (const auto& [table, tally] : invalid) {
    run.counters.said.insert(counted_mark(table));
    run.counters.invalid += tally.invalid;
    if (tally.invalid != 0) {
      run.observer.warn(tally.warning(table, "records"));
    }
  }
}

void report_app_tables(DatabaseRun& run) {
  report_app_columns(run);
  if (is_unsaid(run, run.renaming)) {
    run.observer.warn(run.renaming);
  }
}

}  // namespace varve::database
