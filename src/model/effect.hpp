// SPDX-License-Identifier: MIT OR Apache-2.0
// Every consequence that a repair can have (varve/consequence.hpp): its code, its harm, and what
// the last line of the repair says about it. The formats state consequences with consequence_of(),
// and the planner finds them with find_effect(). A code that is not in the table does not compile.
#pragma once

#include <algorithm>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <utility>

#include "model/consequences.hpp"

namespace varve::model {

struct EffectRule {
  std::string_view code;
  Harm harm = Harm::none;
  // The last line has at most one of these three. Rows with the same words are named once, and
  // their amounts are added.
  struct Noun {
    std::string_view one = {};
    std::string_view many = {};
  } noun = {};                      // of what is lost, if it is counted
  std::string_view loss = {};       // what is lost, if it is not counted
  std::string_view doubt = {};      // why a repair that may well have lost nothing cannot say so
  std::string_view next = {};       // the operator's next step; STORE stands for the store's path
  bool is_next_for_queues = false;  // and for no other store
  bool may_invent = false;          // see RepairFacts
};

inline constexpr std::string_view k_unknown_amount = "an unknown amount";

// The last line names losses and steps in this order.
inline constexpr EffectRule k_effects[] = {
    {"jobs_vanish", Harm::lost, {"unfinished job", "unfinished jobs"}},
    {"ended_jobs_vanish", Harm::lost, {"ended job", "ended jobs"}},
    {"jobs_may_vanish", Harm::lost, {"unlisted job", "unlisted jobs"}},
    {"results_vanish", Harm::lost, {"result", "results"}},
    {.code = "schedules_lost",
     .harm = Harm::lost,
     .noun = {"schedule", "schedules"},
     .next = "restore the lost schedules that you want"},
    {"records_lost", Harm::lost, {"record", "records"}},
    {"copy_has_more", Harm::lost, {"record", "records"}},
    {"entries_lost", Harm::lost, {"entry", "entries"}},
    {"unnamed_entries_lost", Harm::lost, {"entry", "entries"}},
    {"entries_of_other_state", Harm::lost, {"entry", "entries"}},
    {"fields_lost", Harm::lost, {"field", "fields"}},
    {"allocations_zeroed", Harm::lost, {"allocation", "allocations"}},
    {"changes_undone", Harm::lost, {"change", "changes"}},

    {.code = "nothing_kept", .harm = Harm::lost, .loss = "all of its contents"},
    {.code = "newer_changes_lost", .harm = Harm::lost, .loss = "whatever is newer than the backup"},
    {.code = "store_missing", .harm = Harm::lost, .loss = "whatever is newer than the backup"},
    {.code = "bad_sectors", .next = "check the disk"},
    {.code = "unreadable_bytes",
     .harm = Harm::lost,
     .loss = k_unknown_amount,
     .next = "check the disk"},
    {.code = "values_outdated", .harm = Harm::lost, .loss = k_unknown_amount},
    {.code = "consumers_unknown", .harm = Harm::lost, .loss = k_unknown_amount},
    {.code = "fault_remains",
     .harm = Harm::delayed,
     .next = "run `varve verify STORE` for the fault that remains"},
    {.code = "backup_has_more",
     .harm = Harm::lost,
     .loss = "records that only a backup has",
     .next = "keep the backup that has more"},
    {.code = "entries_from_backup",
     .harm = Harm::changed,
     .loss = "any later changes to the entries that come from the backup"},
    {.code = "bookmark_ahead",
     .harm = Harm::delayed,
     .next = "let the program that sets the bookmark index its source from the start"},
    {.code = "unproven_records", .harm = Harm::changed, .next = "check the log's last records"},
    {.code = "tenants_remain",
     .harm = Harm::delayed,
     .next = "repair the data directory again, for its other tenants"},
    {.code = "jobs_held", .harm = Harm::delayed, .next = "review `varve job list STORE --held`"},
    // Its harm is counted in the holds of those jobs, or in the next row.
    {.code = "terms_lost",
     .loss = "the locks and expiries of some jobs, if they had any",
     .next = "replace the jobs that have lost a lock or an expiry"},
    {"terms_from_backup", Harm::changed},
    {.code = "policy_changes",
     .harm = Harm::changed,
     .loss = "any change to its settings since the backup",
     .next = "check `varve job policy STORE`",
     .is_next_for_queues = true},
    {.code = "settings_lost",
     .harm = Harm::changed,
     .loss = "its policies",
     .next = "check `varve job policy STORE`",
     .is_next_for_queues = true},
    {.code = "schedules_go_back", .harm = Harm::wrong, .next = "check `varve job schedules STORE`"},
    {.code = "retention_lost",
     .harm = Harm::changed,
     .loss = "its retention",
     .next = "run `varve compact STORE --retention TIME`"},
    {.code = "gaps_return",
     .harm = Harm::changed,
     .loss = "any edit of its list of gaps since the backup",
     .next = "check the gaps in `varve info STORE`"},
    {.code = "newer_gaps_lost",
     .harm = Harm::changed,
     .loss = "any gap that was listed after the backup",
     .next = "check the gaps in `varve info STORE`"},
    {.code = "gap_bounds_lost",
     .harm = Harm::changed,
     .loss = "the bounds of a gap",
     .next = "check the gaps in `varve info STORE`"},
    {.code = "start_lost", .harm = Harm::lost, .loss = "the rows before its first segment"},
    {.code = "gaps",
     .harm = Harm::delayed,
     .next = "let its feed or recorder refetch the gaps, or pass --allow-gap to readers"},
    {.code = "records_repeat", .harm = Harm::changed, .next = "expect consumers to repeat records"},
    {.code = "consumer_kept", .harm = Harm::changed, .next = "expect consumers to repeat records"},
    {.code = "consumer_rewound",
     .harm = Harm::changed,
     .loss = "a consumer's place",
     .next = "expect consumers to repeat records"},
    {.code = "numbers_change",
     .harm = Harm::changed,
     .loss = "the old numbering of its records",
     .next = "take a new backup, because the older ones cannot fill later damage"},
    {.code = "repair_completed",
     .harm = Harm::lost,
     .loss = "whatever the interrupted repair announced, if anything"},
    {.code = "unproven_fill",
     .harm = Harm::wrong,
     .doubt = "nothing proves that the records from the backup are the right ones, or that none is "
              "missing after them"},
    {.code = "unproven_pages",
     .harm = Harm::wrong,
     .doubt = "nothing proves that the pages from the backup are the ones that were damaged"},
    {.code = "end_unproven",
     .harm = Harm::lost,
     .doubt = "its end was cut short, which is harmless only if a crash did that"},
    {.code = "end_lost", .harm = Harm::delayed, .doubt = "rows may be missing at its end"},
    {.code = "follow_up", .next = "read the notes above"},
    {.code = "earlier_loss", .next = "read the notes above"},

    // The last line has no words of its own for these.
    {.code = "values_may_be_wrong", .harm = Harm::wrong, .may_invent = true},
    {.code = "values_reset", .harm = Harm::wrong, .may_invent = true},
    {.code = "document_unusable", .harm = Harm::wrong, .may_invent = true},
    {"jobs_run_again", Harm::wrong},
    {"jobs_may_run_again", Harm::wrong},
    {"other_generation", Harm::wrong},
    {"restore_undoes", Harm::lost},
    {"records_not_taken", Harm::changed},
    {"backup_damaged"},
    {"backup_torn"},
    {"backup_unreadable"},
    {"backup_unrelated"},
    {"backups_unused"},
    {"consumer_returns"},
    {"consumers_stay"},
    {"end_unfinished"},
    {"entries_kept"},
    {"entries_regained"},
    {"jobs_recovered"},
    {"journal_damaged"},
    {"loss_unproven"},
    {"numbers_stay"},
    {"records_regained"},
    {"renumbered"},
    {"results_recovered"},
    {"store_replaced"},
    {"warning"},
};

// A row of that table, which the compiler looks up.
class Effect {
 public:
  // NOLINTNEXTLINE(google-explicit-constructor): callers pass the code itself
  consteval Effect(const char* code) {
    while (k_effects[row_].code != code) {  // an unknown code runs past the table's end
      ++row_;
    }
  }
  constexpr const EffectRule& rule() const { return k_effects[row_]; }

 private:
  std::size_t row_ = 0;
};

// Null for a code that a format outside the library has stated.
inline const EffectRule* rule_of(const Consequence& one) {
  const auto* const rule = std::ranges::find(k_effects, one.code, &EffectRule::code);
  return rule != std::end(k_effects) ? rule : nullptr;
}

// See Consequence for the parameters.
inline Consequence consequence_of(Effect effect, Bound bound, std::uint64_t count,
                                  std::string message, Json::Array items = {}) {
  const EffectRule& rule = effect.rule();
  return {std::string(rule.code), rule.harm, bound, count, std::move(message), std::move(items)};
}

inline bool is_effect(const Consequence& one, Effect effect) {
  return one.code == effect.rule().code;
}

// The first element of `all` with this effect, or null.
template <class Consequences>
auto* find_effect(Consequences& all, Effect effect) {
  const auto found = std::ranges::find(all, effect.rule().code, &Consequence::code);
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

}  // namespace varve::model
