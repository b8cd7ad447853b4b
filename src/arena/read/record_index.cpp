// SPDX-License-Identifier: MIT OR Apache-2.0
// A corrupt length can lead exactly to a later frame, and the count would then give each record
// after it another's number. So a frame is verified wherever the next one's seq does not follow its
// own, and at the end of a segment.
#include "arena/read/record_index.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <optional>

#include "arena/read/log_frames.hpp"
#include "base/reasons.hpp"

namespace varve::arena {

namespace {

constexpr std::uint64_t k_first_count_bytes = 4096 + 512;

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
        index_.note(mark_);
        last_ = frame;
        ++mark_.ordinal;
        mark_.place.offset += frame.header.frame_bytes();
      }
    }
    VARVE_ASSIGN(const bool valid, last_ ? confirm_last() : Result<bool>(true));
    return valid && mark_.place >= target.place;
  }

  const RunEnd& end() const { return end_; }
  std::optional<std::uint32_t> last_seq() const {
    return last_ ? std::optional(last_->header.seq) : std::nullopt;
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
    return false;
  }

  RecordIndex& index_;
  const SegmentImage& image_;
  RecordMark& mark_;
  std::optional<PlannedFrame> last_;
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
                "a valid frame follows the end of this segment, so later records have no numbers; "
                "run `varve verify`",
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
  const auto not_past = [&](const RecordMark& mark) {
    return mark.ordinal <= target.ordinal && mark.place <= target.place;
  };
  const auto after = std::ranges::partition_point(
      marks_, [&](const auto& group) { return not_past(group.front()); });
  return *std::prev(std::ranges::partition_point(*std::prev(after), not_past));
}

void RecordIndex::adopt(const RecordIndex& other, const RecordMark& from, std::uint32_t end_segment,
                        const RecordMark& to) {
  for (const auto& group : other.marks_) {
    for (const auto& [ordinal, place] : group) {
      if (place >= from.place && place.segment < end_segment) {
        note({ordinal - from.ordinal + to.ordinal,
              {place.segment - from.place.segment + to.place.segment, place.offset}});
      }
    }
  }
}

void RecordIndex::restart() {
  marks_ = RecordIndex().marks_;
  std::erase_if(counted_, [](const auto& entry) { return !entry.second.in_use; });
  for (auto& entry : counted_) {
    entry.second.in_use = false;
  }
}

Result<RecordMark> RecordIndex::count(const SegmentRun& run, RecordMark from,
                                      const RecordMark& target) {
  std::optional<std::uint32_t> seq_before;
  for (; !reaches(from, target) || seq_before; from.place = {from.place.segment + 1, 0}) {
    const bool is_last = from.place.segment >= run.last_segment;
    VARVE_ASSIGN(auto file,
                 run.directory.open_file(segment_name(from.place.segment), io::OpenMode::read));
    VARVE_ASSIGN(const io::FileIdentity identity, file->identity());
    const SegmentImage image(std::move(file), from.place.segment, identity.size_bytes,
                             run.geometry.logical_bytes(identity.size_bytes, is_last));
    SegmentCount segment(*this, image, from);
    const FileVersion version{identity.device, identity.inode, identity.modified_ns};
    const auto known = is_last || from.place.offset != 0 ? counted_.end() : counted_.find(version);
    if (known != counted_.end() && from.ordinal + known->second.records <= target.ordinal &&
        from.place.segment < target.place.segment) {
      VARVE_TRY(segment.run(RecordMark(from), seq_before));  // checks only the first seq
      note(from);
      from.ordinal += known->second.records;
      seq_before = known->second.last_seq;
      known->second.in_use = true;
      continue;
    }
    VARVE_ASSIGN(const bool reached, segment.run(target, seq_before));
    if (reached || is_last) {
      break;
    }
    VARVE_TRY(require_complete(image, segment.end()));
    seq_before = segment.last_seq();
    const LogPlace start{from.place.segment, 0};
    if (const RecordMark first = nearest(at_place(start));
        first.place == start && identity.inode != 0) {
      counted_[version] = {from.ordinal - first.ordinal, seq_before};
    }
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
