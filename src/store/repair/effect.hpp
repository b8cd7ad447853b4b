// SPDX-License-Identifier: MIT OR Apache-2.0
// The consequences on which a repair's choices depend. The formats state them with codes, and this
// is the only place that reads those.
#pragma once

#include <algorithm>
#include <array>
#include <cstdint>
#include <span>
#include <utility>

#include "varve/consequence.hpp"

namespace varve::store {

enum class Effect : std::uint8_t {
  allocations_zeroed,
  backup_torn,
  changes_undone,
  end_lost,
  end_unfinished,
  end_unproven,
  ended_jobs_vanish,
  entries_kept,
  fault_remains,
  fields_lost,
  gap_bounds_lost,
  gaps,
  gaps_return,
  jobs_held,
  jobs_may_run_again,
  jobs_may_vanish,
  jobs_recovered,
  jobs_run_again,
  jobs_vanish,
  newer_changes_lost,
  newer_gaps_lost,
  nothing_kept,
  other_generation,
  policy_changes,
  records_lost,
  schedules_go_back,
  start_lost,
  unproven_fill,
  unreadable_bytes,
  values_outdated,
};

inline constexpr std::array k_effect_codes = {
    "allocations_zeroed", "backup_torn",       "changes_undone",     "end_lost",
    "end_unfinished",     "end_unproven",      "ended_jobs_vanish",  "entries_kept",
    "fault_remains",      "fields_lost",       "gap_bounds_lost",    "gaps",
    "gaps_return",        "jobs_held",         "jobs_may_run_again", "jobs_may_vanish",
    "jobs_recovered",     "jobs_run_again",    "jobs_vanish",        "newer_changes_lost",
    "newer_gaps_lost",    "nothing_kept",      "other_generation",   "policy_changes",
    "records_lost",       "schedules_go_back", "start_lost",         "unproven_fill",
    "unreadable_bytes",   "values_outdated"};
static_assert(k_effect_codes.size() == std::to_underlying(Effect::values_outdated) + 1);

inline bool is_effect(const Consequence& one, Effect effect) {
  return one.code == k_effect_codes.at(std::to_underlying(effect));
}

// The first element of `all` with this effect, or null.
template <class Consequences>
auto* find_effect(Consequences& all, Effect effect) {
  const auto found = std::ranges::find_if(
      all, [effect](const Consequence& one) { return is_effect(one, effect); });
  return found != all.end() ? &*found : nullptr;
}

inline bool has_effect(std::span<const Consequence> all, Effect effect) {
  return find_effect(all, effect) != nullptr;
}

// 0 if there is none.
inline std::uint64_t count_of_effect(std::span<const Consequence> all, Effect effect) {
  const Consequence* const found = find_effect(all, effect);
  return found != nullptr ? found->count : 0;
}

}  // namespace varve::store
