// SPDX-License-Identifier: MIT OR Apache-2.0
#include "arena/read/interrupted_write.hpp"

#include <tuple>

#include "arena/read/header_walk.hpp"
#include "arena/read/log_walk.hpp"

namespace varve::arena {

namespace {

// The handler of a walk that checks whether all valid frames can belong to one batch.
class BatchMembers : public ScratchHandler {
 public:
  struct Output {};
  // The batch begins at `offset`, with this mark.
  BatchMembers(std::uint64_t offset, std::uint32_t mark)
      : ScratchHandler(1), first_count_(count_in_mark(mark)), last_offset_(offset) {
    announce(0, following_of(mark, first_count_));
  }

  bool wants_payloads() const { return false; }
  Result<bool> deliver(Output&, std::span<const PlannedFrame> frames) {
    has_stranger_ = !std::ranges::all_of(frames, [this](const auto& one) { return admit(one); });
    return !has_stranger_;
  }

  bool are_all() const { return !has_stranger_; }
  bool has_later_frames() const { return last_index_ != 0; }

 private:
  bool admit(const PlannedFrame& frame) {
    const std::uint64_t most = last_index_ + (frame.offset - last_offset_) / k_header_bytes;
    const auto index_of = [this](std::uint32_t count) {
      return (count - first_count_) & k_marked_count_mask;
    };
    const std::uint32_t seq = frame.header.seq;
    const std::uint32_t as_mark = index_of(count_in_mark(seq));
    const bool is_mark =
        as_mark % k_max_marked_frames == 0 && as_mark >= last_index_ && as_mark <= most;
    const std::uint32_t index = is_mark ? as_mark : index_of(seq);
    if (index < last_index_ || index > most || index > final_index_) {
      return false;
    }
    if (index % k_max_marked_frames == 0) {
      announce(index, is_mark ? following_of(seq, count_in_mark(seq)) : 0);
    }
    last_index_ = index;
    last_offset_ = frame.offset;
    return true;
  }

  void announce(std::uint32_t index, std::uint32_t following) {
    final_index_ = following == k_max_marked_frames ? UINT32_MAX : index + following;
  }

  std::uint32_t first_count_;  // its low bits
  std::uint64_t last_offset_;
  std::uint32_t last_index_ = 0;
  std::uint32_t final_index_ = 0;  // UINT32_MAX until a frame shows it
  bool has_stranger_ = false;
};

// Whether the seqs show that all valid frames from `tail.finished_end` on are of one batch.
Result<bool> is_one_batch(const SegmentImage& image, const BatchTail& tail) {
  VARVE_ASSIGN(const HeaderCheck first, check_header_at(image, tail.finished_end));
  BatchMembers members(tail.finished_end, first.header.seq);
  TailScanner scanner(image);
  for (std::uint64_t at = tail.finished_end;;) {
    VARVE_ASSIGN(const RunEnd end, walk_valid_frames(image, at, UINT64_MAX, members));
    if (!members.are_all()) {
      return false;
    }
    const auto next = scanner.next(end.offset + 1, false);
    if (!next && next.error().code == ErrorCode::limit) {
      return false;
    }
    VARVE_TRY(next);
    if (!*next) {
      return tail.is_unfinished() || tail.ends_at_mark || members.has_later_frames();
    }
    at = (*next)->offset;
  }
}

// Whether valid frames follow an end marker, or the last byte of one. No damage makes a marker, so
// a write has failed to replace it.
Result<bool> hides_write_behind_marker(const SegmentImage& image, const RunEnd& end) {
  constexpr unsigned k_last_byte_shift = 24;
  if (end.header.seq >> k_last_byte_shift != k_marker_seq >> k_last_byte_shift) {
    return false;
  }
  TailScanner scanner(image);
  VARVE_ASSIGN(const auto behind,
               look_behind(image, {SegmentEnd::Kind::marker, end.offset}, scanner));
  return behind && behind->frame;
}

Result<void> note_end_of_batches(const StoreMap& map, SegmentImage& image, std::uint64_t from) {
  VARVE_ASSIGN(const BatchTail tail, scan_batches(map.run(), image, from));
  VARVE_ASSIGN(const auto unfinished, unfinished_batch_of(image, tail));
  if (!unfinished && tail.end.kind != UnitKind::invalid) {
    // Zeros right at the note may lie anywhere, if the note belongs to other segments.
    if (tail.end.kind == UnitKind::marker || tail.end.offset != from) {
      image.set_horizon(tail.finished_end);
    }
    return {};
  }
  const unsigned wait_ms = image.quiet_since_ns() ? 0 : WalkOptions().settle_ms;
  VARVE_ASSIGN(const bool is_in_progress, changes_within(image, tail.end, wait_ms));
  if (is_in_progress) {
    image.set_horizon(tail.finished_end);
    return {};
  }
  if (unfinished) {
    image.set_unfinished(*unfinished);
  }
  VARVE_ASSIGN(const bool is_interrupted,
               has_unwritten_sector(image, tail.end.offset, tail.end.header));
  if (is_interrupted) {
    image.set_interrupted_write(tail.finished_end);
  }
  return {};
}

}  // namespace

Result<bool> has_unwritten_sector(const SegmentImage& image, std::uint64_t offset,
                                  const FrameHeader& header) {
  const bool has_length = is_frame_header(header, image.logical_bytes() - offset);
  const std::uint64_t length = has_length ? header.frame_bytes() : k_header_bytes;
  base::Bytes marker;
  append_marker(marker);
  base::Bytes part;
  for (std::uint64_t done = 0; done < length; done += part.size()) {
    part.resize(k_sector_bytes - (offset + done) % k_sector_bytes);
    VARVE_TRY(image.read(part, offset + done));
    for (std::size_t i = 0; i < part.size() && done + i < marker.size(); ++i) {
      part[i] &= ~marker[done + i];
    }
    if (find_nonzero(part) == part.size()) {
      return true;
    }
  }
  return false;
}

Result<std::optional<SegmentImage::Unfinished>> unfinished_batch_of(const SegmentImage& image,
                                                                    const BatchTail& tail) {
  const RunEnd& end = tail.end;
  SegmentImage::Unfinished batch{tail.finished_end, end.offset, {end.kind, end.header, {}}};
  bool is_unwritten = end.kind == UnitKind::marker;
  if (end.kind == UnitKind::invalid || tail.is_unfinished()) {
    VARVE_ASSIGN(is_unwritten, has_unwritten_sector(image, end.offset, end.header));
  }
  if (is_unwritten && !tail.is_unfinished()) {
    VARVE_ASSIGN(batch.is_one_write, hides_write_behind_marker(image, end));
  }
  if (is_unwritten && !batch.is_one_write && end.kind != UnitKind::marker) {
    VARVE_ASSIGN(batch.is_one_write, is_one_batch(image, tail));
  }
  return tail.is_unfinished() || batch.is_one_write ? std::optional(batch) : std::nullopt;
}

void fix_batch_end(const StoreMap& map, SegmentImage& image) {
  if (const auto from = acknowledged_offset(map)) {
    std::ignore = note_end_of_batches(map, image, *from);
  }
}

}  // namespace varve::arena
