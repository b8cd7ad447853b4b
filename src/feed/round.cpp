// SPDX-License-Identifier: MIT OR Apache-2.0
#include "feed/round.hpp"

#include <algorithm>
#include <cerrno>
#include <functional>
#include <iterator>
#include <new>
#include <tuple>
#include <utility>

#include "base/interrupt.hpp"
#include "feed/damaged_bytes.hpp"
#include "feed/tables.hpp"
#include "jss/format.hpp"
#include "jss/read/gap_notes.hpp"
#include "jss/write/cut_tail.hpp"
#include "jss/write/record_note.hpp"
#include "record/archive/retention.hpp"

namespace varve::feed {

namespace {

constexpr std::int64_t k_expiry_interval_us = serve::in_us(std::chrono::minutes(10));

// Retention removes saved tails with their segment, and so misses those of a lost one.
void remove_orphaned_tails(io::Directory& directory) {
  const auto segments = jss::list_segments(directory);
  const auto entries = directory.list();
  if (!segments || segments->empty() || !entries) {
    return;
  }
  for (const io::DirectoryEntry& entry : *entries) {
    const std::string segment = entry.name.substr(0, segments->front().name.size());
    if (segment.starts_with("seg_") && segment < segments->front().name &&
        entry.name == jss::saved_tails(segment)) {
      std::ignore = serve::remove_saved_tails(directory, segment);
    }
  }
}

}  // namespace

Round::Round(const Parts& parts)
    : world_(parts.world),
      home_(parts.home),
      options_(parts.options),
      observer_(parts.observer),
      counters_(parts.counters),
      record_(options_.record),
      database_(options_.database),
      check_(world_, home_),
      gaps_(world_, home_, options_, check_, counters_),
      labels_(world_, home_, options_, counters_),
      recorder_heartbeat_(counters_.record.heartbeat),
      maintenance_failures_(counters_.record.maintenance_failures) {
  const Settings settings = home_.note().settings;
  if (!settings.lists_accounts) {
    record_.filters.clear();
    record_.did_file.clear();
  }
  std::ranges::copy(filter_terms(settings.collections), std::back_inserter(record_.filters));
  record_.from = home_.from;
  record_.keep = settings.keep;
  record_.compact_every =
      settings.compact_every.count() != 0 ? std::optional(settings.compact_every) : std::nullopt;
  record_.index = settings.index;
  record_.allow_gap = true;
  // Only the lost note knew how the archive's seqs relate to the server's.
  record_.switch_source = record_.switch_source || home_.has_lost_source;
  record_.began_live = home_.has_lost_source && settings.from.empty() && record_.from.empty() &&
                       settings.keep_reason != KeepReason::unknown &&
                       home_.note().inherited_seq == 0;
  // The recorder's own --history concerns only what its filter gains.
  if (record_.history && home_.lacks_history) {
    record_.refetch = {jss::k_all_accounts};
  }
  record_.has_listed_before = home_.has_listed_before;
  record_.orders = &gaps_;
  record_.tick = [this] { watch_recorder(); };
  record_.synced_early = [this] { new_rows_.ring(); };
  record_.filter_loaded = std::bind_front(&LabelKeeper::see_filter, &labels_);
  database_.labels = &labels_;
  database_.new_rows = &new_rows_;
  database_.keeper = &gaps_;
  database_.first_start_us = home_.first_start_us;
  database_.report_tables = std::bind_front(&Round::report_tables, this);
  if (options_.wants_authors && record_.accounts) {
    record_.accounts->share = std::make_shared<serve::HostShare>();
    database_.authors = &authors_.emplace(world_, *record_.accounts, options_.remote,
                                          record_.notify, counters_.failed_authors);
  }
  counters_.record.last_time_us = 0;  // it may be that of a lost archive
}

bool Round::is_over() const {
  return has_fault_ || (options_.remote.interrupted && options_.remote.interrupted());
}

void Round::note_fault(Part part, const Result<void>& outcome) {
  const base::MutexLock lock(mutex_);
  // Later faults are usually caused by the first.
  if (!outcome && !fault_) {
    fault_ = {part, outcome.error(), is_open_};
    has_fault_ = true;
  }
}

// The recorder first polls for a signal once it has recovered the archive.
void Round::watch_recorder() {
  const std::uint64_t heartbeat = counters_.record.heartbeat;
  if (heartbeat == recorder_heartbeat_) {
    return;
  }
  gaps_.watch_recorder();
  if (!is_open_.exchange(true) || exporter_has_polled_.exchange(false)) {
    recorder_heartbeat_ = heartbeat;
    ++counters_.heartbeat;
  }
}

void Round::keep_database(database::DatabaseOptions database, const std::function<bool()>& stop) {
  try {
    const base::InterruptScope scope([&] {
      exporter_has_polled_ = true;
      return stop();
    });
    // A second reconcile, after a repair, would bring back the rows that were deleted since.
    database.reconcile = database.reconcile && counters_.database.transactions == 0;
    note_fault(Part::exporter, database::keep_database(jss::format(), world_.files, database,
                                                       observer_, counters_.database));
  } catch (const base::Interrupted&) {
    return;  // the database is at its last commit
  } catch (const std::bad_alloc&) {
    note_fault(Part::exporter, fail_errno(ENOMEM, "export", home_.path()));
  }
}

// The database has the last word on the tables' names, so the archive learns them only now.
void Round::report_tables(std::span<const database::KeptTable> tables, bool have_changed) {
  // The exporter's start may be interrupted and repeated.
  if (have_changed && !has_announced_tables_.exchange(true)) {
    announce_tables(options_, tables);
  }
  for (const std::string& warning : name_warnings(options_, tables)) {
    if (counters_.database.said.insert(warning).second) {
      record_.notify("warning: " + warning);
    }
  }
  const auto stored = [&]() -> Result<void> {
    VARVE_ASSIGN(const std::string text, lexicon_note(options_, tables));
    if (text.empty()) {
      return {};
    }
    return home_.store_lexicons(text);
  }();
  if (!stored) {
    record_.notify(
        "warning: the archive cannot store its lexicons, so `varve sql` may need "
        "--lexicon: " +
        stored.error().text());
  }
}

// With a limit of size, the bytes go once retention has passed the time of their repair.
void Round::expire_damaged_bytes_if_due() {
  if (world_.steady_us() < expiry_due_us_) {
    return;
  }
  expiry_due_us_ = world_.steady_us() + k_expiry_interval_us;
  io::Directory& directory = home_.directory();
  if (record_.keep.empty() || !directory.identity_of(jss::k_retention_note_name)) {
    return;
  }
  remove_orphaned_tails(directory);
  if (!directory.identity_of(k_damaged_folder)) {
    return;
  }
  // The rows' times decide, because a wrong local clock must not remove them early.
  if (const auto first_us = home_.first_row_us()) {
    expire_damaged_bytes(directory, *first_us);
  }
}

void Round::do_upkeep() {
  // A compaction or retention that meets damage only warns.
  const std::uint64_t failures = counters_.record.maintenance_failures;
  if (std::exchange(maintenance_failures_, failures) != failures) {
    check_.suspect_damage();
  }
  gaps_.watch_source(options_.urls.front());
  gaps_.read_gaps_if_changed();
  note_fault(Part::check, check_.run_if_due());
  expire_damaged_bytes_if_due();
}

Result<std::shared_ptr<void>> Round::look_up_authors() {
  if (!authors_) {
    return nullptr;
  }
  return world_.repeat(
      [this, &lookup = *authors_] { note_fault(Part::exporter, lookup.advance()); });
}

Result<void> Round::run_recorder() {
  try {
    serve::RemoteOptions remote = options_.remote;
    remote.interrupted = [this] { return is_over(); };
    return serve::record(world_, options_.urls, home_.path(), std::move(remote), record_,
                         counters_.record);
  } catch (const std::bad_alloc&) {
    return fail_errno(ENOMEM, "record", home_.path());  // the caller must still end the exporter
  }
}

Result<void> Round::record_with_tasks() {
  is_ending_ = false;
  const std::function<bool()> ends = [this] { return is_ending_ || is_over(); };
  VARVE_ASSIGN(const auto exporter, world_.repeat([this, &ends] {
    if (is_open_ && !ends()) {
      keep_database(database_, ends);
    }
  }));
  const auto upkeep = world_.repeat([this, &ends] {
    if (is_open_ && !ends()) {
      do_upkeep();
    }
  });
  Result<void> recorded = upkeep ? run_recorder() : std::unexpected(upkeep.error());
  is_ending_ = true;  // or the exporter's task could not be joined
  return recorded;
}

std::optional<PartFault> Round::run() {
  database::DatabaseOptions last_pass = database_;
  last_pass.source.idle_exit = std::chrono::seconds(0);
  gaps_.read_gaps_if_changed();
  const auto author_task = look_up_authors();
  if (!author_task) {
    return PartFault{Part::preparation, author_task.error()};
  }
  for (bool has_work = true; has_work;) {
    note_fault(Part::recorder, record_with_tasks());
    record_.refetch.clear();
    if (is_over()) {
      break;
    }
    // The recorder has ended by itself. The database may only now find that it has missed a time.
    gaps_.recorder_has_ended();
    labels_.finish();
    try {
      const base::InterruptScope scope([this] { return is_over(); });
      do_upkeep();
    } catch (const base::Interrupted&) {
      break;
    }
    if (!is_over()) {
      keep_database(last_pass, [this] { return is_over(); });
    }
    has_work = !is_over() && (gaps_.has_order() || gaps_.has_doubted_accounts());
  }
  const base::MutexLock lock(mutex_);
  return fault_;
}

}  // namespace varve::feed
