// SPDX-License-Identifier: MIT OR Apache-2.0
// The journal as a write-ahead log: record numbers, dropping and truncating, and the disk space
// that these need. A drop and a truncation move the records that they keep into a new generation,
// whose name states the first number (codec/generation_name.hpp). A lazy drop only notes the new
// start (log/first_record.hpp), until it can leave whole segments behind.
#include <algorithm>
#include <thread>
#include <tuple>

#include "arena/codec/entries.hpp"
#include "arena/codec/generation_name.hpp"
#include "arena/log/position.hpp"
#include "arena/log/writer_hints.hpp"
#include "arena/read/later_generations.hpp"
#include "arena/read/lease.hpp"
#include "arena/read/log_frames.hpp"
#include "arena/write/journal.hpp"
#include "arena/write/superseded.hpp"
#include "io/create_or_undo.hpp"
#include "io/disk_reserve.hpp"
#include "io/publish.hpp"
#include "io/sync_ancestors.hpp"
#include "io/take_after.hpp"

namespace varve::arena {

namespace {

// A smaller log frees too little to be worth a reserve.
constexpr std::uint64_t k_min_reserved_log_bytes = std::uint64_t{64} << 10;
constexpr std::uint64_t k_min_reserve_bytes = std::uint64_t{256} << 10;
constexpr std::uint64_t k_max_reserve_bytes = std::uint64_t{64} << 20;
constexpr std::uint64_t k_space_step_bytes = std::uint64_t{512} << 10;
// Of a generation beside its records: a directory, a manifest, CURRENT, and partial blocks.
constexpr std::uint64_t k_generation_overhead_bytes = std::uint64_t{32} << 10;

// The live generation at one moment, for searching it while appends continue.
class FrozenLog {
 public:
  static Result<FrozenLog> of(Journal::Impl& journal) {
    VARVE_ASSIGN(const auto held, journal.writer_guard.lock(journal.tail_mutex));
    VARVE_TRY(journal.write_waiting());
    VARVE_TRY(journal.count_records());
    VARVE_ASSIGN(auto directory, journal.open_generation());
    return FrozenLog(journal, std::move(directory));
  }

  const std::string& generation() const { return generation_; }
  const RecordMark& start() const { return start_; }
  // Of the generation's first frame, which may have been dropped lazily.
  std::uint64_t base_number() const { return first_record_number(generation_); }
  std::uint64_t first_number() const { return base_number() + start_.ordinal; }
  std::uint64_t end_number() const { return base_number() + end_.ordinal; }

  Result<RecordMark> seek(const RecordMark& target) const {
    return index_for(target).seek(run(), target, start_);
  }

  // `number` must be in [first_number(), end_number()].
  Result<LogPlace> place_of_number(std::uint64_t number) {
    if (number == end_number()) {
      return end_.place;
    }
    const std::uint64_t ordinal = number - base_number();
    VARVE_ASSIGN(const RecordMark mark, seek(RecordIndex::at_ordinal(ordinal)));
    if (mark.ordinal != ordinal) {
      return journal_.uncountable(mark);
    }
    return mark.place;
  }

  Result<Trim> keep_from(Position position) {
    VARVE_ASSIGN(const LogPlace place,
                 place_of(position, generation_, journal_.map.geometry, journal_.path));
    if (position.offset == offset_of(end_.place)) {
      return Trim{end_number(), end_.place, std::nullopt};
    }
    if (place < start_.place) {
      return position_dropped(position, journal_.path);
    }
    if (place > end_.place) {
      return no_record_at(position, journal_.path);
    }
    const RecordMark target = RecordIndex::at_place(place);
    if (position.offset - offset_of(index_for(target).nearest(target).place) >
        offset_of(end_.place) - position.offset) {
      if (const auto kept = records_from(place)) {
        return Trim{end_number() - *kept, place, std::nullopt};
      }
    }
    VARVE_ASSIGN(const RecordMark mark, seek(target));
    if (mark.place < place) {
      return journal_.uncountable(mark);
    }
    if (mark.place != place) {
      return no_record_at(position, journal_.path);
    }
    return Trim{base_number() + mark.ordinal, place, std::nullopt};
  }

