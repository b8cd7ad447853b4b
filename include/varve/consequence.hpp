// SPDX-License-Identifier: MIT OR Apache-2.0
// What a repair means for the users of a store, in their terms: jobs, entries or records.
#pragma once

#include <cstdint>
#include <string>

#include "varve/json.hpp"

namespace varve {

struct Consequence {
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

  std::string code;  // for programs, such as "jobs_run_again"
  Harm harm = Harm::none;
  Bound bound = Bound::exact;
  std::uint64_t count = 0;
  // One sentence with the count and without a full stop: "97 finished jobs will run again".
  std::string message = {};
  // What is affected, as far as it has a name: texts, or flat objects whose first member names it.
  Json::Array items = {};
};

}  // namespace varve
