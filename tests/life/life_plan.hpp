// SPDX-License-Identifier: MIT OR Apache-2.0
// How a test runs the lives of one product. docs/internals/lives.md lists the environment variables
// that choose their seeds and their number.
#pragma once

#include "tests/life/product_life.hpp"

namespace varve::test {

struct LifePlan {
  std::string name;  // by which a story finds this plan
  std::function<std::unique_ptr<ProductLife>(std::uint64_t seed)> make;
  // The lives of a full run. The suite runs the first quarter, unless VARVE_TEST_FULL is set.
  std::uint64_t seeds = 16;
  std::uint64_t steps = 200;  // of each life
  // In a full run from seed 1, each event must have occurred, also during each situation.
  std::vector<std::string> situations = {};
  std::vector<std::string> events = {};
  std::vector<std::string> also = {};  // further events, or pairs "EVENT during SITUATION"
  // If set, each life takes the steps of these names, and its seed decides only their details. Such
  // lives are short, so the suite runs them all.
  std::vector<std::string> script = {};
  // Damage hits a random offset, so what it destroys in an archive depends on the sizes of the
  // compressed blocks.
  bool depends_on_zstd = false;
  bool depends_on_duckdb = false;  // without that library, the life has no dataset
};

// Runs the lives, and prints the tally of events, limits and known failures. A broken rule fails
// the running test, and prints a shortened story that can be saved as a kept one.
void run_lives(const LifePlan& plan);

// A static object of this type makes a plan available to the kept stories.
struct LifeRegistration {
  explicit LifeRegistration(LifePlan plan);
};
// Null if no plan of that name is registered. The result is valid until the program ends.
const LifePlan* find_life_plan(const std::string& name);

bool has_duckdb();

}  // namespace varve::test