  // About how much the trim copies.
  std::uint64_t bytes_of(const Trim& trim) const {
    const std::uint64_t kept = offset_of(trim.to.value_or(end_.place)) - offset_of(trim.from);
    const auto cut = directory_->identity_of(segment_name(trim.to.value_or(trim.from).segment));
    return cut && journal_.segment_limit() != 0 ? std::min(kept, cut->allocated_bytes) : kept;
  }

 private:
  FrozenLog(const Journal::Impl& journal, std::unique_ptr<io::Directory> directory)
      : journal_(journal),
        directory_(std::move(directory)),
        generation_(journal.generation),
        start_(journal.start),
        end_{*journal.records, journal.writer->end()},
        next_seq_(journal.writer->next_seq()) {}

  SegmentRun run() const {
    return {*directory_, journal_.map.geometry, end_.place.segment, base_number()};
  }
  RecordIndex index_for(const RecordMark& target) const {
    const std::lock_guard guard(journal_.tail_mutex);
    return journal_.index.excerpt(target);
  }
  std::uint64_t offset_of(LogPlace place) const {
    return journal_.map.geometry.global_offset(place.segment, place.offset);
  }

  // Counts the records from `place` on without reading earlier ones. They must be valid and their
  // seqs must lead to the writer's, which bytes inside a payload cannot do by accident.
  std::optional<std::uint64_t> records_from(LogPlace place) const {
    std::uint64_t count = 0;
    std::uint32_t first_seq = 0;
    const auto read = each_frame(
        *directory_, journal_.map.geometry, place, end_.place, [&](const StoredFrame& frame) {
          first_seq = count++ == 0 ? frame.header.seq : first_seq;
          return count > 1 || frame.place == place ? Result<void>()
                                                   : no_record_at({}, journal_.path);
        });
    const bool leads_to_end = read && count > 0 && count <= end_.ordinal &&
                              static_cast<std::uint32_t>(first_seq + count) == next_seq_;
    return leads_to_end ? std::optional(count) : std::nullopt;
  }

