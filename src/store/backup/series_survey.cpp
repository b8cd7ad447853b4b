// SPDX-License-Identifier: MIT OR Apache-2.0
#include "store/backup/series_survey.hpp"

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <ranges>
#include <set>
#include <utility>

#include "base/format.hpp"
#include "engine/backup/continuation.hpp"
#include "engine/backup/copy_catalogue.hpp"
#include "engine/backup/intent.hpp"
#include "engine/backup/shared_history.hpp"
#include "engine/function_sink.hpp"
#include "io/small_file.hpp"
#include "model/cursor.hpp"
#include "model/extra_columns.hpp"
#include "model/newer_data.hpp"
#include "store/backup/backup_directory.hpp"
#include "store/backup/backup_verdict.hpp"
#include "store/backup/compare_copies.hpp"
#include "store/backup/opaque_copies.hpp"

namespace varve::store {

namespace {

constexpr std::string_view k_checked_text =
    "This backup was compared with the next, and is removed once it is old enough.\n";

std::int64_t utc_day_of(std::uint64_t time_us) {
  constexpr std::uint64_t k_day_us = 86'400'000'000;
  return static_cast<std::int64_t>(time_us / k_day_us);
}

std::int64_t slot_of(std::uint64_t time_us) {
  return std::chrono::microseconds(time_us) / k_backup_slot;
}

bool shows_loss(const BackupFacts& facts) {
  return is_held(plan_pruning({&facts, 1}, std::nullopt)[0], facts);
}

}  // namespace

SeriesSurvey::SeriesSurvey(const SeriesRun& run, std::string newest)
    : run_(run), newest_(std::move(newest)), surveyed_(run.earlier.size()) {
  for (const SeriesEntry& entry : run.earlier) {
    facts_.push_back({.verified = entry.verified,
                      .held = entry.held,
                      .day = utc_day_of(entry.created_us),
                      .slot = slot_of(entry.created_us)});
  }
}

void SeriesSurvey::mark_last_of_periods(bool counts_newest) {
  std::optional<std::int64_t> day;
  std::optional<std::int64_t> slot;
  if (counts_newest) {
    const std::uint64_t made_us = newest_time_us();
    day = utc_day_of(made_us);
    slot = slot_of(made_us);
  }
  mark_periods(facts_, &BackupFacts::day, run_.series.keep_daily.value_or(0), day);
  mark_periods(facts_, &BackupFacts::slot, run_.series.keep_slots.value_or(0), slot);
}

// Damage makes a comparison of records worthless, so only the histories are compared.
std::vector<std::size_t> SeriesSurvey::survey_unverified() {
  Result<model::StoreHistory> later = run_.history;
  for (std::size_t i = 0; i < facts_.size() && !facts_[i].verified; ++i) {
    auto then = recorded_history(place_of(run_.earlier[i].name));
    facts_[i].recreated =
        !then || !later || model::changes_between(*then, *later).may_have_lost_records();
    later = std::move(then);
  }
  std::vector<std::size_t> surplus = surplus_unverified(facts_, utc_day_of(newest_time_us()));
  std::erase_if(surplus, [this](std::size_t i) {
    return use_of(run_.earlier[i].name, is_continued(i, successor_of(i))) !=
           BackupFacts::Use::unused;
  });
  return surplus;
}

// By the new catalogue, since a copy can span midnight.
std::uint64_t SeriesSurvey::newest_time_us() const {
  const auto catalogue = model::read_catalogue(run_.files, newest_);
  return catalogue ? catalogue->created_us : static_cast<std::uint64_t>(run_.environment.now_us());
}

std::string SeriesSurvey::copy_in(const std::string& name) const {
  return store_path(run_.files, place_of(name));
}

// Whether the backup at `place` has data of a later release. A store has no such note, so its
// last verified backup answers for it.
Result<bool> SeriesSurvey::has_newer_data(const std::string& place) const {
  if (place == run_.path) {
    const auto last = std::ranges::find(run_.earlier, true, &SeriesEntry::verified);
    return last != run_.earlier.end() ? has_newer_data(place_of(last->name)) : false;
  }
  const auto note = run_.files.identity_of(io::join(place, k_newer_name));
  if (!note && note.error().system_errno != ENOENT) {
    return std::unexpected(note.error());
  }
  return note.has_value();
}

// After a failed call, the backup may be that one, and so may an older one.
void SeriesSurvey::mark_last_understood() {
  if (has_newer_data(newest_) == false) {
    return;
  }
  for (std::size_t i = 0; i < facts_.size(); ++i) {
    if (facts_[i].verified) {
      const Result<bool> is_newer = has_newer_data(place_of(run_.earlier[i].name));
      facts_[i].is_last_understood = is_newer != true;
      if (is_newer == false) {
        return;
      }
    }
  }
}

std::string SeriesSurvey::newer_data_warning() const {
  const auto last = std::ranges::find(facts_, true, &BackupFacts::verified);
  const bool has_last = last != facts_.end();
  if (has_newer_data(newest_) != true || (has_last && !last->is_last_understood)) {
    return {};
  }
  return base::format(
      "the backup is intact, but has data of a later release, so to read or repair the store, "
      "{}{}",
      model::k_newer_data_advice, has_last ? "; the last backup without such data stays" : "");
}

// 0 if the format gives a store no id, or if damage hides it.
std::uint64_t SeriesSurvey::id_of(const std::string& store) const {
  const auto view = run_.format.open(run_.files, store, {});
  const auto extent = view ? model::read_extent(**view) : std::unexpected(view.error());
  return extent ? extent->store : 0;
}

std::uint64_t SeriesSurvey::own_id() {
  if (!own_id_) {
    own_id_ = id_of(store_path(run_.files, newest_));
  }
  return *own_id_;
}

// `is_unchanged`: a fingerprint shows that nobody has written to it, so it need not be hashed.
Result<BackupFacts::Use> SeriesSurvey::use_of(const std::string& name, bool is_unchanged) {
  using enum BackupFacts::Use;
  const auto catalogue = model::read_catalogue(run_.files, place_of(name));
  if (!catalogue) {
    return fail(ErrorCode::damaged, "catalogue-invalid", "its catalogue cannot be read");
  }
  VARVE_ASSIGN(const auto top, run_.home->open_directory(name));
  VARVE_ASSIGN(const auto entries, top->list());
  if (std::ranges::any_of(entries, [&](const io::DirectoryEntry& entry) {
        return entry.name != catalogue->store && entry.name != model::k_backup_catalogue_name &&
               entry.name != "SHA256SUMS" && entry.name != k_hold_name &&
               entry.name != k_accepted_name && entry.name != k_checked_name &&
               entry.name != k_newer_name;
      })) {
    return has_other_files;
  }
  const std::string copy = io::join(place_of(name), catalogue->store);
  if (const std::uint64_t id = own_id() != 0 ? id_of(copy) : 0; id != 0 && id != own_id()) {
    return of_another_store;
  }
  VARVE_ASSIGN(const auto differences,
               model::check_catalogue(run_.files, copy, *catalogue, is_unchanged,
                                      run_.format.descriptor().explain_backup_differences));
  return std::ranges::count(differences, Severity::note, &Finding::severity) != 0 ? written_to
                                                                                  : unused;
}

Result<model::StoreHistory> SeriesSurvey::recorded_history(const std::string& place) const {
  VARVE_ASSIGN(model::Catalogue catalogue, read_valid_catalogue(run_.files, place));
  return std::move(catalogue.history);
}

bool SeriesSurvey::is_abandoned(const std::string& place) const {
  using Event = model::StoreEvent;
  if (!run_.history ||
      std::ranges::count(run_.history->events, Event::Kind::rollback, &Event::kind) == 0) {
    return false;
  }
  const auto then = recorded_history(place);
  return then && model::changes_between(*then, *run_.history).is_abandoned;
}

// Whether damage to a backup hides the numbers of records, which a comparison then counts
// wrongly.
bool SeriesSurvey::hides_numbers(const std::string& name) const {
  const auto view = open_view(run_.format, run_.files, copy_in(name), run_.open_options());
  if (!view) {
    return false;
  }
  const model::CursorMaker maker(run_.format, (*view)->schema(Face::log));
  if (maker.has_sequence() || maker.counts_rows()) {
    return false;
  }
  ScanRequest request;
  request.threads = run_.request.threads;
  request.max_memory_bytes = run_.request.max_memory_bytes;
  model::FunctionSink sink([](const Batch&) { return true; });
  FindingList ignored(0);
  const auto all = (*view)->scan(request, sink, ignored);
  request.predicate.terms = {{std::string(model::k_number_column), "0.."}};
  const auto numbered = (*view)->scan(request, sink, ignored);
  return all &&
         (numbered ? numbered->rows < all->rows : model::is_caused_by_damage(numbered.error()));
}

Result<std::uint64_t> SeriesSurvey::fingerprint_at(const std::string& place) const {
  const auto catalogue = model::read_catalogue(run_.files, place);
  if (!catalogue) {
    return fail(ErrorCode::damaged, "catalogue-invalid", "a catalogue cannot be read", place);
  }
  return model::backup_fingerprint(run_.files, place, *catalogue);
}

// Whether `later` continues the backup at `index`, as that is now.
bool SeriesSurvey::is_continued(std::size_t index, const std::string& later) const {
  const auto catalogue = model::read_catalogue(run_.files, later);
  return catalogue && catalogue->continues &&
         fingerprint_at(place_of(run_.earlier[index].name)) == *catalogue->continues;
}

std::string SeriesSurvey::successor_of(std::size_t index) const {
  return index == 0 ? newest_ : place_of(run_.earlier[index - 1].name);
}

// Whether the catalogues can stand in for a comparison with `later`. They cannot show that it has
// rotted, which matters if it may be the last backup before a loss.
bool SeriesSurvey::is_vouched_for(std::size_t index, const std::string& later) const {
  return later == successor_of(index) && is_continued(index, later) &&
         (index == 0 ||
          (!facts_[index - 1].held && is_continued(index - 1, successor_of(index - 1))));
}

// Compares the backup at `index` with the copy or store at `later`, which has the history `now`.
Result<void> SeriesSurvey::compare(std::size_t index, const std::string& later,
                                   const Result<model::StoreHistory>& now, bool before_removal) {
  VARVE_TRY(now);
  const SeriesEntry& entry = run_.earlier[index];
  BackupFacts& facts = facts_[index];
  VARVE_ASSIGN(const auto then, recorded_history(place_of(entry.name)));
  const model::Changes since = model::changes_between(then, *now);
  facts.recreated = since.has_unrecorded_change;
  // Damage that has ended without an event was cut off in place, or by another program.
  const bool has_damage_ended = facts.verified && index > 0 && !facts_[index - 1].verified;
  facts.repaired = since.has_lossy_event || (has_damage_ended && !since.has_event);
  const bool replaced =
      facts.recreated || facts.repaired || facts.held || since.has_lossless_salvage;
  VARVE_ASSIGN(bool was_newer, has_newer_data(place_of(entry.name)));
  VARVE_ASSIGN(const bool is_newer, has_newer_data(later));
  if (was_newer && !is_newer) {  // the note may be of an earlier build, which understood less
    VARVE_ASSIGN(was_newer, find_newer_data(run_.format, run_.files, copy_in(entry.name),
                                            run_.open_options()));
  }
  const bool has_lost_newer_data = was_newer && !is_newer;
  surveyed_[index].has_lost_newer_data = has_lost_newer_data;
  if (!replaced && !has_lost_newer_data && is_vouched_for(index, later)) {
    facts.succession = model::Succession::undecided;  // a drop may have hidden some records
    return {};
  }
  auto found =
      compare_copies(run_.format, run_.files, copy_in(entry.name), store_path(run_.files, later),
                     run_.open_options(), {replaced, before_removal});
  // If it is a copy of the very damage that the repair has undone, it has nothing of its own.
  if (!facts.verified && since.has_lossless_salvage) {
    const bool is_incomparable =
        found ? *found == model::Succession::lost && hides_numbers(entry.name)
              : model::is_caused_by_damage(found.error());
    if (is_incomparable) {
      found = model::Succession::undecided;
    }
  }
  if (facts.verified && (was_newer || is_newer)) {
    found = compare_opaque_copies(run_.format, run_.files, copy_in(entry.name),
                                  store_path(run_.files, later), std::move(found));
  }
  VARVE_ASSIGN(facts.succession, std::move(found));
  // This build cannot determine whether a writer has removed that data on purpose.
  if (has_lost_newer_data) {
    facts.succession = std::max(*facts.succession, model::Succession::unexplained);
  }
  // An archive's newer rows are not among those that were compared, so a repair may have lost
  // one.
  if (was_newer && facts.repaired && run_.format.descriptor().repair.lists_gaps) {
    facts.succession = std::max(*facts.succession, model::Succession::undecided);
  }
  // No writer can have made the later file from this one if it existed at that time.
  if (facts.succession == model::Succession::rewritten &&
      entry.seen.coexisted_with({now->birth, UINT64_MAX})) {
    facts.succession = model::Succession::undecided;
  }
  return {};
}

// As compare(), but fails if rot in either backup may be all that looks like a loss. After a
// repair or a replacement of the store, the earlier one is held even so.
Result<void> SeriesSurvey::compare_intact(std::size_t index, const std::string& later,
                                          const Result<model::StoreHistory>& now,
                                          bool before_removal) {
  VARVE_TRY(compare(index, later, now, before_removal));
  BackupFacts& facts = facts_[index];
  if (!shows_loss(facts)) {
    return {};
  }
  const auto succession = std::exchange(facts.succession, std::nullopt);
  if (later != newest_) {
    VARVE_TRY(require_intact(later));
  }
  if (!facts.repaired && !facts.recreated) {
    VARVE_TRY(require_intact(place_of(run_.earlier[index].name)));
  }
  facts.succession = succession;
  return {};
}

Result<void> SeriesSurvey::require_intact(const std::string& place) {
  if (!rotted_.contains(place)) {
    VARVE_ASSIGN(const bool has_changed, has_rotted(run_.format, run_.files, place));
    rotted_.emplace(place, has_changed);
  }
  if (rotted_[place]) {
    return fail(
        ErrorCode::damaged, "backup-damaged",
        "it has been damaged since it was made, so it may only seem to have more than the store");
  }
  return {};
}

// Whether a repair has put this backup in the store's place, or has taken all of it, since the
// last run. A hold from before that has served its purpose, and a later one is for a new loss.
bool SeriesSurvey::was_just_restored(std::size_t index) const {
  const auto last = std::ranges::find(run_.earlier, true, &SeriesEntry::verified);
  if (last == run_.earlier.end() || !run_.history) {
    return false;
  }
  const auto own = recorded_history(place_of(run_.earlier[index].name));
  const auto known = recorded_history(place_of(last->name));
  return own && known &&
         std::ranges::any_of(run_.history->events, [&](const model::StoreEvent& event) {
           return event.base == own->backup &&
                  !std::ranges::contains(known->events, event.id, &model::StoreEvent::id);
         });
}

Result<std::string> SeriesSurvey::checked_text(const std::string& name) const {
  VARVE_ASSIGN(const std::uint64_t fingerprint, fingerprint_at(place_of(name)));
  return base::format("{}{:016x}\n", k_checked_text, fingerprint);
}

bool SeriesSurvey::was_checked(const std::string& name) const {
  const auto note =
      run_.files.open_file(io::join(place_of(name), k_checked_name), io::OpenMode::read);
  if (!note) {
    return false;
  }
  const auto text = checked_text(name);
  return text && io::read_up_to(**note, text->size()) == *text;
}

// `verified` are the earlier backups that are newer than this one, and may answer for it.
Result<void> SeriesSurvey::examine(std::size_t index, std::span<const std::string> verified,
                                   bool is_due, bool precedes_loss) {
  const std::string& name = run_.earlier[index].name;
  BackupFacts& facts = facts_[index];
  // The user may delete the backup that is kept for a loss, which would pass that role on to each
  // one before it in turn.
  const bool before_removal = is_due || (precedes_loss && run_.series.thins_by_age());
  const bool has_successor = !facts.held && !verified.empty();
  if (has_successor && !before_removal) {
    return {};
  }
  const bool is_checked = has_successor && was_checked(name);
  if (is_checked && (facts.is_last_of_period || facts.is_last_understood || !is_due)) {
    facts.use = BackupFacts::Use::unused;  // until it is to be removed
  } else if (before_removal) {
    VARVE_ASSIGN(facts.use, use_of(name, is_checked || is_continued(index, successor_of(index))));
  }
  if (is_checked) {
    facts.succession = model::Succession::undecided;
    return {};
  }
  surveyed_[index].is_compared = before_removal;
  if (facts.held) {
    facts.held = !was_just_restored(index);
    auto compared = compare(index, newest_, run_.history, before_removal);
    facts.held = facts.held || !compared;
    return compared;
  }
  // A backup that has rotted since its verification cannot answer for the one before it.
  for (const std::string& next : verified | std::views::reverse) {
    if (compare_intact(index, next, recorded_history(next), before_removal)) {
      return {};
    }
  }
  return compare_intact(index, newest_, run_.history, before_removal);
}

// Only the store itself shows whether a consumer was removed on purpose, or its files were deleted.
void SeriesSurvey::find_lost_consumer(std::size_t index) {
  const std::string& name = run_.earlier[index].name;
  // After a replacement of the store, its records decide, and a repair registers no consumer.
  const auto then = recorded_history(place_of(name));
  const model::Changes since =
      then && run_.history ? model::changes_between(*then, *run_.history) : model::Changes();
  if (since.may_have_lost_records()) {
    return;
  }
  const auto changes = model::intent_changes(run_.format, run_.files, copy_in(name), run_.path);
  BackupFacts& facts = facts_[index];
  // One that has registered again may have missed records which the log has dropped meanwhile.
  // The files that a repair has copied only look like that.
  if (facts.held && !since.has_event && facts.succession == model::Succession::contained &&
      std::ranges::any_of(changes, &model::IntentChange::is_registered_again)) {
    facts.succession = model::Succession::undecided;
  }
  const auto lost = std::ranges::find(changes, true, &model::IntentChange::is_lost);
  if (lost == changes.end()) {
    return;
  }
  facts.intact_part = "place of the consumer " + lost->name;
  facts.part_is_missing = true;
  facts.part_is_of_consumer = true;
}

std::vector<BackupFate> SeriesSurvey::survey(std::optional<std::uint64_t> keep_last,
                                             SparedParts& parts) {
  mark_last_understood();
  const std::size_t due = first_due(facts_, keep_last);
  // Of the earlier ones that are newer than the one at hand.
  std::vector<std::string> verified;
  std::set<std::string> abandoned;
  bool precedes_loss = false;
  for (std::size_t i = 0; i < facts_.size(); ++i) {
    const std::string place = place_of(run_.earlier[i].name);
    if (is_abandoned(place)) {
      abandoned.insert(place);
    } else {
      // A backup of an abandoned history cannot show what the store has lost since.
      std::erase_if(verified, [&](const std::string& next) { return abandoned.contains(next); });
    }
    if (const auto examined = examine(i, verified, i >= due, precedes_loss); !examined) {
      surveyed_[i].error = examined.error();
    }
    if (facts_[i].verified) {
      verified.push_back(place);
      precedes_loss = precedes_loss || shows_loss(facts_[i]);
    }
  }
  for (std::size_t i = 0; i < facts_.size(); ++i) {
    if (const auto found = parts.add_older(copy_in(run_.earlier[i].name), facts_[i]); !found) {
      facts_[i].use = BackupFacts::Use::unknown;
      surveyed_[i].error = found.error();
    }
  }
  // A backup before the last may have consumers that were removed, unless it is held.
  const auto last = std::ranges::find(facts_, true, &BackupFacts::verified);
  for (std::size_t i = 0; i < facts_.size(); ++i) {
    if (facts_[i].verified && (facts_[i].held || &facts_[i] == &*last)) {
      find_lost_consumer(i);
    }
  }
  return plan_pruning(facts_, keep_last);
}

bool SeriesSurvey::is_loss_accepted(const std::string& name) const {
  const auto then = recorded_history(place_of(name));
  if (then && run_.history &&
      model::changes_between(*then, *run_.history).cause == model::Changes::Cause::accepted) {
    return true;
  }
  if (has_newer_data(place_of(name)) != false) {
    return false;  // the comparison below cannot see those rows
  }
  return lacks_only_closed_gaps(run_.format, run_.files, copy_in(name),
                                store_path(run_.files, newest_), run_.open_options()) == true;
}

}  // namespace varve::store
