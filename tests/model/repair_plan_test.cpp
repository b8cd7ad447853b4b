// SPDX-License-Identifier: MIT OR Apache-2.0
#include "model/repair_plan.hpp"

#include <gtest/gtest.h>

namespace varve::model {
namespace {

TEST(RepairPlan, ChoosesByItsTable) {
  const RepairFacts loses_one{.lost = {1, 0}};
  const RepairFacts loses_many{.lost = {900, 0}};
  const RepairFacts loses_unknown{.lost = {0, 1}};
  const RepairFacts repeats_one{.wrong = {1, 0}};
  const RepairFacts renumbers{.changed = {900, 0}};
  const RepairFacts holds{.delayed = {900, 0}};
  const RepairFacts invents{.may_invent = true};
  const RepairFacts invents_more{.wrong = {5, 0}, .may_invent = true};
  const RepairFacts empties{.lost = {0, 1}, .keeps_nothing = true};
  const RepairFacts wrecks{.may_invent = true, .keeps_nothing = true};
  const RepairFacts uncounted{.is_counted = false};
  const RepairFacts uncounted_repeats{.wrong = {1, 0}, .is_counted = false};
  struct Row {
    const char* rule;
    std::vector<RepairFacts> ways;
    RepairChoice choice;
  };
  const std::vector<Row> table = {
      {"the smaller loss", {loses_many, loses_one}, {1, true}},
      {"the first of equals", {loses_one, loses_one}, {0, true}},
      {"a repetition outweighs any loss", {repeats_one, loses_many}, {1, true}},
      {"a loss outweighs any renumbering", {loses_one, renumbers}, {1, true}},
      {"a renumbering outweighs any hold", {renumbers, holds}, {1, true}},
      {"an unknown loss is not zero", {loses_unknown, holds}, {1, true}},
      {"an invented value outweighs everything", {invents, repeats_one}, {1, true}},
      {"a way that invents is only a last resort", {invents_more, invents}, {1, false}},
      {"an empty store is no better than that", {empties, invents}, {1, false}},
      {"unless that keeps nothing either", {wrecks, empties}, {1, true}},
      {"nothing helps", {wrecks}, {0, false}},
      {"uncounted harm is not risked for a part", {loses_many, uncounted}, {0, true}},
      {"but instead of an empty store", {empties, uncounted}, {1, true}},
      {"and instead of invented values", {invents, uncounted}, {1, true}},
      {"unless it repeats something", {empties, uncounted_repeats}, {0, true}},
  };
  for (const Row& row : table) {
    EXPECT_EQ(choose_repair(row.ways), row.choice) << row.rule;
  }
}

TEST(RepairPlan, AsksForTheConsentThatAWayNeeds) {
  const std::vector<std::pair<RepairFacts, RepairConsent>> table = {
      {{}, {}},
      {{.lost = {0, 1}}, {.harm = true}},
      {{.delayed = {1, 0}}, {.harm = true}},
      {{.is_counted = false}, {.harm = true}},
      {{.discards_newer = true}, {.harm = true, .discard_newer = true}},
      {{.is_unproven = true}, {.harm = true, .unproven = true}},
  };
  for (const auto& [way, consent] : table) {
    EXPECT_EQ(consent_needed(way), consent);
  }
}

TEST(RepairPlan, TakesItsFactsFromTheConsequences) {
  const RepairFacts facts =
      facts_of(std::vector<Consequence>{{"entries_lost", Harm::lost, Bound::exact, 3},
                                        {"fields_lost", Harm::lost, Bound::at_least, 1},
                                        {"values_may_be_wrong", Harm::wrong, Bound::at_least, 0},
                                        {"entries_kept", Harm::none, Bound::exact, 0}});
  EXPECT_EQ(std::pair(facts.lost.count, facts.lost.unknown_parts), std::pair(4UL, 1UL));
  EXPECT_EQ(facts.wrong.unknown_parts, 1U);
  EXPECT_TRUE(facts.may_invent && facts.keeps_nothing && facts.is_counted);
}

}  // namespace
}  // namespace varve::model