  const Journal::Impl& journal_;
  std::unique_ptr<io::Directory> directory_;
  std::string generation_;
  RecordMark start_;
  RecordMark end_;
  std::uint32_t next_seq_;
};

// Removes the generations of interrupted copies, which may have taken the reserve's space. A staged
// CURRENT shows that its generation was never published.
Result<void> remove_unpublished(io::Directory& arena, std::string_view live) {
  VARVE_ASSIGN(const auto entries, arena.list());
  for (const io::DirectoryEntry& entry : entries) {
    const std::string pointer = staged_pointer_name(entry.name);
    if (!valid_generation_name(entry.name) || entry.name == live || !arena.identity_of(pointer)) {
      continue;
    }
    VARVE_ASSIGN(const auto generation, arena.open_directory(entry.name));
    VARVE_ASSIGN(const auto files, generation->list());
    if (std::ranges::count(files, k_keep_marker_name, &io::DirectoryEntry::name) == 0) {
      VARVE_TRY(remove_log_directory(arena, entry.name));
      VARVE_TRY(arena.sync());
      VARVE_TRY(arena.remove_file(pointer));
    }
  }
  return {};
}

// Drops lazily instead of by `drop`. Returns the trim that does so, if it removes whole segments.
Result<std::optional<Trim>> drop_lazily(Journal::Impl& journal, const FrozenLog& log,
                                        const Trim& drop) {
  const RecordMark start{drop.first_number - log.base_number(), drop.from};
  if (start.place.segment != 0) {
    // If the segment's own start is damaged, only a copy gets rid of the earlier ones.
    const auto cut = log.seek(RecordIndex::at_place({start.place.segment, 0}));
    return cut ? Trim{log.base_number() + cut->ordinal, cut->place, std::nullopt, std::nullopt,
                      start}
               : drop;
  }
  if (start.ordinal > log.start().ordinal) {
    VARVE_TRY(journal.sync());  // the start must never be past the durable end
    const std::lock_guard reserve(journal.reserve_mutex);
    VARVE_ASSIGN(const auto held, journal.writer_guard.lock(journal.tail_mutex));
    VARVE_TRY(journal.refuse_if_dead());
    VARVE_TRY(
        io::with_reserve(*journal.map.store, k_generation_overhead_bytes, [&]() -> Result<void> {
          VARVE_ASSIGN(journal.start, journal.note_start(journal.generation, start));
          return {};
        }));
  }
  return std::nullopt;
}

// `choose` returns what to keep of the log, or nullopt to leave it as it is. Returns where the log
// starts afterwards.
template <class Choose>
Result<Position> trim_log(Journal::Impl& journal, Choose choose) {
  VARVE_ASSIGN(const auto turn, journal.writer_guard.lock(journal.trim_mutex));
  VARVE_ASSIGN(const auto one_at_a_time, journal.begin_compaction());
  VARVE_ASSIGN(FrozenLog log, FrozenLog::of(journal));
  VARVE_ASSIGN(std::optional<Trim> trim, choose(log));
  if (trim && !trim->to && journal.options.lazy_drop &&
      (!journal.must_copy || trim->from.segment != 0)) {
    VARVE_ASSIGN(trim, drop_lazily(journal, log, *trim));
  }
  if (trim) {
    // If this fails, the copy may still find enough space.
    std::ignore = remove_unpublished(*journal.map.arena, log.generation());
    // Appends must not take the reserve back while the copy needs its space.
    const std::lock_guard reserve(journal.reserve_mutex);
    VARVE_TRY(io::with_reserve(*journal.map.store,
                               log.bytes_of(*trim) + k_generation_overhead_bytes,
                               [&] { return journal.copy_records(*trim); }));
    journal.must_copy = false;
  }
  const std::lock_guard guard(journal.tail_mutex);
  const LogPlace start = journal.start.place;
  return Position{journal.generation_hash,
                  journal.map.geometry.global_offset(start.segment, start.offset)};
}

// Makes a bare arena where there is nothing, or only what an interrupted creation left. The store's
// lock keeps a second creator away.
Result<void> create_if_absent(io::FileSystem& files, const std::string& path,
                              const SegmentShape& shape) {
  VARVE_ASSIGN(const auto directory, files.make_directories(path));
  const auto is_staged = [](const io::DirectoryEntry& entry) {
    return entry.name.starts_with("." + std::string(k_manifest_name) + ".");
  };
  const auto is_data = [&](const io::DirectoryEntry& entry) {
    return entry.name != k_lock_name && !is_staged(entry) && !io::is_lost_and_found(entry);
  };
  const auto is_of_store = [&](const io::DirectoryEntry& entry) {
    return is_data(entry) && model::kind_of(k_entries, entry.name) != model::EntryKind::unknown;
  };
  VARVE_ASSIGN(auto entries, directory->list());
  if (std::ranges::any_of(entries, is_of_store)) {
    return {};
  }
  if (std::ranges::any_of(entries, is_data)) {
    return fail(ErrorCode::not_a_store, "not-empty",
                "the directory has other files and no log; name a new or empty directory", path);
  }
  VARVE_ASSIGN(const auto lock, directory->open_file(k_lock_name, io::OpenMode::create));
  VARVE_TRY(lock->lock(io::LockKind::exclusive));
  VARVE_ASSIGN(entries, directory->list());
  if (std::ranges::any_of(entries, is_data)) {
    return {};
  }
  for (const io::DirectoryEntry& entry : entries) {
    if (is_staged(entry)) {
      VARVE_TRY(directory->remove_file(entry.name));
    }
  }
  VARVE_TRY(io::sync_ancestors(files, path));
  // A segment that ends early keeps its full length, as a hole. Version 3 has the shortest.
  const Geometry geometry = *geometry_of(3);
  const std::string manifest = manifest_text({geometry.version, geometry.segment_bytes});
  VARVE_TRY(io::publish_bytes(*directory, k_manifest_name, base::as_bytes(manifest),
                              io::Replace::no_under_lock, io::system_environment()));
  VARVE_TRY(create_segment_file(*directory, 0, geometry, shape));
  return {};
}

}  // namespace

Result<std::unique_ptr<io::Directory>> Journal::Impl::open_generation() const {
  return generation == k_arena_directory ? files.open_directory(map.arena->path())
                                         : map.arena->open_directory(generation);
}

std::unexpected<Error> Journal::Impl::uncountable(const RecordMark& at) const {
  auto error = fail(ErrorCode::damaged, "corrupt-frame",
                    "a frame of " + segment_name(at.place.segment) +
                        " is corrupt, so later records have no numbers; run `varve salvage`",
                    path);
  error.error().offset = at.place.offset;
  return error;
}

Result<void> Journal::Impl::count_records() {
  VARVE_TRY(refuse_if_dead());
  if (records) {
    return {};
  }
  VARVE_TRY(write_waiting());
  VARVE_ASSIGN(const auto directory, open_generation());
  const LogPlace end = writer->end();
  VARVE_ASSIGN(const RecordMark mark,
               index.seek({*directory, map.geometry, end.segment, first_number},
                          RecordIndex::at_place(end), start));
  if (mark.place != end) {
    return uncountable(mark);
  }
  records = mark.ordinal;
  save_counts(index, generation_hash);
  return {};
}

void Journal::Impl::save_counts(RecordIndex& counts, std::uint64_t of_generation) const {
  if (map.store_is_arena) {
    counts.save(*map.arena, of_generation);
  }
}

Result<void> Journal::Impl::resume_numbers(LogPlace end, std::uint64_t last_segment_frames) {
  index.load(*map.arena, generation_hash, map.segments.size());
  if (const auto last = index.start_of({*map.live, map.geometry, end.segment}, end.segment)) {
    records = last->ordinal + last_segment_frames;
  }
  if (options.lazy_drop) {
    writer->assume_unsynced();
  }
  if (map.start.ordinal == 0) {
    return {};
  }
  if (map.start.place > end) {
    // The log has lost durable records, and the note would hide those that take their place.
    put_hint(*map.arena, Hint::lazy_start);  // names no generation
    VARVE_TRY(map.arena->remove_file(k_first_record_name));
    opening.written.actions.push_back(
        {map.arena_prefix + std::string(k_first_record_name), "remove", 0, 0});
    return map.arena->sync();
  }
  // A killed writer may have left this slot unsynced, and the other one is overwritten next.
  start = map.start;
  VARVE_ASSIGN(const auto note, map.arena->open_file(k_first_record_name, io::OpenMode::read));
  VARVE_TRY(note->data_sync());
  put_hint(*map.arena, Hint::lazy_start, generation);
  return {};
}

Result<FirstRecord> Journal::Impl::note_start(std::string_view of_generation,
                                              const RecordMark& mark) const {
  const bool may_be_new = start.ordinal == 0;
  VARVE_ASSIGN(const auto note,
               map.arena->open_file(k_first_record_name,
                                    may_be_new ? io::OpenMode::create : io::OpenMode::read_write));
  if (may_be_new) {
    VARVE_ASSIGN(const auto live, open_generation());
    VARVE_TRY(io::take_after(*note, *live, segment_name(0), io::MadeFor::writing));
  }
  VARVE_TRY(note->write_at(base::as_bytes(first_record_slot(of_generation, mark)),
                           start.free_slot * k_first_record_slot_bytes));
  const auto seen_by_all = LeaseClock::now() + k_lease;
  VARVE_TRY(may_be_new ? note->sync() : note->data_sync());
  std::this_thread::sleep_until(seen_by_all);
  if (may_be_new) {
    VARVE_TRY(map.arena->sync());
  }
  if (may_be_new || of_generation != generation) {
    put_hint(*map.arena, Hint::lazy_start, of_generation);
  }
  return FirstRecord{mark, 1 - start.free_slot};
}

void Journal::Impl::grow_reserve(std::uint64_t log_bytes) {
  const std::unique_lock held(reserve_mutex, std::try_to_lock);
  if (!held.owns_lock()) {
    return;
  }
  const std::uint64_t wanted = options.reserve_bytes.value_or(
      std::clamp(log_bytes / 4, k_min_reserve_bytes, k_max_reserve_bytes));
  // On a nearly full disk, a smaller reserve is better than none.
  std::uint64_t bytes = wanted;
  while (!io::hold_reserve(*map.store, bytes) && bytes > k_generation_overhead_bytes) {
    bytes = bytes / 4 * 3;
  }
}

Result<void> Journal::Impl::make_space(std::uint64_t frame_bytes) {
  const auto wanted = static_cast<std::int64_t>(frame_bytes);
  if (!map.store_is_arena || options.reserve_bytes == 0 ||
      space_bytes.fetch_sub(wanted, std::memory_order_relaxed) >= wanted) {
    return {};
  }
  VARVE_ASSIGN(const auto held, writer_guard.lock(tail_mutex));
  VARVE_TRY(refuse_if_dead());
  const std::uint64_t after = writer->log_bytes() + frame_bytes;
  if (after < k_min_reserved_log_bytes && !options.reserve_bytes) {
    space_bytes = static_cast<std::int64_t>(k_min_reserved_log_bytes - after);
    return {};
  }
  grow_reserve(after);
  if (writer->reserve(frame_bytes + k_space_step_bytes)) {
    space_bytes = static_cast<std::int64_t>(k_space_step_bytes);
    return {};
  }
  space_bytes = 0;
  auto reserved = writer->reserve(frame_bytes);
  if (reserved || !io::is_out_of_space(reserved.error())) {
    return {};  // the write reports any other fault
  }
  must_copy = true;
  reserved.error().message += "; nothing was appended: drop old records or free disk space";
  return reserved;
}

Result<std::unique_ptr<Journal>> Journal::open_or_create(io::FileSystem& files,
                                                         const std::string& path,
                                                         const JournalOptions& options) {
  VARVE_TRY(create_if_absent(files, path, {options.segment_bytes, options.without_holes}));
  return open(files, path, options);
}

Result<RecordNumbers> Journal::numbers() {
  VARVE_ASSIGN(const auto held, impl_->writer_guard.lock(impl_->tail_mutex));
  VARVE_TRY(impl_->count_records());
  impl_->counted = true;
  return RecordNumbers{impl_->first_number + impl_->start.ordinal,
                       impl_->first_number + *impl_->records};
}

Result<std::uint64_t> Journal::append_numbered(std::span<const std::span<const std::byte>> payloads,
                                               Durability durability) {
  if (payloads.empty() || !impl_->counted) {
    VARVE_ASSIGN(const RecordNumbers now, numbers());
    if (payloads.empty()) {
      return now.end;
    }
  }
  std::uint64_t first = 0;
  VARVE_TRY(impl_->append_all(payloads, durability == Durability::synced, &first));
  return first;
}

Result<Position> Journal::drop_before(Position position) {
  return trim_log(*impl_, [&](FrozenLog& log) { return log.keep_from(position); });
}

Result<void> Journal::drop_before_number(std::uint64_t number) {
  VARVE_TRY(trim_log(*impl_, [&](FrozenLog& log) -> Result<std::optional<Trim>> {
    if (number > log.end_number()) {
      return number_ahead(number, log.end_number(), impl_->path);
    }
    number = std::max(number, log.first_number());  // a lazy drop may have left records to remove
    if (number == log.base_number()) {
      return std::nullopt;
    }
    VARVE_ASSIGN(const LogPlace from, log.place_of_number(number));
    return Trim{number, from, std::nullopt};
  }));
  return {};
}

Result<void> Journal::truncate_after(std::uint64_t number) {
  VARVE_TRY(trim_log(*impl_, [&](FrozenLog& log) -> Result<std::optional<Trim>> {
    if (number >= log.end_number()) {
      return number_ahead(number, log.end_number(), impl_->path);
    }
    if (number + 1 < log.first_number()) {
      return number_dropped(number, log.first_number(), impl_->path);
    }
    if (number + 1 == log.end_number()) {
      return std::nullopt;
    }
    VARVE_ASSIGN(const LogPlace to, log.place_of_number(number + 1));
    return Trim{log.base_number(), {}, to, number + 1, log.start()};
  }));
  return {};
}

Result<void> Journal::restart_at(std::uint64_t number) {
  if (number > k_max_first_number) {
    return fail(ErrorCode::invalid_argument, "number-range",
                "a log cannot start above record " + std::to_string(k_max_first_number),
                impl_->path);
  }
  VARVE_TRY(trim_log(*impl_, [&](FrozenLog& log) -> Result<std::optional<Trim>> {
    VARVE_ASSIGN(const LogPlace end, log.place_of_number(log.end_number()));
    return Trim{number, end, end, number};
  }));
  return {};
}

}  // namespace varve::arena
