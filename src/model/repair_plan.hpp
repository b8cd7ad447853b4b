// SPDX-License-Identifier: MIT OR Apache-2.0
// Chooses among the ways to repair a store. The caller gathers the facts of each way, and
// choose_repair() decides from them alone. It takes the least harmful way of the first class that
// has one:
//
//   class                                                              recommended
//   1. counted, invents no value, and keeps something                  yes
//   2. not counted, invents and repeats nothing, and keeps something   yes
//   3. may invent a value, and keeps something                         no
//   4. counted, and invents no value                                   yes
//   5. any other salvage                                               no
//
// Classes 2 and 3 are tried only if the least harmful counted way that invents no value keeps
// nothing, or if there is none. A recovery, a fill, a salvage and a restore all have the same
// facts.
#pragma once

#include <cstdint>
#include <optional>
#include <span>

#include "model/consequences.hpp"
#include "varve/repair.hpp"

namespace varve::model {

// In the store's unit: jobs, entries or records.
struct HarmAmount {
  std::uint64_t count = 0;
  std::uint64_t unknown_parts = 0;  // each may be of any size, and so never counts as nothing
};

struct RepairFacts {
  // Any amount of one outweighs any amount of those after it. See Harm.
  HarmAmount wrong = {};
  HarmAmount lost = {};
  HarmAmount changed = {};
  HarmAmount delayed = {};
  bool may_invent = false;     // a value that the store never had, or a document that does not open
  bool keeps_nothing = false;  // of the user's data
  // False if the amounts leave out what the way discards, or takes from an unproven history.
  bool is_counted = true;
  bool discards_newer = false;  // intact data
  bool is_unproven = false;     // it takes bytes that may be of another history
};

// The facts that the consequences of a dry run state.
RepairFacts facts_of(std::span<const Consequence> consequences);

struct RepairChoice {
  std::size_t index = 0;
  bool is_recommended = true;  // otherwise it is only the last resort

  friend bool operator==(const RepairChoice&, const RepairChoice&) = default;
};

// Of equally harmful ways it takes the first. `ways` has at least one that is counted.
RepairChoice choose_repair(std::span<const RepairFacts> ways);

RepairConsent consent_needed(const RepairFacts& way);

}  // namespace varve::model
