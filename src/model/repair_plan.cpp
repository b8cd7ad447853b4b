// SPDX-License-Identifier: MIT OR Apache-2.0
#include "model/repair_plan.hpp"

#include <array>

#include "base/assert.hpp"
#include "model/effect.hpp"

namespace varve::model {

namespace {

bool may_invent(const Consequence& one) {
  const EffectRule* const rule = rule_of(one);
  return rule != nullptr && rule->may_invent;
}

// The worst first. An unknown part counts as the least that it can be.
std::array<std::uint64_t, 4> weight_of_harm(const RepairFacts& way) {
  const auto least = [](const HarmAmount& amount) { return amount.count + amount.unknown_parts; };
  return {least(way.wrong), least(way.lost), least(way.changed), least(way.delayed)};
}

std::optional<std::size_t> least_harmful(std::span<const RepairFacts> ways,
                                         bool (*is_eligible)(const RepairFacts&)) {
  std::optional<std::size_t> best;
  for (std::size_t i = 0; i < ways.size(); ++i) {
    if (is_eligible(ways[i]) && (!best || weight_of_harm(ways[i]) < weight_of_harm(ways[*best]))) {
      best = i;
    }
  }
  return best;
}

HarmAmount* amount_of_harm(RepairFacts& facts, Harm harm) {
  switch (harm) {
    case Harm::wrong:
      return &facts.wrong;
    case Harm::lost:
      return &facts.lost;
    case Harm::changed:
      return &facts.changed;
    case Harm::delayed:
      return &facts.delayed;
    case Harm::none:
      break;
  }
  return nullptr;
}

}  // namespace

RepairFacts facts_of(std::span<const Consequence> consequences) {
  RepairFacts facts;
  for (const Consequence& one : consequences) {
    if (HarmAmount* const amount = amount_of_harm(facts, one.harm)) {
      amount->count += one.count;
      amount->unknown_parts += one.bound == Bound::at_least ? 1 : 0;
    }
    facts.may_invent = facts.may_invent || may_invent(one);
    facts.keeps_nothing = facts.keeps_nothing || (is_effect(one, "entries_kept") && one.count == 0);
  }
  return facts;
}

RepairChoice choose_repair(std::span<const RepairFacts> ways) {
  const auto safe =
      least_harmful(ways, [](const RepairFacts& way) { return way.is_counted && !way.may_invent; });
  if (safe && !ways[*safe].keeps_nothing) {
    return {*safe, true};
  }
  // With nothing else to keep, there is no newer data that such a way could discard.
  const auto uncounted = least_harmful(ways, [](const RepairFacts& way) {
    return !way.is_counted && !way.may_invent && !way.keeps_nothing && weight_of_harm(way)[0] == 0;
  });
  if (uncounted) {
    return {*uncounted, true};
  }
  const auto risky = least_harmful(ways, [](const RepairFacts& way) {
    return way.is_counted && way.may_invent && !way.keeps_nothing;
  });
  if (risky) {
    return {*risky, false};
  }
  if (safe) {
    return {*safe, true};
  }
  const auto any = least_harmful(ways, [](const RepairFacts& way) { return way.is_counted; });
  VARVE_ASSERT(any);
  return {any.value_or(0), false};
}

RepairConsent consent_needed(const RepairFacts& way) {
  const bool does_harm = weight_of_harm(way) != std::array<std::uint64_t, 4>{};
  return {.harm = does_harm || !way.is_counted || way.may_invent || way.discards_newer ||
                  way.is_unproven,
          .discard_newer = way.discards_newer,
          .unproven = way.is_unproven};
}

}  // namespace varve::model
