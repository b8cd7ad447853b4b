// SPDX-License-Identifier: MIT OR Apache-2.0
// What a recorder does to its sealed segments: retention, compaction and indexing.

#include <algorithm>
#include <cerrno>
#include <cstdlib>
#include <utility>

#include "base/format.hpp"
#include "base/interrupt.hpp"
#include "jss/commands/set_aside.hpp"
#include "jss/format.hpp"
#include "jss/index/index_upkeep.hpp"
#include "jss/read/gap_notes.hpp"
#include "jss/write/recovery.hpp"
#include "model/cursor.hpp"
#include "record/archive/recorded_archive.hpp"
#include "record/history/repair_orders.hpp"
#include "record/stream/resyncs.hpp"
#include "varve/jss_compact.hpp"

namespace varve::serve {

namespace {

constexpr std::int64_t k_retention_interval_us = 10'000'000;
// A step of the search for takedowns delays appends, so it reads about this much and then pauses.
constexpr std::uint64_t k_max_takedown_step_bytes = std::uint64_t{16} << 20;
constexpr std::int64_t k_takedown_step_pause_us = 200'000;
// Finds the segments that other processes have sealed or rewritten, and retries after a failure.
constexpr std::int64_t k_index_interval_us = in_us(std::chrono::minutes(10));
// About 200 MiB, or a day of the whole network. A pass with more tombstones takes several rounds.
constexpr std::uint64_t k_max_recorder_tombstones = 2'097'152;
// Longer than any known resync.
constexpr std::int64_t k_max_postponement_us = in_us(std::chrono::hours(1));

// Recovery would save a copy first, which needs space. The events are fetched again.
// Returns the number of bytes that were cut.
Result<std::uint64_t> cut_torn_tail(io::Directory& directory) {
  VARVE_ASSIGN(const auto segments, jss::list_segments(directory));
  if (segments.empty()) {
    return 0;
  }
  const std::string& name = segments.back().name;
  VARVE_ASSIGN(const auto file, directory.open_file(name, io::OpenMode::read_write));
  VARVE_TRY(file->lock(io::LockKind::exclusive));
  VARVE_ASSIGN(const auto segment, jss::SegmentFile::open(directory, name));
  VARVE_ASSIGN(const auto decision, jss::decide_recovery(*segment, {.threads = 1}));
  if (decision.step != jss::RecoveryStep::truncate) {
    return 0;
  }
  VARVE_TRY(file->truncate(decision.frames_end));
  VARVE_TRY(file->sync());
  return decision.size_bytes - decision.frames_end;
}

// A repair lists a missing segment, whose number then stays unused.
Result<bool> has_unlisted_hole(io::FileSystem& files, const std::string& archive) {
  VARVE_ASSIGN(const auto view, jss::format().open(files, archive, {}));
  VARVE_ASSIGN(const model::LogExtent extent, model::read_extent(*view));
  return !std::ranges::all_of(extent.holes, &model::Gap::recorded);
}

// Whether a segment is missing before the last one, or before the empty ones that precede it.
// An unreadable one counts as empty, so that doubt keeps the gap.
bool ends_after_hole(const io::Directory& directory,
                     std::span<const jss::NumberedSegment> segments) {
  for (std::size_t count = segments.size(); count > 1; --count) {
    const jss::NumberedSegment& previous = segments[count - 2];
    if (previous.number + 1 != segments[count - 1].number) {
      return true;
    }
    const auto file = jss::SegmentFile::open(directory, previous.name);
    if (file && jss::read_head(**file).value_or(jss::SegmentHead()).header.max_seq != 0) {
      return false;
    }
  }
  return false;
}

}  // namespace

void RecordedArchive::announce_retention() {
  if (options_.keep.empty()) {
    return;
  }
  // If the archive cannot be listed, opening its writer reports why.
  if (auto listed = list()) {
    snapshot_ = *std::move(listed);  // so that the first pass need not read the segments again
    options_.notify(describe_retention(*place_->directory, *snapshot_, options_.keep,
                                       world_.environment.now_us()));
  }
}

// A salvage lists the lost end of a recording as a gap without an end. The recorder resumes before
// it, so it either fetches those events again or has recorded a gap of its own. Where a segment
// is missing, the numbers that it then skips must stay listed, or they would be damage again.
Result<void> RecordedArchive::forget_lost_end(std::uint64_t next_seq) {
  VARVE_ASSIGN(const auto segments, jss::list_segments(*place_->directory));
  if (segments.empty()) {
    return {};
  }
  const auto revise = [&](model::Gap& gap) {
    if (!gap.source.empty() || gap.last || gap.first <= counters_.last_seq.load()) {
      return true;
    }
    gap.last = next_seq - 1;
    return gap.first < next_seq && ends_after_hole(*place_->directory, segments);
  };
  return jss::revise_gaps(*place_->directory, revise, segments.back().name);
}

bool RecordedArchive::free_space() {
  const std::lock_guard lock(mutex_);
  if (options_.keep.empty()) {
    return false;
  }
  remove_all_saved_tails();
  writer_.reset();
  // If this fails, recovery tries again.
  const std::uint64_t cut_bytes = cut_torn_tail(*place_->directory).value_or(0);
  // The active segment counts with the size that it would have reached.
  Retention keep = options_.keep;
  if (keep.bytes) {
    *keep.bytes -= std::min(*keep.bytes, seal_bytes() + cut_bytes);
  }
  return remove_expired(keep, Urgency::full_disk) != 0;
}

// The torn tails that recovery saved hold records whose events are fetched again.
void RecordedArchive::remove_all_saved_tails() {
  const auto segments = jss::list_segments(*place_->directory);
  for (const jss::NumberedSegment& segment :
       segments.value_or(std::vector<jss::NumberedSegment>())) {
    (void)remove_saved_tails(*place_->directory, segment.name);
  }
}

// Retention or a compaction that fails is no reason to stop recording.
void RecordedArchive::report_problem(std::string& last, const char* work, const Error* error) {
  const std::string problem = error == nullptr ? std::string() : error->text();
  counters_.maintenance_failures += error == nullptr ? 0 : 1;
  if (std::exchange(last, problem) != problem && error != nullptr) {
    options_.notify(base::format("warning: {} failed: {}", work, problem));
  }
}

Result<bool> RecordedArchive::watch_takedowns(std::uint64_t last_seq, std::uint64_t max_bytes) {
  if (const Result<void> synced = writer_ ? sync() : Result<void>(); !synced) {
    failure_ = synced.error();  // unlike other failures of retention, it ends the run
    return std::unexpected(synced.error());
  }
  VARVE_ASSIGN(const auto view, jss::format().open(world_.files, path_, {}));
  return takedowns_.prepare(*view, *snapshot_, last_seq, max_bytes);
}

Result<bool> RecordedArchive::may_remove(std::uint64_t last_seq, Urgency urgency) {
  VARVE_ASSIGN(const bool is_known,
               watch_takedowns(
                   last_seq, urgency == Urgency::routine ? k_max_takedown_step_bytes : UINT64_MAX));
  if (!is_known) {
    awaits_takedowns_ = true;
    retention_due_us_ = world_.steady_us() + k_takedown_step_pause_us;
    return false;
  }
  has_endangered_takedowns_ = false;
  const bool endangers = !takedowns_.endangered().empty();
  // Lost rows may have ended a takedown, so it is repeated only once a feed has fetched them.
  if (endangers && options_.orders != nullptr && urgency != Urgency::full_disk) {
    VARVE_ASSIGN(const bool has_hole, has_unlisted_hole(world_.files, path_));
    if (has_hole || counters_.history_pending != 0 || options_.orders->has_order()) {
      counters_.maintenance_failures += has_hole ? 1 : 0;  // the feed then checks the archive
      return false;
    }
  }
  has_endangered_takedowns_ = endangers;
  return !endangers || urgency == Urgency::full_disk;
}

void RecordedArchive::finish_retention() {
  (void)guarded([this]() -> Result<void> {  // close() returns a failure
    if (writer_ && !options_.keep.empty() && (awaits_takedowns_ || may_maintain())) {
      remove_expired(options_.keep, Urgency::last_chance);
    }
    return {};
  });
}

Result<void> RecordedArchive::repeat_takedowns(
    const std::function<Result<void>(std::span<const jss::Event>)>& append) {
  if (!has_endangered_takedowns_.exchange(false)) {
    return {};
  }
  std::vector<TakedownWatch::Takedown> takedowns;
  const auto find = [&]() -> Result<void> {
    // An account may have returned since. After a failure, retention finds the takedowns again.
    if (watch_takedowns(takedowns_.last_seq(), UINT64_MAX)) {
      takedowns = takedowns_.endangered();
    }
    return {};
  };
  VARVE_TRY(guarded(find));
  std::vector<jss::Event> rows;
  rows.reserve(takedowns.size());
  for (const TakedownWatch::Takedown& takedown : takedowns) {
    rows.push_back(takedown.event());
  }
  VARVE_TRY(append(rows));
  return guarded([&]() -> Result<void> {
    // Remote readers and mirrors see only sealed segments.
    if (!rows.empty() && active_since_us_) {
      VARVE_TRY(seal());
    }
    remove_expired(options_.keep, Urgency::routine);
    return {};
  });
}

std::uint64_t RecordedArchive::remove_expired(const Retention& keep, Urgency urgency) {
  const std::int64_t steady_us = world_.steady_us();
  awaits_takedowns_ = false;
  retention_due_us_ = steady_us + std::min(k_retention_interval_us, seal_age_us_);
  const std::int64_t local_us = world_.environment.now_us();
  const std::int64_t now_us = clock_.now_us(local_us, steady_us);
  const bool is_off = options_.keep.age && counters_.state == RecordState::live &&
                      std::abs(local_us - now_us) > RetentionClock::k_tolerance_us;
  if (!std::exchange(clock_is_off_, is_off) && is_off) {
    options_.notify(base::format(
        "warning: this machine's clock is {} h {} the source and the archive; --keep ignores it",
        std::abs(local_us - now_us) / in_us(std::chrono::hours(1)),
        local_us > now_us ? "ahead of" : "behind"));
  }
  const auto removed = [&]() -> Result<std::uint64_t> {
    // Most passes find nothing to do. A removal rests on a new listing.
    if (snapshot_ && snapshot_->grow() != model::ViewGrowth::outdated &&
        !has_retention_work(*place_->directory, *snapshot_, keep, now_us)) {
      return 0;
    }
    VARVE_ASSIGN(snapshot_, jss::Archive::list(world_.files, place_, snapshot_.get()));
    return apply_retention(*place_->directory, *snapshot_, keep, now_us,
                           [&](std::uint64_t last_seq) { return may_remove(last_seq, urgency); });
  }();
  if (removed.value_or(0) != 0) {
    takedowns_.forget_removed();
  }
  counters_.segments_removed += removed.value_or(0);
  Result<std::uint64_t> outcome = removed;
  // This reads the whole file, so it runs only as often as a segment is sealed.
  if (removed && keep.age && steady_us >= set_aside_due_us_) {
    set_aside_due_us_ = steady_us + seal_age_us_;
    outcome = jss::expire_set_aside(*place_->directory, now_us - keep.age->count());
  }
  if (outcome || outcome.error().code != ErrorCode::locked) {
    report_problem(retention_problem_, "retention", outcome ? nullptr : &outcome.error());
  } else {
    set_aside_due_us_ = 0;  // a compaction has the file, and the next pass tries again
  }
  return removed.value_or(0);
}

// If a failover cuts off a resync, the rows that its sync has ended are needed again.
bool RecordedArchive::postpones_compaction(std::int64_t steady_us) {
  postponed_since_us_ = postponed_since_us_.value_or(steady_us);
  const auto resyncs = find_last_resyncs(*this, options_);
  if (resyncs && std::ranges::any_of(*resyncs, &Resync::is_open) &&
      steady_us - *postponed_since_us_ < k_max_postponement_us) {
    compaction_due_us_ =
        steady_us + std::min(k_retention_interval_us, in_us(*options_.compact_every));
    return true;
  }
  postponed_since_us_.reset();
  return false;
}

void RecordedArchive::compact_if_due(const std::atomic<bool>& stop) {
  const std::int64_t steady_us = world_.steady_us();
  if (!options_.compact_every || steady_us < compaction_due_us_ || !may_maintain() || failed_ ||
      postpones_compaction(steady_us)) {
    return;
  }
  Result<void> done;
  try {
    const base::InterruptScope scope([&stop] { return stop.load(); });
    done = compact();
  } catch (const base::Interrupted&) {
    return;  // the next run repeats the pass
  }
  // After a failure the deletions of this period get further chances.
  constexpr int k_retries_per_period = 8;
  compaction_due_us_ =
      steady_us + options_.compact_every->count() / (done ? 1 : k_retries_per_period);
  counters_.compactions += done ? 1 : 0;
  report_problem(compaction_problem_, "compaction", done ? nullptr : &done.error());
}

void RecordedArchive::index_if_due() {
  const std::int64_t steady_us = world_.steady_us();
  const std::uint64_t sealed = counters_.segments_sealed;
  if (!options_.index || (steady_us < index_due_us_ && sealed == sealed_when_indexed_) ||
      !may_maintain() || failed_) {
    return;
  }
  const auto done = jss::update_index(world_.files, path_, {.verify = false, .threads = 1});
  if (!done && done.error().code == ErrorCode::locked) {
    return;  // retention disturbed the listing, and the next call repeats it
  }
  index_due_us_ = steady_us + k_index_interval_us;
  sealed_when_indexed_ = sealed;
  report_problem(index_problem_, "indexing", done ? nullptr : &done.error());
}

Result<void> RecordedArchive::compact() {
  VARVE_TRY(guarded([this]() -> Result<void> {
    if (!writer_) {
      return {};
    }
    remove_all_saved_tails();
    return active_since_us_ ? seal() : Result<void>();
  }));
  const auto pass = [this]() -> Result<void> {
    VARVE_TRY(jss::compact(world_.files, path_,
                           {.threads = 1, .max_tombstones = k_max_recorder_tombstones}));
    VARVE_TRY(jss::compact_set_aside(world_.files, path_, false));
    return {};
  };
  // Retention does not wait for a pass, which can take hours. A pass that it disturbs is repeated.
  for (;;) {
    const std::uint64_t removed = counters_.segments_removed;
    Result<void> done = pass();
    const std::lock_guard lock(mutex_);  // waits for a removal that is under way
    if (done || removed == counters_.segments_removed ||
        (done.error().code != ErrorCode::locked && done.error().system_errno != ENOENT)) {
      return done;
    }
  }
}

}  // namespace varve::serve
