// SPDX-License-Identifier: MIT OR Apache-2.0
#include "database/app_set_up.hpp"

#include <algorithm>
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

bool adds_page_index(const TablePlan& plan) {
  return std::ranges::count(plan.steps, SchemaStep::Kind::add_index, &SchemaStep::kind) != 0;
}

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

Result<void> add_page_indexes(DatabaseSession& session, std::span<const TablePlan> plans) {
  const DatabaseLayout& layout = session.run.layout;
  VARVE_ENSURE(plans.size() == layout.tables.size());
  if (std::ranges::none_of(plans, adds_page_index)) {
    return {};
  }
  session.run.counters.loading = 1;
  const auto add_all = [&]() -> Result<void> {
    for (std::size_t at = 0; at < plans.size(); ++at) {
      if (adds_page_index(plans[at])) {
        VARVE_TRY(layout.add_page_indexes(session.database, layout.tables[at], plans[at]));
      }
    }
    return {};
  };
  return warn_unless_allowed(session, "the indexes for pages cannot be created", add_all);
}

Result<InvalidTallies> count_loaded_invalid(DatabaseSession& session,
                                            std::span<const TablePlan> plans,
                                            std::span<const TableNeed> needs) {
  VARVE_ENSURE(needs.size() == session.run.layout.tables.size() && plans.size() == needs.size());
  session.writer.invalid.clear();
  InvalidTallies tallies;
  for (std::size_t at = 0; at < needs.size(); ++at) {
    const DatabaseLayout::Table& table = session.run.layout.tables[at];
    const bool was_loaded = needs[at] != TableNeed::nothing || session.run.must_reconcile;
    if (table.validation.hides && (was_loaded || adds_page_index(plans[at]))) {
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

void report_app_tables(DatabaseRun& run, const InvalidTallies& invalid) {
  report_app_columns(run);
  for (const auto& [table, tally] : invalid) {
    run.counters.invalid += tally.invalid;
    if (tally.invalid != 0) {
      run.observer.warn(tally.warning(table, "records"));
    }
  }
  if (is_unsaid(run, run.renaming)) {
    run.observer.warn(run.renaming);
  }
}

}  // namespace varve::database
