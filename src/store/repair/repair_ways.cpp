// SPDX-License-Identifier: MIT OR Apache-2.0
#include "store/repair/repair_ways.hpp"

#include <algorithm>
#include <utility>

#include "base/assert.hpp"
#include "base/words.hpp"
#include "engine/fill/fill.hpp"
#include "engine/fill/fill_rules.hpp"
#include "model/descriptor.hpp"
#include "model/effect.hpp"
#include "store/repair/restore_count.hpp"

namespace varve::store {

namespace {

using model::Bound;
using model::Harm;
using model::RepairFacts;
using WayKind = RepairWay::Kind;

// The facts of a way that cannot be taken. Every other way is preferred.
constexpr RepairFacts k_no_way = {
    .wrong = {UINT32_MAX, 0}, .may_invent = true, .keeps_nothing = true};

// Of a salvage that holds jobs. Two such ways can hold the same jobs, but in different states.
std::uint64_t events_set_aside(const RepairWay& way) {
  const bool holds =
      way.kind == WayKind::salvage && model::has_effect(way.consequences, "jobs_held");
  return holds && way.trial ? way.trial->report.set_aside.records : 0;
}

bool have_same_counts(const RepairWay& one, const RepairWay& other) {
  return std::ranges::equal(one.consequences, other.consequences,
                            [](const Consequence& a, const Consequence& b) {
                              return a.code == b.code && a.bound == b.bound && a.count == b.count;
                            });
}

// A salvage or a compaction moves an archive's rows, so a copy may offer those that it has. And
// rows that displace intact ones are of another history.
bool only_adds_rows(const SalvageReport& filled, const SalvageReport& unfilled) {
  return filled.kept.records > unfilled.kept.records &&
         filled.set_aside.records <= unfilled.set_aside.records;
}

// Records that kept ones follow are not the leftovers of a crash or of an older log.
bool sets_aside_inner_records(const SalvageReport& report) {
  const auto has_fate = [](Fate fate) {
    return [fate](const SalvageRange& range) { return range.fate == fate && range.records != 0; };
  };
  return std::any_of(std::ranges::find_if(report.ranges, has_fate(Fate::set_aside)),
                     report.ranges.end(), has_fate(Fate::kept));
}

}  // namespace

Consequence loss_shown_by(const std::string& backup) {
  return model::consequence_of("backup_has_more", Bound::at_least, 0,
                               backup + " has records that the store lacks");
}

bool is_clean_by_itself(const model::SalvageTrial& trial) {
  const model::FillOutcome& fill = trial.source->outcome();
  const Verdict verdict = fill.copies.empty() ? trial.report.verdict : fill.verdict;
  return verdict == Verdict::clean && !fill.is_filled && !fill.has_unreadable &&
         trial.report.missing_bytes() == 0 && !trial.faults.hides_records;
}

bool is_comparable(const Format& format, const model::SalvageTrial& trial) {
  if (trial.source->is_copied_exactly()) {
    return true;
  }
  // A document may have a wrong byte in its header or journal that only the salvage corrects.
  return !format.descriptor().repair.counts_entries &&
         (trial.report.verdict <= Verdict::torn || trial.report.missing_bytes() == 0);
}

RepairWays::RepairWays(const Format& format, io::FileSystem& files, std::string path,
                       SalvageRequest request, std::optional<model::SalvageTrial> first,
                       UnfinishedEnd end)
    : format_(format),
      files_(files),
      path_(std::move(path)),
      request_(std::move(request)),
      end_(end) {
  request_.target.clear();
  request_.max_loss = {};
  if (!first) {
    ways_.push_back({.facts = k_no_way});
    add_unproven_way();
    return;
  }
  has_unproven_end_ = end_ == UnfinishedEnd::is_unknown &&
                      model::has_effect(first->report.consequences, "end_unfinished");
  ways_.push_back(way_of(WayKind::salvage, {}, *std::move(first)));
  if (has_unproven_end_ && format_.descriptor().repair.holds_jobs) {
    // Any job may then have run, so no way is left that holds none.
    request_.options.emplace(k_hold_option, "1");
    if (auto holding = try_way(WayKind::salvage, {})) {
      ways_.front() = *std::move(holding);
    }
  }
  add_offered_ways();
  add_thorough_ways();
  add_unproven_way();
}

RepairWay RepairWays::way_of(WayKind kind, model::WayOptions added,
                             model::SalvageTrial trial) const {
  RepairWay way{.kind = kind, .added = std::move(added), .consequences = trial.report.consequences};
  if (has_unproven_end_) {
    std::erase_if(way.consequences,
                  [](const Consequence& one) { return model::is_effect(one, "end_unfinished"); });
    way.consequences.push_back(model::consequence_of(
        "end_unproven", Bound::at_least, 0,
        "the log ends as after a crash, which loses nothing that was acknowledged; if something "
        "else shortened it, an unknown amount is lost"));
  }
  const bool is_document = format_.descriptor().repair.counts_entries;
  // No record goes without a word, whatever the format has said.
  if (const std::uint64_t gone = trial.report.lost.records + trial.report.set_aside.records;
      gone != 0 && format_.descriptor().repair.counts_records() &&
      !model::has_effect(way.consequences, "records_lost")) {
    way.consequences.push_back(
        model::consequence_of("records_lost", Bound::exact, gone,
                              "the new store lacks " + model::count_of(gone, "record")));
  }
  way.facts = model::facts_of(way.consequences);
  // A document says itself what it keeps, and a queue may have jobs from a backup.
  if (!is_document && trial.report.kept.records == 0) {
    way.facts.keeps_nothing = model::count_of_effect(way.consequences, "jobs_recovered") == 0;
  }
  // A store that was empty anyway needs nothing from a backup.
  way.facts.keeps_nothing =
      way.facts.keeps_nothing && way.facts.lost.count + way.facts.lost.unknown_parts != 0;
  // Another state than the one that a writer opens is an older one.
  way.facts.discards_newer =
      model::has_effect(way.consequences, "changes_undone") &&
      std::ranges::any_of(format_.descriptor().other_readings, [&](const model::OtherReading& one) {
        return way.added.contains(std::string(one.option));
      });
  // The doubt is the same for each way, so it must not favour the one that keeps fewer records.
  if (model::has_effect(way.consequences, "other_generation")) {
    way.facts.wrong.count -= model::count_of_effect(way.consequences, "other_generation");
    way.facts.discards_newer = true;
  }
  way.trial = std::move(trial);
  way.facts.delayed.count += events_set_aside(way);
  return way;
}

std::optional<RepairWay> RepairWays::try_way(WayKind kind, model::WayOptions added) {
  SalvageRequest request = request_;
  request.options.insert(added.begin(), added.end());
  const auto& first = ways_.front().trial;
  const auto source = kind != WayKind::unproven && first
                          ? first->source
                          : model::SalvageSource::open(format_, files_, path_, request);
  auto trial = source ? model::try_salvage(format_, *source, std::move(request), nullptr)
                      : std::unexpected(source.error());
  if (!trial) {
    if (failure_ && model::stops_the_fill(trial.error()) && !model::is_unreadable(trial.error())) {
      failure_ = std::unexpected(trial.error());
    }
    return std::nullopt;
  }
  return way_of(kind, std::move(added), *std::move(trial));
}

void RepairWays::add_offered_ways() {
  const auto& first = ways_.front().trial;
  const auto offers = first ? first->report.other_ways : std::vector<model::WayOptions>();
  for (const model::WayOptions& added : offers) {
    auto way = try_way(WayKind::salvage, added);
    if (way && std::ranges::none_of(ways_, [&](const RepairWay& earlier) {
          return have_same_counts(earlier, *way) &&
                 events_set_aside(earlier) <= events_set_aside(*way);
        })) {
      ways_.push_back(*std::move(way));
    }
  }
}

void RepairWays::add_thorough_ways() {
  const auto& first = ways_.front().trial;
  if (!first || first->report.set_aside.records == 0 || !first->report.other_ways.empty()) {
    return;
  }
  const std::uint64_t kept = first->report.kept.records;
  // Otherwise they may never have been acknowledged, or be left from an older log.
  const bool are_committed =
      sets_aside_inner_records(first->report) || first->report.absent_unknown;
  for (const OptionSpec& flag : format_.options()) {
    const std::string name(flag.name);
    if (!flag.value_name.empty() || !base::lists_word(flag.verbs, "salvage") ||
        request_.options.contains(name)) {
      continue;
    }
    auto way = try_way(WayKind::thorough, {{name, "1"}});
    const std::uint64_t now = way && way->trial ? way->trial->report.kept.records : 0;
    if (!way || now <= kept) {
      continue;
    }
    // The plain salvage also loses whatever this one finds to be lost among those records.
    RepairFacts& plain = ways_.front().facts;
    plain.lost.count = std::max(plain.lost.count, way->facts.lost.count + now - kept);
    plain.lost.unknown_parts = std::max(plain.lost.unknown_parts, way->facts.lost.unknown_parts);
    plain.discards_newer = true;
    if (!are_committed) {
      way->facts.is_unproven = true;
      way->consequences.push_back(model::consequence_of(
          "unproven_records", Bound::at_most, now - kept,
          "the new log keeps " + model::count_of(now - kept, "intact record") +
              " from after its end, which may be of a batch that was never acknowledged"));
    }
    ways_.push_back(*std::move(way));
  }
}

// The pages are offered only if they leave no fault, so this needs none of the best way's options.
void RepairWays::add_way_with_unproven_pages() {
  auto way = try_way(WayKind::unproven, {{model::k_fill_unproven_option, "1"}});
  Consequence* const doubt =
      way ? model::find_effect(way->consequences, "unproven_pages") : nullptr;
  if (doubt == nullptr) {
    return;
  }
  // The entries that would otherwise be lost are those to check.
  for (const Consequence& one : ways_[choice_of_salvage().index].consequences) {
    if (one.harm != Harm::none) {
      doubt->items.insert(doubt->items.end(), one.items.begin(), one.items.end());
    }
  }
  // The doubt is no amount of harm. It needs its own consent, and any loss is worth it.
  way->facts.wrong.count -= doubt->count;
  way->facts.is_unproven = true;
  ways_.push_back(*std::move(way));
}

void RepairWays::add_unproven_way() {
  if (!request_.options.contains(model::k_fill_from_option) ||
      request_.options.contains(model::k_fill_unproven_option)) {
    return;
  }
  const RepairWay& best = ways_[choice_of_salvage().index];
  std::uint64_t untaken = 0;
  if (best.trial) {
    const model::FillOutcome& proven = best.trial->source->outcome();
    // `salvage` leaves a clean store alone, which may have been restored on purpose.
    const bool is_left_alone = end_ == UnfinishedEnd::is_crash && is_clean_by_itself(*best.trial);
    if (proven.untaken_bytes == 0 || is_left_alone) {
      return;
    }
    untaken = proven.untaken_records;
    if (proven.untaken_pages != 0) {
      add_way_with_unproven_pages();
      return;
    }
  }
  model::WayOptions added = best.added;
  added.emplace(model::k_fill_unproven_option, "1");
  if (format_.descriptor().repair.holds_jobs && !request_.options.contains(k_hold_option)) {
    added.emplace(k_hold_option, "1");
  }
  auto way = try_way(WayKind::unproven, added);
  // The copy's last record may pass for the log's end, so that intact ones now lie past it.
  const std::string_view thorough = model::fill_rules_of(format_).thorough_option();
  if (way && way->trial && way->trial->report.set_aside.records != 0 && !thorough.empty()) {
    added.emplace(thorough, "1");
    if (auto keeping = try_way(WayKind::unproven, std::move(added))) {
      way = std::move(keeping);
    }
  }
  if (!way || !way->trial) {
    return;
  }
  const model::FillOutcome& taken = way->trial->source->outcome();
  std::uint64_t regained = untaken - std::min(untaken, taken.untaken_records);
  if (format_.descriptor().repair.lists_gaps && best.trial &&
      !only_adds_rows(way->trial->report, best.trial->report)) {
    regained = 0;
  }
  RepairFacts& facts = way->facts;
  // The doubt is no amount of harm. It needs its own consent, and only lost records are worth it.
  facts.wrong.count -= model::count_of_effect(way->consequences, "unproven_fill");
  facts.is_unproven = true;
  facts.is_counted = regained != 0 && !taken.has_contradicted_bytes;
  // A schedule that goes back is better than none at all.
  const std::uint64_t schedules = model::count_of_effect(way->consequences, "schedules_go_back");
  const std::uint64_t kept_anyway =
      best.facts.keeps_nothing ? 0 : model::count_of_effect(best.consequences, "schedules_go_back");
  facts.wrong.count -= schedules - std::min(schedules, kept_anyway);
  if (facts.is_counted) {
    for (RepairWay& other : ways_) {
      other.facts.lost.count += regained;
      other.facts.lost.unknown_parts =
          std::max(other.facts.lost.unknown_parts, facts.lost.unknown_parts);
    }
  }
  ways_.push_back(*std::move(way));
}

void RepairWays::weigh_restore(const std::string& backup) {
  withdraw_restore();
  const RepairWay& best = ways_[choice_of_salvage().index];
  if (!model::consent_needed(best.facts).harm) {
    return;
  }
  const bool is_document = format_.descriptor().repair.counts_entries;
  auto count = best.trial ? count_restore(format_, path_, *best.trial, backup) : std::nullopt;
  // A backup that has any live record is better than an empty log, or than no repair.
  if (count && !is_document &&
      (best.facts.may_invent || (best.facts.keeps_nothing && count->regained != 0))) {
    count.reset();
  }
  RepairWay restore{.kind = WayKind::restore};
  RepairFacts& facts = restore.facts;
  facts.is_counted = count.has_value();
  if (count) {
    restore.consequences = count->consequences;
    // The backup shows how large an unknown loss is at least. The restore shares the rest of it.
    unseen_loss_ = count->regained - std::min(count->regained, best.facts.lost.count);
    facts.lost = best.facts.lost;
    facts.lost.count += unseen_loss_ + count->undone + count->revived + count->reused;
    facts.lost.count -= count->regained;
    // Intact pages that the salvage cannot place are not in the count, and may be newer too.
    facts.discards_newer = count->undone != 0 || best.facts.discards_newer ||
                           best.facts.may_invent ||
                           model::has_effect(best.consequences, "fields_lost");
    facts.is_unproven = count->is_unproven;
    // The damage may hide later changes, so even a restore that undoes nothing may lose some.
    facts.delayed.unknown_parts = 1;
    if (!is_document) {
      // It takes consumers, jobs and schedules back at least as far as the salvage does.
      const RepairFacts stated =
          model::facts_of(model::restore_consequences(format_, files_, backup, path_, true));
      facts.wrong = best.facts.wrong;
      facts.wrong.count = std::max(facts.wrong.count, stated.wrong.count);
      facts.changed = best.facts.changed;
      facts.delayed.count = std::max(best.facts.delayed.count, stated.delayed.count);
      // After damage of unknown size, any intact record may be newer than the backup.
      facts.discards_newer = facts.discards_newer || best.facts.lost.unknown_parts != 0;
    }
  } else {
    facts.lost.unknown_parts = 1;
    facts.discards_newer = !best.trial || !best.facts.keeps_nothing ||
                           best.trial->report.set_aside.records != 0 || best.facts.may_invent;
    if (const auto file = files_.identity_of(path_); is_document && file && file->size_bytes == 0) {
      facts.discards_newer = false;
    }
  }
  ways_.push_back(std::move(restore));
}

void RepairWays::withdraw_restore() {
  std::erase_if(ways_, [](const RepairWay& way) { return way.kind == WayKind::restore; });
  unseen_loss_ = 0;
}

void RepairWays::add_loss_shown_by(const std::string& backup, std::size_t index) {
  RepairWay& way = ways_.at(index);
  way.consequences.push_back(loss_shown_by(backup));
  ++way.facts.lost.unknown_parts;
  way.lacks_saved_records = true;
}

void RepairWays::rule_out(std::size_t index) {
  VARVE_ASSERT(index < ways_.size() && ways_[index].kind != WayKind::restore);
  ways_[index].facts = k_no_way;
}

model::RepairChoice RepairWays::choice() const {
  const bool has_restore = ways_.back().kind == WayKind::restore;
  std::vector<RepairFacts> facts;
  for (const RepairWay& way : ways_) {
    RepairFacts& one = facts.emplace_back(way.facts);
    if (way.kind != WayKind::restore) {
      one.lost.count += unseen_loss_;
      // A program cannot tell such bytes from its own, so they are accepted only without a backup.
      one.may_invent = one.may_invent ||
                       (has_restore && (model::has_effect(way.consequences, "allocations_zeroed") ||
                                        model::has_effect(way.consequences, "values_outdated")));
    }
  }
  return model::choose_repair(facts);
}

model::RepairChoice RepairWays::choice_of_salvage() const {
  std::vector<RepairFacts> facts;
  for (const RepairWay& way : ways_) {
    if (way.kind != WayKind::restore) {
      facts.push_back(way.facts);
    }
  }
  return model::choose_repair(facts);
}

bool RepairWays::is_recovery(const RepairWay& way) const {
  const auto is_as_in_recovery = [](const Consequence& one) {
    return one.harm == Harm::none || model::is_effect(one, "end_unproven");
  };
  return way.kind == WayKind::salvage && way.added.empty() && way.trial &&
         way.trial->report.verdict == Verdict::torn && format_.recovers_torn() &&
         !way.trial->source->outcome().is_filled && !way.trial->faults.hides_records &&
         std::ranges::all_of(way.consequences, is_as_in_recovery);
}

}  // namespace varve::store
