// SPDX-License-Identifier: MIT OR Apache-2.0
#include "arena/write/generation_change.hpp"

#include <algorithm>
#include <iterator>
#include <thread>
#include <utility>

#include "arena/log/position.hpp"
#include "arena/read/later_generations.hpp"
#include "arena/read/lease.hpp"
#include "arena/write/superseded.hpp"
#include "base/ensure.hpp"
#include "io/take_after.hpp"

namespace varve::arena {

namespace {

// So much of the log at most is carried over while appends wait, unless writers stay ahead.
constexpr std::uint64_t k_last_batch_bytes = std::uint64_t{256} << 10;
constexpr int k_max_rounds = 32;

}  // namespace

GenerationChange::~GenerationChange() {
  if (!name_.empty() && !published_ && !journal_.writer_guard.inherited()) {
    writer_.reset();
    // Nothing names it: if this fails the next compaction removes it.
    base::best_effort([this] {
      if (pointer_ && !(remove_log_directory(arena(), name_) && arena().sync())) {
        pointer_->keep();
      }
    });
  }
}

Result<CompactionReport> GenerationChange::run() {
  std::optional<base::Interruptible> never;
  model::SafeChange change;  // the destructor discards, since a source may throw
  change.check = [this] { return check(); };
  change.build = [this]() -> Result<void> {
    VARVE_TRY(make_generation());
    return fill();
  };
  change.verify = [this] { return verify(); };
  change.swap = [&]() -> Result<void> {
    VARVE_TRY(save_remains());
    VARVE_TRY(take_over());
    never.emplace(false);
    return {};
  };
  change.remove = [this](const model::Removal& removal) -> Result<void> {
    remove(removal);  // one entry that cannot be removed must not keep the others
    return {};
  };
  VARVE_ASSIGN(const model::ChangeOutcome outcome, model::apply_change(change, false));
  remove_late_segments(outcome.removed);
  journal_.map.abandoned.clear();
  // What is left of a first generation would pass for the log if CURRENT were lost. So its removal
  // gets the sync that a truncation otherwise spends on first_record.
  if (!is_urgent_ || (report_.old_generation == k_arena_directory && start_.ordinal == 0)) {
    warn_if_failed(arena().sync());
  }
  return std::move(report_);
}

Result<std::vector<model::Removal>> GenerationChange::check() {
  VARVE_TRY(check_hidden_frames());
  VARVE_TRY(freeze());
  VARVE_ASSIGN(Superseded old, superseded(journal_.map, report_.old_generation));
  report_.warning = std::move(old.warning);
  return std::move(old.removable);
}

// The old segments that are copied will be removed, with what stands behind their ends.
Result<void> GenerationChange::look_behind_ends(LogPlace first, std::size_t last) {
  base::MutexLock held(journal_.tail_mutex);
  const bool replaced = journal_.generation != journal_.map.live_name;
  if (replaced && journal_.segment_limit() != 0) {  // it may have linked another writer's segments
    VARVE_ASSIGN(remapped_,
                 map_store(journal_.files, journal_.path,
                           {journal_.generation, journal_.geometry, "", journal_.engine}));
  }
  held.unlock();
  if (!replaced || remapped_) {
    VARVE_ASSIGN(remains_, find_earlier_remains(old_map(), first.segment, last, first.offset));
  }
  return refuse_hidden_frames(old_map(), journal_.opening.frames_behind_end, remains_,
                              journal_.consent());
}

Result<void> GenerationChange::save_remains() {
  for (const EarlierRemains& remains : remains_) {
    VARVE_TRY(save_aside(old_map(), remains.position, remains.range, journal_.environment));
    report_.written.actions.push_back(saving(old_map(), remains.position, remains.range));
  }
  return {};
}

Result<void> GenerationChange::check_old_directory() {
  return refuse_foreign_files(*old_, report_.old_generation != k_arena_directory,
                              journal_.writer->end().segment);
}

// Step 1.
Result<void> GenerationChange::freeze() {
  const base::MutexLock held(journal_.tail_mutex);
  VARVE_TRY(journal_.write_waiting());
  report_.old_generation = journal_.generation;
  VARVE_ASSIGN(old_, journal_.open_generation());
  carried_ = journal_.writer->end();
  VARVE_TRY(check_old_directory());
  report_.bytes_before = journal_.writer->log_bytes();
  return frozen();
}

// Step 2.
Result<void> GenerationChange::make_generation() {
  VARVE_TRY(mark_later_generations(arena(), report_.old_generation));
  // Names ascend even if the clock has gone back: see read/later_generations.hpp.
  auto nanos = std::max(static_cast<std::uint64_t>(journal_.environment.now_ns()),
                        generation_time_ns(report_.old_generation) + 1);
  std::string name;
  do {
    name = new_name(journal_.environment.process_id(), nanos);
    nanos = generation_time_ns(name) + 1;
  } while (arena().identity_of(name) || arena().identity_of(staged_pointer_name(name)));
  VARVE_TRY(stage_pointer(name));
  VARVE_TRY(arena().make_directory(name, 0700));
  name_ = std::move(name);
  report_.new_generation = name_;
  // One sync serves both names: while the generation is empty, nobody takes it for a lost one.
  VARVE_TRY(arena().sync());
  VARVE_ASSIGN(new_, arena().open_directory(name_));
  VARVE_TRY(io::take_after(*new_, *old_));
  return write_manifest();
}

// The old manifest is copied, since it may have keys that are not known here.
Result<void> GenerationChange::write_manifest() {
  VARVE_ASSIGN(const auto old_text, read_small_file(*old_, k_manifest_name));
  // Version 1 has the geometry of version 2, and no engine accepts it in a manifest.
  const std::string text = old_text.value_or(
      manifest_text({std::max(geometry().version, 2U), geometry().segment_bytes}));
  const std::string sidecar = std::string(k_manifest_name) + std::string(k_sidecar_suffix);
  for (const io::Directory* directory : {old_.get(), &arena()}) {
    VARVE_ASSIGN(const auto old_sidecar, read_small_file(*directory, sidecar));
    if (old_sidecar) {
      // The old checksum still applies, and would expose a manifest that decayed since opening.
      VARVE_TRY(
          write_small_file(sidecar, directory == old_.get() ? *old_sidecar : sidecar_text(text)));
      break;
    }
  }
  return write_small_file(k_manifest_name, text);
}

// The new CURRENT takes after the old one, or without one after the old log.
Result<void> GenerationChange::stage_pointer(const std::string& name) {
  VARVE_ASSIGN(auto staged, io::StagedFile::create(arena(), staged_pointer_name(name)));
  VARVE_TRY(staged.file().write_at(base::as_bytes(name), 0));
  const std::string segment = segment_name(carried_.segment);
  const std::string_view like = io::replaced_or(arena(), k_pointer_name, segment);
  VARVE_TRY(io::take_after(staged.file(), like == k_pointer_name ? arena() : *old_, like,
                           io::MadeFor::reading));
  pointer_.emplace(std::move(staged));
  return {};
}

// Nothing reads the new generation yet, so the file needs no staging. take_over() syncs its name.
Result<void> GenerationChange::write_small_file(std::string_view name, std::string_view text) {
  VARVE_ASSIGN(const auto file, new_->open_file(name, io::OpenMode::create_exclusive));
  VARVE_TRY(file->write_at(base::as_bytes(text), 0));
  VARVE_TRY(io::take_after(*file, *old_, segment_name(carried_.segment), io::MadeFor::reading));
  return file->sync();
}

Result<void> GenerationChange::begin_writer(std::uint32_t segment) {
  VARVE_ASSIGN(auto directory, arena().open_directory(name_));
  VARVE_ASSIGN(writer_, LogWriter::begin_unpublished(std::move(directory), geometry(), segment,
                                                     journal_.segment_shape()));
  verified_ = writer_->end();
  return {};
}

Result<void> GenerationChange::add_frame(base::ByteSpan frame, bool seq_jumps) {
  // Between two segments, a jump would be taken for lost records.
  VARVE_ASSIGN(const LogPlace place,
               seq_jumps ? writer_->add_in_same_segment(frame) : writer_->add(frame));
  const RecordMark mark{records_++, place};
  index_.note_frame(mark, decode_header(frame.data()).crc32, writer_->last_seq());
  if (journal_.own_reader) {
    index_.note(mark, OwnReader::k_mark_distance_bytes);
  }
  return {};
}

// Step 4: frames of the live log up to `to`, under new seqs unless they adjoin linked segments.
Result<std::uint64_t> GenerationChange::carry_to(LogPlace to) {
  std::uint64_t frames = 0;
  base::Bytes bytes;
  const auto take = [&](const StoredFrame& frame) -> Result<void> {
    bytes.clear();
    const std::uint32_t consecutive = writer_->next_seq();
    VARVE_TRY(carry(frame, bytes));
    VARVE_TRY(add_frame(bytes, writer_->next_seq() != consecutive));
    ++frames;
    return {};
  };
  VARVE_TRY(each_frame(*old_, geometry(), carried_, to, take));
  carried_ = to;
  report_.frames_carried += frames;
  return frames;
}

// Step 5 for what was written since.
Result<void> GenerationChange::read_back(
    const std::function<Result<void>(const StoredFrame&)>& confirm) {
  VARVE_TRY(writer_->sync());
  VARVE_TRY(each_frame(*new_, geometry(), verified_, writer_->end(), confirm));
  verified_ = writer_->end();
  return {};
}

Result<void> GenerationChange::verify_new() {
  return read_back([](const StoredFrame&) { return Result<void>(); });
}

// Carries over in rounds while appends go on, until little is left.
Result<void> GenerationChange::catch_up() {
  for (int round = 0; round < k_max_rounds; ++round) {
    LogPlace to;
    {
      const base::MutexLock held(journal_.tail_mutex);
      VARVE_TRY(journal_.write_waiting());
      to = end_to_carry();
    }
    if (global(to) - global(carried_) <= k_last_batch_bytes) {
      break;
    }
    VARVE_TRY(carry_to(to));
    VARVE_TRY(verify_new());
  }
  return {};
}

Result<void> GenerationChange::finish() {
  VARVE_ASSIGN(report_.frames_held_back, carry_to(end_to_carry()));
  return verify_new();
}

// Steps 4 to 7 for the last batch, with appends waiting.
Result<void> GenerationChange::take_over() {
  const base::MutexLock held(journal_.tail_mutex);
  VARVE_TRY(journal_.write_waiting());
  VARVE_TRY(journal_.writer_guard.run([&log = *journal_.writer] { return log.await_sync(); }));
  VARVE_TRY(finish());
  if (notes_committed_end_) {
    VARVE_TRY(writer_->begin_committed_end(is_urgent_ ? Durability::written : Durability::synced));
  }
  VARVE_TRY(check_old_directory());
  VARVE_TRY(new_->sync());
  journal_.save_counts(index_.take_unsaved(generation_id(name_)));
  return journal_.writer_guard.run([this] {
    journal_.tail_mutex.assume_held();
    return switch_generation();
  });
}

Result<void> GenerationChange::switch_generation() {
  VARVE_ENSURE(name_ != journal_.generation && global(verified_) == global(writer_->end()));
  VARVE_TRY(journal_.invalidate_caches());
  std::ranges::move(std::exchange(journal_.removed_caches, {}),
                    std::back_inserter(report_.written.actions));
  published_ = true;  // until the pointer is known not to name the new generation
  const auto published = pointer_->publish(k_pointer_name, io::Replace::yes);
  std::this_thread::sleep_for(k_lease);
  if (!published) {
    // If the rename happened it may or may not last: nobody can say which generation is live.
    const auto pointer = read_small_file(arena(), k_pointer_name);
    published_ = !pointer || (*pointer && **pointer == name_);
    if (published_) {
      journal_.stop();
    }
    return published;
  }
  report_.bytes_after = writer_->log_bytes();
  writer_->set_zero_ahead(journal_.zero_ahead_bytes());
  old_last_segment_ = journal_.writer->end().segment;
  journal_.writer = std::move(writer_);
  journal_.set_generation(name_, std::move(new_), std::move(index_));
  journal_.records = records_;
  journal_.start = start_;
  journal_.is_start_synced = true;
  journal_.space_bytes = 0;
  journal_.publish();
  report_.written.actions.push_back({in_store(name_), "write generation", 0, report_.bytes_after});
  report_.written.actions.push_back(
      {in_store(std::string(k_pointer_name)), "replace", 0, name_.size()});
  return {};
}

void GenerationChange::warn_if_failed(const Result<void>& outcome) {
  if (!outcome && report_.warning.empty()) {
    report_.warning = outcome.error().text();
  }
}

// Step 8, and leftovers of interrupted runs. A failure is a warning.
void GenerationChange::remove(const model::Removal& removal) {
  const Result<void> outcome = remove_superseded(journal_.map, removal);
  if (outcome) {
    report_.written.actions.push_back({removal.file, "remove", 0, removal.bytes});
  }
  warn_if_failed(outcome);
}

// A log without a directory of its own may have gained segments since the list was made.
void GenerationChange::remove_late_segments(const std::vector<model::Removal>& listed) {
  if (report_.old_generation != k_arena_directory) {
    return;
  }
  for (std::uint32_t number = 0; number <= old_last_segment_; ++number) {
    const std::string name = segment_name(number);
    if (std::ranges::count(listed, in_store(name), &model::Removal::file) == 0) {
      remove({in_store(name), arena().identity_of(name).value_or(io::FileIdentity()).size_bytes});
    }
  }
}

}  // namespace varve::arena
