// SPDX-License-Identifier: MIT OR Apache-2.0
// A corrupt length can lead exactly to a later frame, and the count would then give each record
// after it another's number. So a frame is verified wherever the next one's seq does not follow its
// own, and at the end of a segment.
#include "arena/log/record_index.hpp"

#include <algorithm>
#include <array>
#include <bit>
#include <optional>
#include <ranges>

#include "arena/log/losses.hpp"
#include "arena/log/writer_hints.hpp"
#include "arena/read/log_frames.hpp"
#include "base/assert.hpp"
#include "base/checksum.hpp"
#include "base/endian.hpp"
#include "base/format.hpp"
#include "base/reasons.hpp"

namespace varve::arena {

namespace {

constexpr std::uint64_t k_first_count_bytes = 4096 + 512;

constexpr std::size_t k_count_entry_bytes = 24;
// As a distance between marks, it keeps every mark that is new.
constexpr std::uint64_t k_any_distance = 1;

std::uint64_t frame_id(std::uint32_t crc32, std::uint32_t seq) {
  return std::uint64_t{crc32} << 32U | seq;
}

std::uint64_t count_entry_hash(std::uint64_t generation, std::uint64_t segment,
                               const std::byte* entry) {
  std::array<std::byte, 32> bytes{};
  base::store_le(bytes.data(), generation);
  base::store_le(bytes.data() + 8, segment);
  std::copy_n(entry, 16, bytes.data() + 16);
  return base::xxh3_64(bytes);
}

bool is_not_past(const RecordMark& mark, const RecordMark& target) {
  return mark.ordinal <= target.ordinal && mark.place <= target.place;
}

bool reaches(const RecordMark& mark, const RecordMark& target) {
  return mark.ordinal >= target.ordinal || mark.place >= target.place;
}

// Counts the frames of one segment.
class SegmentCount {
 public:
  SegmentCount(RecordIndex& index, const SegmentImage& image, RecordMark& mark)
      : index_(index), image_(image), mark_(mark) {}

  // Moves the mark. Returns whether it reached the target; otherwise see end().
  Result<bool> run(const RecordMark& target) {
    ChunkReader reader(image_, {mark_.place.offset}, UINT64_MAX);
    reader.begin_with(k_first_count_bytes);
    for (RawChunk chunk; !chunk.end; end_ = chunk.end.value_or(end_)) {
      VARVE_TRY(reader.next(chunk));
      for (const PlannedFrame& frame : chunk.frames) {
        if (last_ && !seq_follows(last_->header.seq, frame.header.seq)) {
          VARVE_ASSIGN(const bool valid, confirm_last());
          if (!valid) {
            return false;
          }
        }
        if (reaches(mark_, target)) {
          return true;
        }
        index_.note_frame(mark_, frame.header.crc32, frame.header.seq);
        seq_before_last_ = last_seq();
        last_ = frame;
        ++mark_.ordinal;
        mark_.place.offset += frame.header.frame_bytes();
      }
    }
    VARVE_ASSIGN(const bool valid, last_ ? confirm_last() : Result<bool>(true));
    return valid && mark_.place >= target.place;
  }

  const RunEnd& end() const { return end_; }
  // Of the last frame that was counted.
  std::optional<std::uint32_t> last_seq() const {
    return last_ ? std::optional(last_->header.seq) : seq_before_last_;
  }

 private:
  // Takes the last frame out of the count if it is corrupt.
  Result<bool> confirm_last() {
    VARVE_ASSIGN(const UnitCheck unit, check_at(image_, last_->offset, data_, room_));
    if (unit.kind == UnitKind::frame && unit.header == last_->header) {
      return true;
    }
    --mark_.ordinal;
    mark_.place.offset = last_->offset;
    end_ = {UnitKind::invalid, last_->offset, unit.header, unit.fault};
    last_.reset();
    return false;
  }

