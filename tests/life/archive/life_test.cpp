// SPDX-License-Identifier: MIT OR Apache-2.0
// The plans of the archive's life. VARVE_LIFE_POSTGRES names a database that the
// lives may empty.
#include "tests/life/archive/life.hpp"

#include <gtest/gtest.h>

namespace varve::test {
namespace {

LifePlan archive_plan(const std::string& url) {
  return {.name = "archive",
          .make = [url](std::uint64_t seed) { return std::make_unique<ArchiveLife>(seed, url); },
          .seeds = 48,
          .steps = 125,
          .situations = {"damage", "a listed gap", "a restored archive"},
          .events = {"export", "reconcile", "new column", "new table", "follow", "backup",
                     "refetch", "compact"},
          .also = {"recorder's gap", "retention", "refetched row", "guarded reconcile",
                   "filled column during a listed gap", "salvage", "filled row", "spared last copy",
                   "spared part", "follow starts again", "true database", "reused copy",
                   "harmless repair", "harmful repair", "plan read", "repair by fill",
                   "damage to the list of gaps", "pruning after a repair without a loss"},
          .depends_on_zstd = true,
          .depends_on_duckdb = true};
}
const LifeRegistration k_archive_life(archive_plan(""));

TEST(ArchiveLife, KeepsTheRulesWithSqlite) {
  LifePlan plan = archive_plan("");
  plan.also.insert(plan.also.end(),
                   {"damaged index", "swapped index", "indexed get", "indexed sql"});
  if (has_duckdb()) {
    plan.also.emplace_back("judged dataset");
  }
  run_lives(plan);
}

// The readers take most of a life's time, so this meets far more repairs in a second.
LifePlan plan_without_readers() {
  return {.name = "archive without readers",
          .make = [](std::uint64_t seed) { return std::make_unique<ArchiveLife>(seed, "", false); },
          .seeds = 4,
          .steps = 90,
          .depends_on_zstd = true};
}
const LifeRegistration k_unread_archive_life(plan_without_readers());

TEST(UnreadArchiveLife, KeepsTheRules) { run_lives(plan_without_readers()); }

TEST(ArchiveLife, KeepsTheRulesWithPostgres) {
  const char* const url = std::getenv("VARVE_LIFE_POSTGRES");
  if (url == nullptr) {
    GTEST_SKIP() << "tests/life/with_postgres.py runs it";
  }
  LifePlan plan = archive_plan(url);
  plan.seeds = 8;
  plan.situations.clear();
  plan.also = {"guarded reconcile", "filled column"};
  run_lives(plan);
}

}  // namespace
}  // namespace varve::test
