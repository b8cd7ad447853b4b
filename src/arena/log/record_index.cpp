// SPDX-License-Identifier: MIT OR Apache-2.0
// A corrupt length can lead exactly to a later frame, and the count would then give each record
// after it another's number. So a frame is verified wherever the next one's seq does not follow its
// own, and at the end of a segment.
#include "arena/log/record_index.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <optional>

#include "arena/log/lost_frames.hpp"
#include "arena/log/writer_hints.hpp"
#include "arena/read/log_frames.hpp"
#include "base/checksum.hpp"
#include "base/endian.hpp"
#include "base/reasons.hpp"

namespace varve::arena {

namespace {

constexpr std::uint64_t k_first_count_bytes = 4096 + 512;

constexpr std::size_t k_count_entry_bytes = 24;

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
  Result<bool> run(const RecordMark& target, std::optional<std::uint32_t> seq_before) {
    ChunkReader reader(image_, {mark_.place.offset}, UINT64_MAX);
    reader.begin_with(k_first_count_bytes);
    for (RawChunk chunk; !chunk.end; end_ = chunk.end.value_or(end_)) {
      VARVE_TRY(reader.next(chunk));
      for (const PlannedFrame& frame : chunk.frames) {
        // A writer that finds its last segment empty starts again at seq 0.
        if (!last_ && seq_before && frame.header.seq != *seq_before + 1 && frame.header.seq != 0) {
          return fail(ErrorCode::damaged, "early-end",
                      "records may be missing before this segment, so its own have no numbers; "
                      "run `varve verify`",
                      image_.file().path());
        }
        if (last_ && frame.header.seq != last_->header.seq + 1) {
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

Result<void> require_complete(const SegmentImage& image, const RunEnd& end) {
  if (end.kind == UnitKind::invalid) {
    return not_a_frame(image, end.offset, end.fault);
  }
  TailScanner scanner(image);
  VARVE_ASSIGN(const auto behind, look_behind(image, end_of_run(end), scanner));
  if (behind && (behind->frame || behind->undecided)) {
    return fail(ErrorCode::damaged, "frames-behind-end",
                "damage hides records of this segment, as `varve verify` shows",
                image.file().path());
  }
  return {};
}

}  // namespace

void RecordIndex::note(const RecordMark& mark) {
  const auto segment_of = [](const auto& group) { return group.front().place.segment; };
  const auto after = mark.place.segment >= segment_of(marks_.back())
                         ? marks_.end()
                         : std::ranges::upper_bound(marks_, mark.place.segment, {}, segment_of);
  std::vector<RecordMark>& known = *std::prev(after);
  if (segment_of(known) != mark.place.segment) {
    marks_.emplace(after, 1, mark);
  } else if (mark.place.offset >= known.back().place.offset + distance_bytes_) {
    known.push_back(mark);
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
              {place.segment - from.place.segment + to.place.segment, place.offset}});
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

RecordIndex RecordIndex::excerpt(const RecordMark& target) const {
  RecordIndex out;
  const RecordMark from = nearest(target);
  out.note(from);
  for (auto start = starts_.upper_bound(from.place.segment); start != starts_.end(); ++start) {
    out.starts_.insert(*start);
    if (!is_not_past({start->second.ordinal, {start->first, 0}}, target)) {
      break;
    }
  }
  return out;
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

void RecordIndex::save(io::Directory& arena, std::uint64_t generation) {
  if (!std::exchange(has_unsaved_, false)) {
    return;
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
  write_counts(arena, bytes, first * k_count_entry_bytes);
}

std::optional<RecordMark> RecordIndex::start_of(const SegmentRun& run, std::uint32_t segment) {
  if (segment == 0) {
    return RecordMark();
  }
  const auto start = starts_.find(segment);
  if (start == starts_.end() || segment > run.last_segment) {
    return std::nullopt;
  }
  const auto file = run.directory.open_file(segment_name(segment), io::OpenMode::read);
  std::array<std::byte, k_header_bytes> raw{};
  if (!file || !(*file)->read_at(raw, 0)) {
    return std::nullopt;
  }
  const FrameHeader header = decode_header(raw.data());
  if (frame_id(header.crc32, header.seq) != start->second.first_frame) {
    return std::nullopt;
  }
  const RecordMark mark{start->second.ordinal, {segment, 0}};
  note(mark);
  return mark;
}

Result<RecordMark> RecordIndex::seek(const SegmentRun& run, const RecordMark& target,
                                     const RecordMark& known) {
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
  return count(run, from, target);
}

std::optional<RecordMark> RecordIndex::pass_damage(const SegmentRun& run, const SegmentImage& image,
                                                   const RecordMark& at,
                                                   std::optional<std::uint32_t> seq_before) {
  const auto next = start_of(run, at.place.segment + 1);
  const auto rest = find_closing_run(image, at.place.offset + 1).value_or(std::nullopt);
  // One frame alone has nothing to confirm its seq, and a repair may have let that one jump.
  if (!rest || rest->frames < 2) {
    return next;
  }
  const LogPlace place{at.place.segment, rest->offset};
  if (next) {
    return next->ordinal > at.ordinal + rest->frames
               ? RecordMark{next->ordinal - rest->frames, place}
               : next;
  }
  const std::uint64_t bytes = rest->offset - at.place.offset;
  const bool may_have_restarted =
      at.place.offset == 0 && frames_between(UINT32_MAX, rest->first_seq, bytes);
  const auto lost = seq_before && !may_have_restarted
                        ? frames_between(*seq_before, rest->first_seq, bytes)
                        : std::nullopt;
  return lost ? std::optional(RecordMark{at.ordinal + *lost, place}) : std::nullopt;
}

Result<RecordMark> RecordIndex::count(const SegmentRun& run, RecordMark from,
                                      const RecordMark& target) {
  std::optional<std::uint32_t> seq_before;
  while (!reaches(from, target) || seq_before) {
    const bool is_last = from.place.segment >= run.last_segment;
    VARVE_ASSIGN(auto file,
                 run.directory.open_file(segment_name(from.place.segment), io::OpenMode::read));
    VARVE_ASSIGN(const io::FileIdentity identity, file->identity());
    const SegmentImage image(std::move(file), from.place.segment, identity.size_bytes,
                             run.geometry.logical_bytes(identity.size_bytes, is_last));
    SegmentCount segment(*this, image, from);
    VARVE_ASSIGN(const bool reached, segment.run(target, seq_before));
    if (reached || is_last) {
      break;
    }
    auto complete = require_complete(image, segment.end());
    if (complete) {
      seq_before = segment.last_seq();
      from.place = {from.place.segment + 1, 0};
      // Also a segment that has lost all its frames, and so has no seq to compare, shifts no
      // number.
      const auto next = start_of(run, from.place.segment);
      if (!next || next->ordinal == from.ordinal) {
        continue;
      }
      return fail(ErrorCode::damaged, "early-end",
                  fmt::format("this segment has lost its last records{}{}", k_continues_at,
                              run.first_number + next->ordinal),
                  image.file().path());
    }
    const auto after =
        pass_damage(run, image, from, from.place.offset == 0 ? seq_before : segment.last_seq());
    if (!after || !is_not_past(*after, target)) {
      if (after) {
        complete.error().message +=
            fmt::format("{}{}", k_continues_at, run.first_number + after->ordinal);
      }
      return std::unexpected(std::move(complete).error());
    }
    from = *after;
    seq_before.reset();
  }
  return from;
}

std::unexpected<Error> number_dropped(std::uint64_t number, std::uint64_t first,
                                      const std::string& path) {
  auto error = fail(ErrorCode::invalid_argument, "number-dropped",
                    fmt::format("record {} was dropped, or a compaction or salvage renumbered the "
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
           fmt::format("the log has no record {}: the next one to be appended is {}", number, end),
           path);
  if (number != end) {
    error.error().expected = Number::decimal(end);
    error.error().actual = Number::decimal(number);
  }
  return error;
}

}  // namespace varve::arena
