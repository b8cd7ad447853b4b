// SPDX-License-Identifier: MIT OR Apache-2.0
// Opening a journal for writing (section 7): what refuses it, and what it writes back.
#include <utility>

#include "arena/codec/entries.hpp"
#include "arena/log/consumer_place.hpp"
#include "arena/log/disk_space.hpp"
#include "arena/log/losses.hpp"
#include "arena/log/position.hpp"
#include "arena/log/writer_hints.hpp"
#include "arena/read/engine_files.hpp"
#include "arena/read/side_files.hpp"
#include "arena/write/earlier_remains.hpp"
#include "arena/write/journal.hpp"
#include "arena/write/unfinished_batch.hpp"
#include "engine/files/caches.hpp"
#include "io/disk_reserve.hpp"

namespace varve::arena {

std::optional<Error> refusal_to_write(const StoreMap& map) {
  if (map.unlockable) {
    return map.unlockable;
  }
  if (map.refusal) {
    Error error = *map.refusal;
    error.path = map.path + (error.path.empty() ? "" : "/" + error.path);
    return error;
  }
  if (map.lacks_manifest()) {
    return fail(ErrorCode::damaged, "bad-manifest",
                "format.json is missing or corrupt, and the segments belong to a version that has "
                "one; "
                "restore it before writing",
                map.path)
        .error();
  }
  return std::nullopt;
}

Result<void> may_begin(const StoreMap& map) {
  if (!map.fresh() || !map.manifest) {
    return fail(ErrorCode::not_a_store, "segments-missing",
                "there is no segment, and no manifest that would indicate a new arena", map.path);
  }
  return {};
}

void warn_of_durable_loss(const StoreMap& map, LogPlace end, WriteReport& report) {
  if (map.lost_durable_end(end)) {
    report.detail.set("warning", map.arena->path() +
                                     ": the log ended too early, so durable records were lost and "
                                     "their numbers will be used again; a backup may have them");
  }
}

std::optional<WriteReport::Action> committed_end_update(const StoreMap& map, LogPlace end) {
  if (!map.has_committed_end || map.committed_end == end) {
    return std::nullopt;
  }
  return WriteReport::Action{map.live_prefix + std::string(k_committed_end_name), "update", 0,
                             committed_end_bytes(end).size()};
}

std::string warning_of(const OpeningReport& opening) {
  const Json* const warning = opening.written.detail.find("warning");
  return warning != nullptr ? *warning->as_text() : "";
}

JournalOptions with_stored_choice(JournalOptions options, const StoreMap& map) {
  if (options.standalone || map.standalone) {
    options.standalone = options.keep_valid_prefix = true;
    options.lazy_drop = options.without_holes = true;
    options.segment_bytes = options.segment_bytes == 0 ? std::nullopt : options.segment_bytes;
  }
  return options;
}

Result<WriteBackPlan> plan_opening(const StoreMap& map, const JournalOptions& options,
                                   WalkOptions walk) {
  walk.threads = options.threads;
  const BrokenTail broken = options.keep_valid_prefix ? BrokenTail::cut : BrokenTail::refuse;
  VARVE_ASSIGN(WriteBackPlan plan, plan_write_back(map, walk, broken));
  if (options.without_holes) {
    plan.extensions.clear();
    if (map.segments.back().file_bytes == 0) {  // its creation was interrupted
      plan.extensions.push_back({map.segments.size() - 1, 0, k_header_bytes});
    }
  }
  return plan;
}

Result<std::vector<WriteReport::Action>> fence_consumers(const StoreMap& map,
                                                         const WriteBackPlan& plan, bool dry_run) {
  if (!map.store_is_arena || map.segments.empty()) {
    return {};
  }
  const LogPlace end{map.segments.back().number, plan.tail.end};
  const bool has_lost = plan.torn || plan.behind || map.lost_durable_end(end);
  return fence_before_recovery(map, end, plan.tail.frames, has_lost, dry_run);
}

bool outdates_caches(const StoreMap& map, const WriteBackPlan& plan, Consent consent) {
  if (plan.needs_consent) {
    return consent == Consent::yes;
  }
  return plan.torn || plan.cuts_frames ||
         indexed_log_end(map).value_or(0) >
             map.geometry.global_offset(map.segments.back().number, plan.tail.end);
}

Result<std::vector<WriteReport::Action>> remove_caches(const StoreMap& map, bool dry_run) {
  if (map.store_is_arena) {
    return {};
  }
  VARVE_ASSIGN(auto actions, model::invalidate_caches(*map.store, k_entries, dry_run));
  const auto remove_image = [&](io::Directory& directory,
                                const std::string& prefix) -> Result<void> {
    VARVE_ASSIGN(auto removed, model::invalidate_caches(directory, {&k_image_entry, 1}, dry_run));
    for (WriteReport::Action& action : removed) {
      action.file.insert(0, prefix);
      actions.push_back(std::move(action));
    }
    return {};
  };
  // The engine never removes an image that another program's compaction has left in the arena.
  VARVE_TRY(remove_image(*map.arena, map.arena_prefix));
  if (!map.live_sub.empty()) {
    VARVE_TRY(remove_image(*map.live, map.live_prefix));
  }
  return actions;
}

namespace {

// Makes the names durable that lead to the log: a process that was killed between a change and its
// sync leaves some that a power cut would take away, with all that is appended behind them.
Result<void> settle_names(const StoreMap& map) {
  VARVE_TRY(map.live->sync());
  return map.live_sub.empty() ? Result<void>() : map.arena->sync();
}

}  // namespace

Result<void> Journal::Impl::read_map() {
  VARVE_ASSIGN(map, map_store(files, path, {"", geometry, options.key_file, engine}));
  if (auto refusal = refusal_to_write(map)) {
    return std::unexpected(std::move(*refusal));
  }
  options = with_stored_choice(options, map);
  return {};
}

Result<void> Journal::Impl::write_back(const WriteBackPlan& plan) {
  if (!plan.needs_consent || consent() == Consent::yes) {  // otherwise nothing can be appended
    VARVE_ASSIGN(const auto fences, fence_consumers(map, plan, false));
    opening.written.actions.insert(opening.written.actions.end(), fences.begin(), fences.end());
  }
  if (outdates_caches(map, plan, consent())) {
    VARVE_TRY(invalidate_caches());
    opening.written.actions.insert(opening.written.actions.end(), removed_caches.begin(),
                                   removed_caches.end());
    removed_caches.clear();
  }
  std::vector<WriteReport::Action> actions = write_back_actions(map, plan, consent());
  const std::uint64_t saved_bytes = plan.torn.value_or(plan.behind.value_or(Range{})).length();
  auto applied = use_reserve(*map.store, saved_bytes,
                             [&] { return apply_write_back(map, plan, consent(), environment); });
  if (!applied && is_disk_full(applied.error()) && plan.cuts_batch && !plan.cuts_frames) {
    // Nothing valid follows the batch, so it was never acknowledged. The log must open, since only
    // its writer can free space.
    VARVE_TRY(cut_batch(map, plan));
    actions = {{map.segment_path(map.segments.back()), "clear (no space for a copy)",
                plan.torn->begin, saved_bytes}};
  } else if (!applied) {
    if (!recover_only || !is_disk_full(applied.error()) || plan.needs_consent || plan.cuts_frames ||
        !(plan.torn || plan.behind)) {
      return applied;
    }
    VARVE_ASSIGN(actions, write_back_in_place(map, plan));
  }
  opening.written.actions.insert(opening.written.actions.end(), actions.begin(), actions.end());
  return {};
}

// Section 7.
Result<void> Journal::Impl::open() {
  const base::MutexLock held(tail_mutex);
  VARVE_ASSIGN(map, map_store(files, path, {"", geometry, options.key_file, engine}));
  if (map.unlockable) {
    return std::unexpected(*map.unlockable);
  }
  if ((options.lazy_drop || options.without_holes || options.standalone) && !map.store_is_arena) {
    return fail(ErrorCode::invalid_argument, "not-bare",
                options.standalone ? "only a bare arena can be standalone"
                                   : "lazy_drop and without_holes need a bare arena, because the "
                                     "store's engine knows neither",
                path);
  }
  VARVE_ASSIGN(lock, StoreLock::take(map, environment));
  VARVE_TRY(read_map());
  VARVE_TRY(settle_names(map));
  if (map.segments.empty()) {
    VARVE_TRY(may_begin(map));
    VARVE_TRY(create_segment_file(*map.live, 0, map.geometry, segment_shape()));
    opening.written.actions.push_back(
        {map.live_prefix + segment_name(0), "create", 0, map.geometry.new_segment_bytes()});
    VARVE_TRY(read_map());
  }
  WalkOptions walk;
  walk.settle_ms = 0;  // nobody else writes
  VARVE_ASSIGN(const WriteBackPlan plan, plan_opening(map, options, walk));
  if (options.without_holes) {
    put_hint(*map.arena, Hint::without_holes);
  }
  must_copy = plan.tail.passed_damage;
  if (map.start_lost) {
    opening.written.detail.set("warning", path + ": " + lost_start_text(map));
  }
  if (map.store_is_arena) {
    VARVE_TRY(
        RecordIndex::forget_later(*map.arena, generation_id(map.live_name), map.segments.size()));
  }
  std::uint32_t next_seq = plan.tail.next_seq;
  if (segment_shape().limit_bytes(0) < map.geometry.segment_bytes) {
    VARVE_ASSIGN(next_seq, seq_to_continue(map.run(), plan.tail.frames, next_seq));
  }
  // On a full disk, the next writer does it.
  if (map.manifest_lost && renew_spare_manifest(map, environment)) {
    opening.written.actions.push_back(
        {map.live_prefix + std::string(k_manifest_name), "replace", 0, 0});
  }
  VARVE_TRY(write_back(plan));
  opening.tail = to_text(plan.tail.kind);
  if (plan.torn) {
    opening.torn_reason = plan.tail.bad.fault.word;
    opening.torn_bytes = plan.torn->length();
  }
  opening.frames_behind_end = plan.needs_consent && consent() == Consent::no;

  const SegmentFile& last = map.segments.back();
  const LogPlace end{last.number, plan.tail.end};
  VARVE_ASSIGN(const io::FileIdentity extended, map.live->identity_of(last.name));
  VARVE_ASSIGN(auto directory, map.live_sub.empty() ? files.open_directory(map.arena->path())
                                                    : map.arena->open_directory(map.live_sub));
  VARVE_ASSIGN(writer, LogWriter::resume(std::move(directory), map.geometry,
                                         {end, extended.size_bytes, next_seq}, zero_ahead_bytes()));
  VARVE_TRY(writer->limit_segments(segment_shape()));
  if (!opening.frames_behind_end) {
    warn_of_durable_loss(map, end, opening.written);
  }
  if (map.has_committed_end && !opening.frames_behind_end) {
    const auto update = committed_end_update(map, end);
    VARVE_TRY(writer->maintain_committed_end(!update));
    if (update) {
      opening.written.actions.push_back(*update);
    }
  }
  // A recovery adds the note only to a log that it has changed anyway.
  const bool needs_note =
      recover_only ? map.standalone && !plan.empty() : options.keep_valid_prefix;
  if (needs_note && !map.committed_end && !opening.frames_behind_end) {
    VARVE_TRY(writer->create_committed_end());
    // On a full disk it has given up, and the log would lack the note for as long as it is open.
    if (!map.live->identity_of(k_committed_end_name) &&
        io::release_reserve(*map.store).value_or(0) != 0) {
      VARVE_TRY(writer->create_committed_end());
    }
  }
  const std::shared_ptr<const io::Directory> borrowed(std::shared_ptr<void>(), map.live.get());
  set_generation(map.live_name, borrowed, {});
  VARVE_TRY(resume_numbers(end, plan.tail.frames));
  payloads = PayloadContext::of(map.schema, map.key);
  payloads.engine_rules = options.check_payloads;
  if (!recover_only) {
    VARVE_TRY(options.standalone ? prepare_standalone() : Result<void>());
    grow_reserve(writer->log_bytes());  // even an empty log needs space to restart
  }
  return {};
}

}  // namespace varve::arena