  RecordIndex& index_;
  const SegmentImage& image_;
  RecordMark& mark_;
  std::optional<PlannedFrame> last_;
  std::optional<std::uint32_t> seq_before_last_;
  RunEnd end_;
  base::Buffer data_;
  base::Buffer room_;
};

Error loss_error(const SegmentImage& image, const RunEnd& end, const Loss& loss) {
  if (end.kind == UnitKind::invalid) {
    return not_a_frame(image, end.offset, end.fault).error();
  }
  const bool hides = loss.resume.has_value();
  return fail(ErrorCode::damaged, hides ? "frames-behind-end" : "early-end",
              hides        ? "damage hides records of this segment, as `varve verify` shows"
              : loss.exact ? "this segment has lost its last records"
                           : "records may be missing at the end of this segment, so later ones "
                             "have no numbers; run `varve repair`",
              image.file().path())
      .error();
}

// Whether the seq of each segment's first frame has the same distance from its stored ordinal.
bool seqs_match_counts(const StoreMap& map) {
  RecordIndex index = stored_index_of(map);
  const SegmentRun run = map.run();
  std::optional<std::uint32_t> usual;
  for (const SegmentFile& segment : map.segments) {
    const auto start = index.start_of(run, segment.number);
    const auto image = run.open(segment.number);
    if (!start || !image) {
      continue;
    }
    const SeqRun seqs = leading_seqs(**image).value_or(SeqRun());
    const auto distance = static_cast<std::uint32_t>(seqs.first - start->ordinal);
    if (seqs.frames != 0 && std::exchange(usual, distance).value_or(distance) != distance) {
      return false;
    }
  }
  return true;
}

}  // namespace

void RecordIndex::note(const RecordMark& mark, std::uint64_t distance_bytes) {
  const auto segment_of = [](const auto& group) { return group.front().place.segment; };
  const auto after = mark.place.segment >= segment_of(marks_.back())
                         ? marks_.end()
                         : std::ranges::upper_bound(marks_, mark.place.segment, {}, segment_of);
  std::vector<RecordMark>& known = *std::prev(after);
  if (segment_of(known) != mark.place.segment) {
    marks_.emplace(after, 1, mark);
    return;
  }
  const auto next = mark.place.offset >= known.back().place.offset
                        ? known.end()
                        : std::ranges::upper_bound(known, mark.place, {}, &RecordMark::place);
  if (next == known.begin() ||
      mark.place.offset >= std::prev(next)->place.offset + distance_bytes) {
    known.insert(next, mark);
  }
}

RecordMark RecordIndex::nearest(const RecordMark& target) const {
  const auto not_past = [&](const RecordMark& mark) { return is_not_past(mark, target); };
  const auto after = std::ranges::partition_point(
      marks_, [&](const auto& group) { return not_past(group.front()); });
  return *std::prev(std::ranges::partition_point(*std::prev(after), not_past));
}

void RecordIndex::adopt(const RecordIndex& other, const RecordMark& from, std::uint32_t end_segment,
                        const RecordMark& to) {
  for (const auto& [segment, start] : other.starts_) {
    if (segment >= from.place.segment && segment < end_segment) {
      starts_[segment - from.place.segment + to.place.segment] = {
          start.ordinal - from.ordinal + to.ordinal, start.first_frame};
      has_unsaved_ = true;
    }
  }
  for (const auto& group : other.marks_) {
    for (const auto& [ordinal, place] : group) {
      if (place >= from.place && place.segment < end_segment) {
        note({ordinal - from.ordinal + to.ordinal,
              {place.segment - from.place.segment + to.place.segment, place.offset}},
             k_any_distance);
      }
    }
  }
}

void RecordIndex::note_frame(const RecordMark& mark, std::uint32_t crc32, std::uint32_t seq) {
  if (mark.place.offset == 0 && mark.place.segment != 0) {
    starts_[mark.place.segment] = {mark.ordinal, frame_id(crc32, seq)};
    has_unsaved_ = true;
  }
  note(mark);
}

RecordIndex RecordIndex::excerpt(const RecordMark& target,
                                 std::uint64_t mark_distance_bytes) const {
  RecordIndex out(mark_distance_bytes);
  const RecordMark from = nearest(target);
  out.note(from, k_any_distance);
  for (auto start = starts_.upper_bound(from.place.segment); start != starts_.end(); ++start) {
    out.starts_.insert(*start);
    if (!is_not_past({start->second.ordinal, {start->first, 0}}, target)) {
      break;
    }
  }
  return out;
}

void RecordIndex::merge(const RecordIndex& excerpt) {
  for (const auto& [segment, start] : excerpt.starts_) {
    if (!start.saved) {
      starts_[segment] = start;
      has_unsaved_ = true;
    }
  }
  for (const RecordMark& mark : excerpt.marks_ | std::views::join) {
    note(mark, k_any_distance);
  }
}

void RecordIndex::load(const io::Directory& arena, std::uint64_t generation, std::size_t segments) {
  if (segments < 2) {
    return;
  }
  const auto file = arena.open_file(k_counts_name, io::OpenMode::read);
  base::Bytes bytes(segments * k_count_entry_bytes);
  const std::size_t size = file ? (*file)->read_at(bytes, 0).value_or(0) : 0;
  for (std::uint32_t segment = 1; segment < size / k_count_entry_bytes; ++segment) {
    const std::byte* const entry = bytes.data() + segment * k_count_entry_bytes;
    if (base::u64le(entry + 16) == count_entry_hash(generation, segment, entry)) {
      starts_.try_emplace(segment, SegmentStart{base::u64le(entry), base::u64le(entry + 8), true});
    }
  }
}

RecordIndex::Counts RecordIndex::take_unsaved(std::uint64_t generation) {
  if (!std::exchange(has_unsaved_, false)) {
    return {};
  }
  base::Bytes bytes;
  std::uint32_t first = 0;
  for (auto& [segment, start] : starts_) {
    if (segment == 0 || (std::exchange(start.saved, true) && bytes.empty())) {
      continue;
    }
    first = bytes.empty() ? segment : first;
    bytes.resize((segment - first + 1) * k_count_entry_bytes);
    std::byte* const entry = &bytes[bytes.size() - k_count_entry_bytes];
    base::store_le(entry, start.ordinal);
    base::store_le(entry + 8, start.first_frame);
    base::store_le(entry + 16, count_entry_hash(generation, segment, entry));
  }
  return {std::move(bytes), first * k_count_entry_bytes};
}

Result<void> RecordIndex::forget_later(io::Directory& arena, std::uint64_t generation,
                                       std::size_t segments) {
  RecordIndex stored;
  stored.load(arena, generation, segments + 1);
  if (!stored.starts_.contains(static_cast<std::uint32_t>(segments))) {
    return {};
  }
  VARVE_ASSIGN(const auto file, arena.open_file(k_counts_name, io::OpenMode::read_write));
  VARVE_TRY(file->truncate(segments * k_count_entry_bytes));
  return file->sync();
}

std::optional<RecordMark> RecordIndex::start_of(const SegmentRun& run, std::uint32_t segment) {
  if (segment == 0) {
    return RecordMark();
  }
  const auto start = starts_.find(segment);
  if (start == starts_.end() || segment > run.last_segment) {
    return std::nullopt;
  }
  const auto image = run.open(segment);
  std::array<std::byte, k_header_bytes> raw{};
  if (!image || !(*image)->read(raw, 0)) {
    return std::nullopt;
  }
  const FrameHeader header = decode_header(raw.data());
  // Damage to the first frame does not make the entry stale. Only another frame there does.
  if (std::popcount(frame_id(header.crc32, header.seq) ^ start->second.first_frame) > 1) {
    base::Buffer data;
    base::Buffer room;
    const auto first = check_at(**image, 0, data, room);
    if (!first || first->kind == UnitKind::frame ||
        (segment == run.last_segment && first->kind != UnitKind::invalid)) {
      return std::nullopt;
    }
  }
  const RecordMark mark{start->second.ordinal, {segment, 0}};
  note(mark);
  return mark;
}

Result<RecordMark> RecordIndex::seek(const SegmentRun& run, const RecordMark& target,
                                     const RecordMark& known,
                                     std::optional<std::uint64_t>* after_damage) {
  RecordMark from = nearest(target);
  if (is_not_past(known, target) && from.place < known.place) {
    from = known;
  }
  for (auto start = starts_.rbegin(); start != starts_.rend() && start->first > from.place.segment;
       ++start) {
    if (is_not_past({start->second.ordinal, {start->first, 0}}, target)) {
      from = start_of(run, start->first).value_or(from);
    }
  }
  return count(run, from, target, after_damage);
}

Result<RecordMark> RecordIndex::count(const SegmentRun& run, RecordMark from,
                                      const RecordMark& target,
                                      std::optional<std::uint64_t>* after_damage) {
  const auto stored_start = [&](std::uint32_t segment) -> std::optional<std::uint64_t> {
    const auto start = start_of(run, segment);
    return start ? std::optional(start->ordinal) : std::nullopt;
  };
  while (!reaches(from, target)) {
    const std::uint32_t number = from.place.segment;
    VARVE_ASSIGN(const auto image, run.open(number));
    LossJudge judge(run, *image,
                    {true, {}, stored_start, early_bytes_of(run.geometry.segment_bytes)});
    while (from.place.segment == number && !reaches(from, target)) {
      SegmentCount segment(*this, *image, from);
      VARVE_ASSIGN(const bool reached, segment.run(target));
      if (reached || number >= run.last_segment) {
        return from;
      }
      const RunEnd& end = segment.end();
      const LossJudge::Known known{from.ordinal, segment.last_seq()};
      VARVE_ASSIGN(Loss loss, end.kind == UnitKind::invalid ? judge.at(end.offset, known)
                                                            : judge.at_end(end_of_run(end), known));
      if (loss.hidden != 0) {  // unlike a walk, the count continues in those frames
        VARVE_ASSIGN(loss, judge.at(end.offset, known));
      }
      const auto next = loss.ordinal_after(from.ordinal);
      const RecordMark after{
          next.value_or(0), loss.resume ? LogPlace{number, *loss.resume} : LogPlace{number + 1, 0}};
      if (!next || *next < from.ordinal || (loss.any() && !is_not_past(after, target))) {
        Error error = loss_error(*image, end, loss);
        if (next > from.ordinal) {
          tell_next_record(error, run.first_number + *next);
          if (after_damage != nullptr) {
            *after_damage = next;
          }
        }
        return std::unexpected(std::move(error));
      }
      VARVE_ASSERT(after.place > from.place);
      from = after;
    }
  }
  return from;
}

RecordIndex stored_index_of(const StoreMap& map) {
  constexpr std::size_t k_max_missing_segments = 4096;
  RecordIndex index;
  index.load(*map.arena, generation_id(map.live_name),
             std::min(map.segments.back().number + std::size_t{1},
                      map.segments.size() + k_max_missing_segments));
  return index;
}

std::string counts_to_back_up(const StoreMap& map) {
  std::string bytes;
  if (map.segments.size() > 1 && !map.refusal && !seqs_match_counts(map)) {
    bytes.resize(map.segments.size() * k_count_entry_bytes);
    const auto file = map.arena->open_file(k_counts_name, io::OpenMode::read);
    const auto all = std::as_writable_bytes(std::span(bytes));
    bytes.resize(file ? (*file)->read_at(all, 0).value_or(0) : 0);
    // A hint could be newer than the files that the backup has.
    std::ranges::fill(bytes | std::views::take(k_count_entry_bytes), '\0');
  }
  if (map.start_lost) {
    const base::Bytes hint = hint_bytes(map.live_name);
    bytes.replace(0, hint.size(), base::as_text(hint));
  }
  return bytes;
}

std::optional<std::uint64_t> stored_start_of(const StoreMap& map, std::uint32_t segment) {
  const auto start = stored_index_of(map).start_of(map.run(), segment);
  return start ? std::optional(start->ordinal) : std::nullopt;
}

std::optional<std::uint64_t> ordinal_at(const StoreMap& map, LogPlace place) {
  const auto mark = stored_index_of(map).seek(map.run(), RecordIndex::at_place(place), map.start);
  return mark && mark->place == place ? std::optional(mark->ordinal) : std::nullopt;
}

void tell_next_record(Error& damage, std::uint64_t number) {
  damage.message += base::format("; see `varve repair`; the log continues at record {}", number);
}

std::unexpected<Error> number_dropped(std::uint64_t number, std::uint64_t first,
                                      const std::string& path) {
  auto error = fail(ErrorCode::invalid_argument, "number-dropped",
                    base::format("record {} was dropped, or a compaction or salvage renumbered the "
                                 "log; its first record is now {}",
                                 number, first),
                    path);
  error.error().expected = Number::decimal(first);
  error.error().actual = Number::decimal(number);
  return error;
}

std::unexpected<Error> number_ahead(std::uint64_t number, std::uint64_t end,
                                    const std::string& path) {
  auto error =
      fail(ErrorCode::invalid_argument, reasons::k_number_ahead,
           base::format("the log has no record {}: the next one to be appended is {}", number, end),
           path);
  if (number != end) {
    error.error().expected = Number::decimal(end);
    error.error().actual = Number::decimal(number);
  }
  return error;
}

}  // namespace varve::arena
