// SPDX-License-Identifier: MIT OR Apache-2.0
// How the formats state what a repair means for the users of a store (varve/consequence.hpp).
//
//   1. A format adds each consequence to its report, the same in a dry run as in the repair.
//   2. If other options would give another outcome, it offers them as other ways.
//   3. The planner (store/repair/repair_ways.hpp) makes a dry run of each way, and ranks them.
//
// A report's detail has the same facts as JSON, which is only printed.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "varve/consequence.hpp"
#include "varve/store.hpp"

namespace varve::model {

using varve::Consequence;
using Harm = Consequence::Harm;
using Bound = Consequence::Bound;

inline constexpr std::string_view k_consequences_key = "consequences";
inline constexpr std::string_view k_ways_key = "ways";

std::string_view harm_name(Harm harm);
Json consequence_json(Consequence consequence);

void add_consequence(SalvageReport& report, Consequence consequence);
// For a WriteReport, from which nothing is decided: appends it to the array "consequences".
void add_consequence(Json& detail, Consequence consequence);
// Reads that array, to print it.
std::vector<Consequence> consequences_in(const Json& detail);

// What follows if the store at `backup` is restored in place of the one at `replaced`, which is
// empty if there is none. For `carries_over`, see JobQueueFormat::carry_over().
std::vector<Consequence> restore_consequences(const Format& format, io::FileSystem& files,
                                              const std::string& backup,
                                              const std::string& replaced, bool carries_over);

// "1 job" or "12,293 jobs", for messages. `many` defaults to `one` with an "s".
std::string count_of(std::uint64_t count, std::string_view one, std::string_view many = {});

// Options of the format, to be added to those of the request. A flag has the value "1".
using WayOptions = std::map<std::string, std::string>;

// Adds another way to salvage the store.
void offer_way(SalvageReport& report, const WayOptions& added);

struct Way {
  WayOptions added;                            // empty for the way that was requested
  std::vector<Consequence> consequences = {};  // without their items
  bool recommended = false;
};

// Replaces the offers in `detail` with their comparison.
void set_ways(Json& detail, const std::vector<Way>& ways);
void remove_member(Json& detail, std::string_view key);

}  // namespace varve::model
