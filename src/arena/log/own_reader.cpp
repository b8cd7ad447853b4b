// SPDX-License-Identifier: MIT OR Apache-2.0
#include "arena/log/own_reader.hpp"

#include <algorithm>
#include <utility>

#include "arena/log/bare_reader.hpp"
#include "model/repair_advice.hpp"

namespace varve::arena {

namespace {

// A visitor may stop early, so a replay begins with one page of the disk, and doubles from there.
constexpr std::size_t k_first_replay_bytes = 4096;
// So many replays can take turns, as those of a leader for its followers do, and each continues
// where it stopped.
constexpr std::size_t k_min_idle_cursors = 4;
constexpr std::size_t k_max_idle_cursors = 16;
// The buffers of a very large record are not kept.
constexpr std::size_t k_max_idle_cursor_bytes = std::size_t{4} << 20;
// Copying a larger record slows an append noticeably, and an outbox's writer never reads it.
constexpr std::size_t k_max_unasked_record_bytes = 4096;

// Of two marks that are not past a record, the one from which it is easier to reach.
RecordMark later_mark(const RecordMark& one, const RecordMark& other) {
  return one.place < other.place ? other : one;
}

LogPlace place_at(Position position, const Geometry& geometry) {
  return {static_cast<std::uint32_t>(position.offset / geometry.segment_bytes),
          position.offset % geometry.segment_bytes};
}

// Remembers where some of these records are. `ordinal` is that of the first.
void note_places(SharedGeneration& generation, const Geometry& geometry, std::uint64_t ordinal,
                 std::span<const Record> records) {
  constexpr std::uint64_t k_distance = OwnReader::k_mark_distance_bytes;
  const std::size_t step = 1 + records.size() * k_distance / stored_bytes(records);
  generation.with_index([&](RecordIndex& index) {
    for (std::size_t i = 0; i < records.size(); i += step) {
      index.note({ordinal + i, place_at(records[i].position, geometry)}, k_distance / 2);
    }
  });
}

}  // namespace

void OwnReader::publish(Visible visible) {
  const base::MutexLock held(mutex_);
  if (visible.generation != visible_.generation) {
    const model::Truncations named = truncations_of(visible.generation->name);
    if (named.count() > truncations_.count()) {
      const auto last = named.latest.back();
      std::erase_if(truncations_.latest, [&](const auto& one) { return one.from >= last.from; });
      truncations_.latest.push_back(last);
    }
  }
  recent_.keep_only(visible.numbers());
  std::swap(visible_, visible);  // the old generation's files are closed without the lock
}

void OwnReader::stop(Error refusal) {
  Visible last;  // its files are closed without the lock
  const base::MutexLock held(mutex_);
  refusal_ = std::move(refusal);
  idle_.clear();
  recent_ = {};
  std::swap(visible_, last);
}

void OwnReader::remember(std::uint64_t number, base::ByteSpan payload) {
  const base::MutexLock held(mutex_);
  const bool is_wanted = has_been_read_ || payload.size() <= k_max_unasked_record_bytes;
  recent_.add(number, is_wanted ? payload : base::ByteSpan());
}

std::optional<std::string> OwnReader::read_recent(std::uint64_t number) {
  const base::MutexLock held(mutex_);
  const base::ByteSpan payload = recent_.find(number);
  if (payload.empty() || !visible_.generation || number >= visible_.numbers().end) {
    return std::nullopt;
  }
  has_been_read_ = true;
  return std::string(base::as_text(payload));
}

Result<RecordNumbers> OwnReader::numbers() const {
  const base::MutexLock held(mutex_);
  if (refusal_) {
    return std::unexpected(*refusal_);
  }
  return visible_.numbers();
}

void OwnReader::finish(Replay& replay) {
  std::unique_ptr<Cursor> cursor = std::move(replay.cursor);
  if (!cursor ||
      cursor->frames.memory_bytes() + cursor->copied_payloads.size() > k_max_idle_cursor_bytes) {
    return;
  }
  const base::MutexLock held(mutex_);
  if (idle_.size() == k_max_idle_cursors) {
    idle_.erase(idle_.begin());
  }
  idle_.push_back(std::move(cursor));
}

// One that has read up to this record, or past it, if there is any.
std::unique_ptr<OwnReader::Cursor> OwnReader::take_cursor(std::uint64_t ordinal) {
  const std::uint64_t generation = visible_.generation->id;
  auto taken = std::ranges::find_if(idle_, [&](const auto& cursor) {
    return cursor->generation == generation && ordinal <= cursor->next.ordinal &&
           cursor->next.ordinal - ordinal <= cursor->unvisited.size();
  });
  if (taken != idle_.end()) {
    (*taken)->unvisited = (*taken)->unvisited.last((*taken)->next.ordinal - ordinal);
  } else if (idle_.size() >= k_min_idle_cursors) {
    taken = idle_.begin();
    (*taken)->generation.reset();
    (*taken)->unvisited = {};
  } else {
    return std::make_unique<Cursor>();
  }
  std::unique_ptr<Cursor> cursor = std::move(*taken);
  idle_.erase(taken);
  return cursor;
}

// Fills the replay's cursor with its next records, as far as they are in memory.
void OwnReader::copy_recent(Replay& replay) {
  const std::size_t most =
      std::clamp(replay.recent_bytes, k_first_replay_bytes, FrameReader::k_max_batch_bytes);
  const std::uint64_t end = std::min(replay.rest.end, visible_.numbers().end);
  Cursor& cursor = *replay.cursor;
  cursor.copied.clear();
  std::size_t bytes = 0;
  for (std::uint64_t number = replay.rest.first;
       number < end && bytes + cursor.copied.size() * k_header_bytes < most; ++number) {
    const base::ByteSpan payload = recent_.find(number);
    if (payload.empty()) {
      break;
    }
    cursor.copied.push_back({{}, {}, payload});
    bytes += payload.size();
  }
  if (cursor.copied.empty()) {
    return;
  }
  // Appends overwrite the ring while the records are visited.
  cursor.copied_payloads.resize(std::max(cursor.copied_payloads.size(), bytes));
  std::byte* copy = cursor.copied_payloads.data();
  for (Record& record : cursor.copied) {
    std::ranges::copy(record.payload, copy);
    record.payload = {copy, record.payload.size()};
    copy += record.payload.size();
  }
  cursor.generation.reset();
  cursor.unvisited = cursor.copied;
  replay.recent_bytes += bytes + cursor.copied.size() * k_header_bytes;
}

// The log as it is now, if it still has the replay's next record. Gives the replay a cursor, and
// fills that if it needs no file. One lock covers both, so that no truncation comes between.
Result<OwnReader::Visible> OwnReader::visible_for(Replay& replay) {
  const std::uint64_t number = replay.rest.first;
  const base::MutexLock held(mutex_);
  if (refusal_) {
    return std::unexpected(*refusal_);
  }
  const RecordNumbers now = visible_.numbers();
  const bool has_read_removed = replay.cursor && replay.truncations != truncations_.count() &&
                                truncations_.lowest_since(replay.truncations) < number;
  if (has_read_removed || number >= now.end) {
    return fail(ErrorCode::invalid_argument, "truncated",
                "the log was truncated while it was read, and no longer has record " +
                    std::to_string(has_read_removed ? number - 1 : number),
                path_);
  }
  if (number < now.first) {
    return number_dropped(number, now.first, path_);
  }
  replay.truncations = truncations_.count();
  if (!replay.cursor) {
    replay.cursor = take_cursor(number - visible_.generation->base_number);
  }
  has_been_read_ = true;
  if (replay.cursor->unvisited.empty()) {
    copy_recent(replay);
  }
  return visible_;
}

bool OwnReader::is_replaced(const Visible& log) const {
  const base::MutexLock held(mutex_);
  return log.generation != visible_.generation;
}

Result<void> OwnReader::fill(Replay& replay) {
  // A drop or a truncation may remove the files of the generation that an attempt has begun with.
  for (;;) {
    VARVE_ASSIGN(const Visible log, visible_for(replay));
    Cursor& cursor = *replay.cursor;
    if (!cursor.unvisited.empty() || read_ahead(log, replay.rest, cursor)) {
      return {};
    }
    if (!is_replaced(log)) {
      auto outcome = read_alone(replay.rest.first, cursor);
      if (!is_replaced(log)) {
        return outcome;
      }
      cursor.unvisited = {};
    }
  }
}

// Fills the cursor, from the first wanted record on. False if anything is unusual.
bool OwnReader::read_ahead(const Visible& log, const RecordNumbers& wanted, Cursor& cursor) const {
  SharedGeneration& generation = *log.generation;
  const std::uint64_t ordinal = wanted.first - generation.base_number;
  const RecordMark target = RecordIndex::at_ordinal(ordinal);
  const bool continues = std::exchange(cursor.generation, std::nullopt) == generation.id;
  cursor.run_bytes = continues ? cursor.run_bytes : 0;
  const bool is_single = !continues && wanted.end - wanted.first == 1;

  const auto read_from = [&](const RecordMark& mark) -> std::span<const Record> {
    const std::uint64_t skip = ordinal - mark.ordinal;
    const auto [segment, offset] = mark.place;
    const auto file = FrameReader::may_skip(skip) ? generation.segment(segment) : nullptr;
    if (!file) {
      return {};
    }
    const std::uint64_t stored =
        segment == log.end.place.segment ? log.end.place.offset - offset : UINT64_MAX;
    return cursor.frames.read(*file, geometry_,
                              {{generation.id, geometry_.global_offset(segment, offset)},
                               skip,
                               is_single ? 1 : log.end.ordinal - ordinal,
                               std::min(std::max(cursor.run_bytes, k_first_replay_bytes), stored)});
  };
  const RecordMark nearest =
      generation.with_index([&](const RecordIndex& index) { return index.nearest(target); });
  auto records = read_from(later_mark(nearest, continues ? cursor.next : log.start));
  if (records.empty()) {
    constexpr std::uint64_t k_distance = FrameReader::k_max_skipped_bytes;
    const auto found = generation.seek(
        {*generation.directory, geometry_, log.end.place.segment, generation.base_number}, target,
        log.start, k_distance);
    records = found && found->ordinal == ordinal ? read_from(*found) : records;
    if (records.empty()) {
      return false;
    }
    generation.with_index([&](RecordIndex& index) { index.note(*found, k_distance); });
  }
  if (records.size() > 1 || continues) {
    note_places(generation, geometry_, ordinal, records);
  }
  cursor.generation = generation.id;
  cursor.unvisited = records;
  cursor.next = {ordinal + records.size(), place_at(records.back().next, geometry_)};
  cursor.run_bytes += stored_bytes(records);
  return true;
}

Result<void> OwnReader::read_alone(std::uint64_t number, Cursor& cursor) const {
  VARVE_ASSIGN(const auto reader, BareReader::open_for_writer(files_, path_));
  VARVE_ASSIGN(const auto record, reader->read_number(number));
  if (!record) {
    return fail(ErrorCode::damaged, "early-end",
                "the log's files end before record " + std::to_string(number) +
                    ", which was appended; run `" + model::repair_command(path_) + '`',
                path_);
  }
  cursor.copied_payloads.assign(record->payload.begin(), record->payload.end());
  cursor.copied.assign(1, {{}, {}, cursor.copied_payloads});
  cursor.unvisited = cursor.copied;
  return {};
}

}  // namespace varve::arena
