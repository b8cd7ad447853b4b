// SPDX-License-Identifier: MIT OR Apache-2.0
#include "database/load_plan.hpp"

#include <algorithm>
#include <utility>
#include <vector>

#include "database/gaps/descriptions.hpp"
#include "database/gaps/store_probe.hpp"

namespace varve::database {

namespace {

void add_keepers_facts(const DatabaseRun& run, std::span<const TableNeed> needs,
                       PlannedLoad& planned) {
  ArchiveKeeper& keeper = *run.options.keeper;
  planned.recorded_since_us = keeper.recorded_since_us();
  for (std::size_t at = 0; at < needs.size(); ++at) {
    const std::string& collection = run.layout.tables[at].collection;
    const auto pause =
        needs[at] == TableNeed::first_load ? keeper.pause_of(collection) : std::nullopt;
    if (pause) {
      planned.pauses.push_back(
          {pause->since_us, pause->until_us, describe_collection_pause(collection, *pause)});
    }
  }
}

}  // namespace

Result<LoadPlan> plan_load(DatabaseLoad& load, const std::optional<model::Cursor>& place,
                           std::span<const TableNeed> needs) {
  DatabaseRun& run = load.session.run;
  VARVE_ASSIGN(const auto log, run.feed.view(load.snapshot));
  VARVE_ASSIGN(const model::LogExtent extent, model::read_extent(*log));
  StoreProbe probe(run.format, *log, extent);
  const auto new_tables = std::ranges::count(needs, TableNeed::first_load);
  PlannedLoad planned{.probe = probe,
                      .cursor = place,
                      .extent = extent,
                      .has_new_table = new_tables != 0,
                      .has_old_table = new_tables != std::ssize(needs),
                      .has_new_columns = std::ranges::count(needs, TableNeed::new_columns) != 0,
                      .reconciles = run.must_reconcile,
                      .has_history = run.options.notes_deliveries};
  VARVE_ASSIGN(planned.how,
               model::check_cursor(place.value_or(model::Cursor()), extent, run.format, *log));
  VARVE_ASSIGN(planned.gaps, model::list_gaps(*log));
  add_keepers_facts(run, needs, planned);
  VARVE_ASSIGN(const LoadLimits limits, load.session.meet(planned));
  if (limits.last_seq) {
    load.rows.seq_last = limits.last_seq;
  }
  load.guarded_seq = limits.guarded_seq;
  load.removes_absent_rows = limits.removes_absent_rows;
  LoadPlan plan{limits.cursor, limits.incomplete_until_us};
  for (const model::LogGap& gap : planned.gaps) {
    if (gap.recorded && gap.state == model::Gap::State::open && gap.may_hold(load.rows)) {
      plan.open_gaps.push_back(gap);
    }
  }
  return plan;
}

}  // namespace varve::database
