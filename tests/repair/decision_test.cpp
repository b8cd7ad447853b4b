// SPDX-License-Identifier: MIT OR Apache-2.0
// What a repair does in each situation.
#include "store/repair/decision.hpp"

#include <gtest/gtest.h>

namespace varve::test {
namespace {

TEST(RepairDecision, FollowsItsTable) {
  using Method = RepairMethod;
  using Relation = store::BackupRelation;
  using Step = RepairStep;
  using store::Refusal;
  constexpr Verdict k_clean = Verdict::clean;
  constexpr Verdict k_damaged = Verdict::damaged;
  const std::pair<store::Situation, store::Decision> table[] = {
      {{}, {}},
      {{k_clean, Relation::unrelated}, {}},
      {{Verdict::unknown, Relation::in_step, Method::salvage}, {Refusal::unknown_verdict}},
      {{.verdict = Verdict::torn, .method = Method::recover, .has_newer_data = true},
       {Refusal::newer_data}},
      {{.verdict = k_damaged, .method = Method::restore, .has_newer_data = true},
       {Refusal::newer_data}},
      {{k_damaged, Relation::unrelated}, {Refusal::foreign_backups}},
      {{k_damaged, Relation::in_step}, {Refusal::hopeless}},
      {{k_clean, Relation::diverged}, {Refusal::diverged}},
      {{k_clean, Relation::replaced}, {Refusal::replaced}},
      {{Verdict::torn, Relation::replaced, Method::recover}, {Refusal::replaced}},
      {{.relation = Relation::replaced, .has_lost_places = true}, {Refusal::replaced}},
      {{Verdict::torn, Relation::unrelated, Method::recover}, {Refusal::none, {Step::recover}}},
      {{k_damaged, Relation::in_step, Method::salvage}, {Refusal::none, {Step::salvage}}},
      {{k_damaged, Relation::in_step, Method::restore}, {Refusal::none, {Step::restore}}},
      {{.method = Method::fill, .has_backup_faults = true, .may_others_have_more = true},
       {Refusal::none, {Step::fill}}},
      {{.method = Method::restore, .has_backup_faults = true, .may_others_have_more = true},
       {Refusal::none, {Step::restore, Step::finish_restored, Step::fill_restored}}},
      {{.method = Method::restore, .is_backup_named = true, .may_others_have_more = true},
       {Refusal::none, {Step::restore}}},
      {{.has_lost_places = true}, {Refusal::none, {Step::rewind_consumers}}},
      {{.method = Method::fill, .has_lost_consumers = true, .has_lost_places = true},
       {Refusal::none, {Step::fill, Step::register_consumers, Step::rewind_consumers}}},
      {{.method = Method::restore, .has_lost_consumers = true, .has_lost_places = true},
       {Refusal::none, {Step::restore, Step::rewind_consumers}}},
  };
  for (const auto& row : table) {
    EXPECT_EQ(store::decide(row.first), row.second) << "row " << &row - table;
  }
}

}  // namespace
}  // namespace varve::test
