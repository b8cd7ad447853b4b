// SPDX-License-Identifier: MIT OR Apache-2.0
// The journal as a write-ahead log: record numbers, dropping and truncating. A drop
// and a truncation move the records that they keep into a new generation,
// whose name states the first number (codec/generation_name.hpp). A lazy drop only notes the new
// start (log/first_record.hpp), until it can leave whole segments behind.
#include <algorithm>
#include <cerrno>
#include <thread>
#include <tuple>

#include "arena/codec/generation_name.hpp"
#include "arena/log/consumer_place.hpp"
#include "arena/log/disk_space.hpp"
#include "arena/log/position.hpp"
#include "arena/log/truncation_history.hpp"
#include "arena/log/writer_hints.hpp"
#include "arena/read/later_generations.hpp"
#include "arena/read/lease.hpp"
#include "arena/read/log_frames.hpp"
#include "arena/write/journal.hpp"
#include "arena/write/superseded.hpp"
#include "io/disk_reserve.hpp"
#include "io/take_after.hpp"
#include "model/repair_advice.hpp"

namespace varve::arena {

namespace {

// The live generation at one moment, for searching it while appends continue.
class FrozenLog {
 public:
  static Result<FrozenLog> of(Journal::Impl& journal) {
    const base::MutexLock held(journal.tail_mutex);
    VARVE_TRY(journal.write_waiting());
    VARVE_TRY(journal.count_records());
    return FrozenLog(journal);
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

  NumberedLog numbered() const {
    return {journal_.path, generation_, first_number(), run(),
            [this](const RecordMark& target) { return seek(target); }};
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

  Result<std::optional<Trim>> keep_from_number(std::uint64_t number) {
    number = std::max(number, first_number());  // a lazy drop may have left records to remove
    if (number == base_number()) {
      return std::nullopt;
    }
    VARVE_ASSIGN(const LogPlace from, place_of_number(number));
    return Trim{number, from, std::nullopt};
  }

  // `number` must be in [first_number(), end_number()].
  Result<std::optional<Trim>> keep_before_number(std::uint64_t number) {
    if (number == end_number()) {
      return std::nullopt;
    }
    VARVE_ASSIGN(const LogPlace to, place_of_number(number));
    return Trim{base_number(), {}, to, number, start_};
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
    if (!cut || journal_.segment_limit() == 0) {
      return kept;
    }
    const std::uint64_t all = cut->allocated_bytes;
    const std::uint64_t rest = trim.from.offset == 0 ? 0 : all - std::min(all, trim.from.offset);
    return std::min(kept, trim.to ? all : rest);
  }

 private:
  explicit FrozenLog(const Journal::Impl& journal) VARVE_REQUIRES(journal.tail_mutex)
      : journal_(journal),
        directory_(journal.live->directory),
        shared_(journal.live),
        generation_(journal.generation),
        start_(journal.start),
        end_{*journal.records, journal.writer->end()},
        next_seq_(journal.writer->next_seq()) {}

  SegmentRun run() const {
    return {*directory_, journal_.map.geometry, end_.place.segment, base_number()};
  }
  RecordIndex index_for(const RecordMark& target) const {
    return shared_->with_index([&](const RecordIndex& index) { return index.excerpt(target); });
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
  std::shared_ptr<const io::Directory> directory_;
  std::shared_ptr<SharedGeneration> shared_;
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

// A drop of a bare log can do without this step, so it does not begin one that cannot fit.
Result<void> replace_generation(Journal::Impl& journal, const FrozenLog& log, const Trim& trim) {
  // If this fails, the copy may still find enough space.
  std::ignore = remove_unpublished(*journal.map.arena, log.generation());
  const std::uint64_t bytes = log.bytes_of(trim);
  if (!trim.to && journal.map.store_is_arena &&
      !may_fit(*journal.map.store, bytes, journal.options.lazy_drop)) {
    return fail_errno(ENOSPC, "write", journal.path);
  }
  // Appends must not take the reserve back while the copy needs its space.
  const std::lock_guard reserve(journal.reserve_mutex);
  VARVE_TRY(use_reserve(*journal.map.store, bytes, [&] { return journal.copy_records(trim); }));
  journal.must_copy = false;
  return {};
}

// Only notes the start. `Durability::written` is for records that a consumer has made durable.
Result<void> note_drop(Journal::Impl& journal, const RecordMark& start, Durability durability) {
  const std::lock_guard reserve(journal.reserve_mutex);
  VARVE_TRY(journal.writer_guard.check());
  const base::MutexLock held(journal.tail_mutex);
  VARVE_TRY(journal.refuse_if_dead());
  VARVE_ENSURE(start.ordinal >= journal.start.ordinal && start.ordinal <= journal.records);
  const bool is_durable = durability == Durability::synced;
  if (start.ordinal == journal.start.ordinal && (journal.is_start_synced || !is_durable)) {
    return {};
  }
  if (!journal.options.lazy_drop) {
    journal.writer->assume_unsynced();  // as opening does with that option
  }
  if (is_durable) {  // the start must never be past the durable end
    VARVE_TRY(journal.writer_guard.run([&log = *journal.writer] { return log.sync(); }));
  }
  return use_reserve(*journal.map.store, 0, [&]() -> Result<void> {
    journal.tail_mutex.assume_held();
    VARVE_ASSIGN(journal.start, journal.note_start(journal.generation, start, durability));
    journal.publish();
    return {};
  });
}

// Does the first of these that the options allow and the disk has space for:
//   1. Copy the kept records of the segment that is cut, which frees all dropped ones.
//   2. Remove the segments before that one, and note the start within it.
//   3. Only note the start.
Result<void> drop_records(Journal::Impl& journal, const FrozenLog& log, const Trim& drop,
                          Durability durability) {
  const auto is_final = [&](const Result<void>& outcome) {
    return outcome || !lacks_only_space(*journal.map.store, outcome.error()) ||
           !journal.map.store_is_arena;
  };
  const RecordMark start{drop.first_number - log.base_number(), drop.from};
  if (!journal.options.lazy_drop || (journal.must_copy && start.place.segment == 0)) {
    if (auto copied = replace_generation(journal, log, drop); is_final(copied)) {
      return copied;
    }
  }
  if (start.place.segment != 0) {
    // If the segment's own start is damaged, only a copy gets rid of the earlier ones.
    const auto cut = log.seek(RecordIndex::at_place({start.place.segment, 0}));
    const Trim whole =
        cut ? Trim{log.base_number() + cut->ordinal, cut->place, std::nullopt, std::nullopt, start}
            : drop;
    if (auto linked = replace_generation(journal, log, whole); is_final(linked)) {
      return linked;
    }
  }
  return note_drop(journal, start, durability);
}

enum class TrimCause : std::uint8_t { caller, consumers };

// `choose` returns what to keep of the log, or nullopt to leave it as it is. Returns where the log
// starts afterwards.
template <class Choose>
Result<Position> trim_log(Journal::Impl& journal, Choose choose,
                          TrimCause cause = TrimCause::caller) {
  VARVE_ASSIGN(const auto turn, journal.writer_guard.lock(journal.trim_mutex));
  VARVE_ASSIGN(const auto one_at_a_time, journal.begin_compaction());
  VARVE_ASSIGN(FrozenLog log, FrozenLog::of(journal));
  VARVE_ASSIGN(const std::optional<Trim> trim, choose(log));
  if (trim && cause == TrimCause::caller && journal.map.store_is_arena) {
    VARVE_TRY(fence_before_trim(*journal.map.arena, log.numbered(),
                                std::min(trim->first_number, log.end_number()),
                                trim->to.has_value()));
  }
  if (trim && trim->to && journal.map.store_is_arena) {
    record_truncations(*journal.map.arena, log.generation());
  }
  if (trim) {
    const auto durability = cause == TrimCause::caller ? Durability::synced : Durability::written;
    VARVE_TRY(trim->to ? replace_generation(journal, log, *trim)
                       : drop_records(journal, log, *trim, durability));
  }
  const base::MutexLock held(journal.tail_mutex);
  const LogPlace start = journal.start.place;
  return Position{journal.generation_hash,
                  journal.map.geometry.global_offset(start.segment, start.offset)};
}

// Removes record `number` and all later ones. An error names the caller's own number, `given`.
Result<void> truncate_log(Journal::Impl& journal, std::uint64_t number, std::uint64_t given) {
  VARVE_TRY(trim_log(journal, [&](FrozenLog& log) -> Result<std::optional<Trim>> {
    if (number > log.end_number()) {
      return number_ahead(given, log.end_number(), journal.path);
    }
    if (number < log.first_number()) {
      return number_dropped(given, log.first_number(), journal.path);
    }
    return log.keep_before_number(number);
  }));
  return {};
}

// Passes on the outcome of a step that makes first_record durable. After a failure, no later sync
// would prove that the file is durable. So it is removed if it notes no start yet, and the next
// drop creates it again. Otherwise the writer stops.
Result<void> settle_start_file(Journal::Impl& journal, Result<void> outcome)
    VARVE_REQUIRES(journal.tail_mutex) {
  if (!outcome &&
      (journal.start.ordinal != 0 || !journal.map.arena->remove_file(k_first_record_name))) {
    journal.writer_guard.abandon();
  }
  return outcome;
}

}  // namespace

Result<std::unique_ptr<io::Directory>> Journal::Impl::open_generation() const {
  return generation == k_arena_directory ? files.open_directory(map.arena->path())
                                         : map.arena->open_directory(generation);
}

std::unexpected<Error> Journal::Impl::uncountable(const RecordMark& at) const {
  auto error = fail(ErrorCode::damaged, "corrupt-frame",
                    "a frame of " + segment_name(at.place.segment) +
                        " is corrupt, so later records have no numbers; run `" +
                        model::repair_command(path) + '`',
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
  const LogPlace end = writer->end();
  VARVE_ASSIGN(const RecordMark mark,
               live->seek({*live->directory, map.geometry, end.segment, first_number},
                          RecordIndex::at_place(end), start));
  if (mark.place != end) {
    return uncountable(mark);
  }
  records = mark.ordinal;
  save_live_counts();
  publish();
  return {};
}

void Journal::Impl::save_counts(const RecordIndex::Counts& counts) const {
  if (map.store_is_arena && !counts.bytes.empty()) {
    write_counts(*map.arena, counts.bytes, counts.offset);
  }
}

void Journal::Impl::save_live_counts() const {
  save_counts(live->with_index(
      [id = generation_hash](RecordIndex& index) { return index.take_unsaved(id); }));
}

Result<void> Journal::Impl::resume_numbers(LogPlace end, std::uint64_t last_segment_frames) {
  const auto last = live->with_index([&, id = generation_hash](RecordIndex& index) {
    index.load(*map.arena, id, map.segments.size());  // nobody else uses it yet
    return index.start_of({*map.live, map.geometry, end.segment}, end.segment);
  });
  if (last) {
    records = last->ordinal + last_segment_frames;
  }
  if (options.lazy_drop) {
    writer->assume_unsynced();
  }
  // In an empty log, a lost start has brought no record back.
  if (map.start_lost && end == LogPlace()) {
    put_hint(*map.arena, Hint::lazy_start);  // names no generation
    if (const auto hints = map.arena->open_file(k_counts_name, io::OpenMode::read)) {
      std::ignore = (*hints)->data_sync();  // else a power failure brings a false warning
    }
  }
  if (map.start.ordinal == 0) {
    return {};
  }
  VARVE_ENSURE(map.start.place <= end);  // plan_write_back() has refused the log otherwise
  // A killed writer may have left this slot unsynced, and the other one is overwritten next.
  start = map.start;
  VARVE_ASSIGN(const auto note, map.arena->open_file(k_first_record_name, io::OpenMode::read));
  VARVE_TRY(note->data_sync());
  put_hint(*map.arena, Hint::lazy_start, generation);
  return {};
}

Result<FirstRecord> Journal::Impl::note_start(std::string_view of_generation,
                                              const RecordMark& mark, Durability durability) {
  VARVE_TRY(writer_guard.check());
  const bool may_be_new = start.ordinal == 0;
  const bool is_durable = may_be_new || durability == Durability::synced;
  VARVE_ASSIGN(const auto note,
               map.arena->open_file(k_first_record_name,
                                    may_be_new ? io::OpenMode::create : io::OpenMode::read_write));
  if (may_be_new) {
    VARVE_TRY(io::take_after(*note, *live->directory, segment_name(0), io::MadeFor::writing));
  }
  if (!is_start_synced && of_generation != generation) {
    // The slot to be overwritten may have the only durable start.
    VARVE_TRY(settle_start_file(*this, note->data_sync()));
  }
  is_start_synced = false;
  const auto written = note->write_at(base::as_bytes(first_record_slot(of_generation, mark)),
                                      start.free_slot * k_first_record_slot_bytes);
  if (may_be_new) {  // half a slot would look like a corrupt file
    VARVE_TRY(settle_start_file(*this, written));
  }
  VARVE_TRY(written);
  const auto seen_by_all = LeaseClock::now() + k_lease;
  if (is_durable) {
    VARVE_TRY(settle_start_file(*this, may_be_new ? note->sync() : note->data_sync()));
    is_start_synced = true;
  }
  std::this_thread::sleep_until(seen_by_all);
  if (may_be_new) {
    VARVE_TRY(settle_start_file(*this, map.arena->sync()));
  }
  if (mark.ordinal != 0 && (may_be_new || of_generation != generation)) {
    put_hint(*map.arena, Hint::lazy_start, of_generation);
  }
  return FirstRecord{mark, 1 - start.free_slot};
}

// Stores the choice, and gives first_record its block, so that a drop never needs disk space.
Result<void> Journal::Impl::prepare_standalone() {
  if (!map.standalone) {
    VARVE_ASSIGN(const auto marker, map.arena->open_file(k_standalone_name, io::OpenMode::create));
    VARVE_TRY(io::take_after(*marker, *map.arena, k_lock_name, io::MadeFor::reading));
    VARVE_TRY(map.arena->sync());
  }
  if (map.arena->identity_of(k_first_record_name).value_or(io::FileIdentity()).size_bytes != 0) {
    return {};
  }
  auto noted = note_start(generation, {});
  if (!noted && !io::is_out_of_space(noted.error())) {  // the first drop can use the reserve
    return std::unexpected(std::move(noted).error());
  }
  return writer_guard.check();
}

Result<Position> Journal::drop_before(Position position) {
  return trim_log(*impl_, [&](FrozenLog& log) { return log.keep_from(position); });
}

Result<void> Journal::drop_before_number(std::uint64_t number) {
  VARVE_TRY(trim_log(*impl_, [&](FrozenLog& log) -> Result<std::optional<Trim>> {
    if (number > log.end_number()) {
      return number_ahead(number, log.end_number(), impl_->path);
    }
    return log.keep_from_number(number);
  }));
  return {};
}

Result<ConsumedRecords> Journal::drop_consumed() {
  VARVE_TRY(impl_->writer_guard.check());
  VARVE_ASSIGN(const auto places, read_places(*impl_->map.arena));
  ConsumedRecords out;
  const auto choose = [&](FrozenLog& log) -> Result<std::optional<Trim>> {
    std::uint64_t taken_end = log.end_number();
    for (const PlaceFile& file : places) {
      const auto place = judge_place(file, log.numbered());
      if (!place) {
        out.obstacle = place.error();
        return std::nullopt;
      }
      if (!place->is_verified) {
        out.obstacle = fail(ErrorCode::damaged, "corrupt-frame",
                            "the record before the place of consumer " + file.name +
                                " is damaged, so nothing is dropped until it commits a later one; "
                                "run `" +
                                model::repair_command(impl_->path) + '`',
                            impl_->path)
                           .error();
      }
      taken_end = std::min(taken_end, place->is_verified ? place->number : log.first_number());
    }
    if (places.empty()) {
      return std::nullopt;
    }
    out.dropped = taken_end - log.first_number();
    return log.keep_from_number(taken_end);
  };
  VARVE_TRY(trim_log(*impl_, choose, TrimCause::consumers));
  return out;
}

Result<void> Journal::truncate_after(std::uint64_t number) {
  return truncate_log(*impl_, number == UINT64_MAX ? number : number + 1, number);
}

Result<void> Journal::Impl::truncate_from(std::uint64_t number) {
  return truncate_log(*this, number, number);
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
