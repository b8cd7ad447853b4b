// SPDX-License-Identifier: MIT OR Apache-2.0
// What a repair means for the users of a store, in their terms: jobs, numbers, entries or gaps.
//
//   1. A format adds each consequence to the `detail` of its SalvageReport or WriteReport, the same
//      in a dry run as in the repair.
//   2. If other options would give another outcome, it offers them as other ways.
//   3. compare_ways() makes a dry run of each way, and asks the planner (repair_plan.hpp).
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "varve/store.hpp"

namespace varve::model {

inline constexpr std::string_view k_consequences_key = "consequences";
inline constexpr std::string_view k_ways_key = "ways";

// In rising order: any amount of one outweighs any amount of those before it.
enum class Harm : std::uint8_t {
  none,     // worth knowing
  delayed,  // waits for the operator
  changed,  // is kept, under another number or name
  lost,     // is not in the repaired store
  wrong,    // is repeated, revived or falsified, which cannot be undone afterwards
};

// How `count` relates to the truth. With `at_least` and a count of 0, the amount is unknown.
enum class Bound : std::uint8_t { exact, at_most, at_least };

struct Consequence {
  std::string code;  // for programs, such as "jobs_run_again"
  Harm harm = Harm::none;
  Bound bound = Bound::exact;
  std::uint64_t count = 0;
  // One sentence with the count and without a full stop: "97 finished jobs will run again".
  std::string message = {};
  // What is affected, as far as it has a name: texts, or flat objects whose first member names it.
  Json::Array items = {};
};

// Appends it to the array "consequences" of `detail`.
void add_consequence(Json& detail, Consequence consequence);
std::vector<Consequence> consequences_in(const Json& detail);

// Adds what follows if the store at `backup` is restored in place of the one at `replaced`, which
// is empty if there is none.
void tell_restore(const Format& format, io::FileSystem& files, const std::string& backup,
                  const std::string& replaced, Json& detail);

// "1 job" or "12,293 jobs", for messages. `many` defaults to `one` with an "s".
std::string count_of(std::uint64_t count, std::string_view one, std::string_view many = {});

// Options of the format, to be added to those of the request. A flag has the value "1".
using WayOptions = std::map<std::string, std::string>;

// Appends another way to repair the store to the array "ways" of `detail`.
void offer_way(Json& detail, const WayOptions& added);

struct Way {
  WayOptions added;  // empty for the way that was requested
  std::vector<Consequence> consequences = {};
  bool recommended = false;
};

// Returns the `detail` of a dry run with these options added.
using TryWay = std::function<Result<Json>(const WayOptions& added)>;

// Returns the requested way followed by the offered ones, without their items. A way that fails, or
// that has the same consequences as an earlier one, is omitted. The planner's choice is marked, if
// it recommends one. The result is empty if there is no choice.
std::vector<Way> compare_ways(const Json& detail, const TryWay& try_way);
// Replaces the offers in `detail` with their comparison.
void set_ways(Json& detail, const std::vector<Way>& ways);
void remove_member(Json& detail, std::string_view key);

}  // namespace varve::model
