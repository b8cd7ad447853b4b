// SPDX-License-Identifier: MIT OR Apache-2.0
// Gathers the facts for the decision about a load (gaps/decision.hpp), and applies it.
#pragma once

#include <optional>
#include <span>
#include <vector>

#include "database/load.hpp"

namespace varve::database {

struct LoadPlan {
  model::Cursor cursor = {};  // see LoadLimits for these two
  std::optional<std::int64_t> incomplete_until_us = {};
  std::vector<model::Gap> open_gaps = {};  // those of the archive's list that concern the load
};

// Sets the snapshot, the rows and the guards of `load`, and changes no table. `place` is the
// database's cursor, which a new one lacks, and `needs` is by table. Fails if the archive has
// changed since resume().
Result<LoadPlan> plan_load(DatabaseLoad& load, const std::optional<model::Cursor>& place,
                           std::span<const TableNeed> needs);

}  // namespace varve::database
