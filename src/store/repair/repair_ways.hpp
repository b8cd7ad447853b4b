// SPDX-License-Identifier: MIT OR Apache-2.0
// Gathers the facts of the ways to repair a store, for the planner (model/repair_plan.hpp).
//
//   1. Make a dry run of each way to salvage that the format offers.
//   2. If a copy has records that only `--fill-unproven` takes, make a dry run of that too.
//   3. If a document's backup may have what no fill can take, count what its restore would undo and
//   regain.
#pragma once

#include <functional>
#include <vector>

#include "model/consequences.hpp"
#include "varve/salvage.hpp"

namespace varve::store {

// Makes a dry run of the requested salvage with these options added.
using DryRun = std::function<Result<SalvageReport>(const model::WayOptions& added)>;

struct RankedRepairs {
  // As model::compare_ways(). At most one is recommended, as the best salvage.
  std::vector<model::Way> ways = {};
  bool prefers_restore = false;  // to any of them
  std::vector<model::Consequence> restore_counts = {};
};

// `requested` is the report of `request`. A dry run that fails is no way.
RankedRepairs rank_repairs(const Format& format, io::FileSystem& files,
                           const SalvageRequest& request, const SalvageReport& requested,
                           const DryRun& dry_run);

// Puts the ranking into the detail of a report: "ways", and "recommended" in "fill.restore".
void add_ranking(const RankedRepairs& ranked, Json& detail);
bool recommends_restore(const SalvageReport& report);

// How many records only --fill-unproven would take from the copies.
std::uint64_t untaken_records(const SalvageReport& report);

}  // namespace varve::store
