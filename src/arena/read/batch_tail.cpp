// SPDX-License-Identifier: MIT OR Apache-2.0
// 1. Find the count of the first frame, from the next one or else from those before it.
// 2. Follow the valid frames. A mark opens a batch, and the last frame that it announces closes it.
// 3. An end marker after them closes any batch, because a writer puts one only between batches.
#include "arena/read/batch_tail.hpp"

#include <algorithm>

#include "arena/read/header_walk.hpp"
#include "arena/read/log_walk.hpp"

namespace varve::arena {

namespace {

// The handler of a walk that follows the marks.
class BatchFollower : public ScratchHandler {
 public:
  struct Output {};
  explicit BatchFollower(std::uint32_t first_count) : ScratchHandler(1) {
    seqs_.add(first_count - 1);
  }

  bool wants_payloads() const { return false; }
  Result<bool> deliver(Output&, std::span<const PlannedFrame> frames) {
    for (const PlannedFrame& frame : frames) {
      follow(frame);
    }
    return true;
  }

  bool is_open() const { return awaited_ != 0; }
  bool would_open(const FrameHeader& next) const { return is_mark_of(next.seq, seqs_.last + 1); }
  // The last frame, if its seq is neither the expected count nor a mark for it.
  const std::optional<PlannedFrame>& odd_last() const { return odd_last_; }
  // The result if the batch of the last frame is unfinished.
  BatchTail without_last_batch(const RunEnd& end) const {
    return {end, begin_, frames_, first_count_};
  }

 private:
  void follow(const PlannedFrame& frame) {
    const std::uint32_t expected = seqs_.last + 1;
    const std::uint32_t settled = seqs_.settled;
    seqs_.add(frame.header.seq);
    const bool is_odd = seqs_.last != expected && seqs_.last != settled;
    odd_last_ = is_odd ? std::optional(frame) : std::nullopt;
    const std::uint32_t following = following_of(frame.header.seq, seqs_.last);
    // A mark that comes too early begins a batch of its own: an older release kept the frames
    // before it.
    if (awaited_ == 0 || (following != 0 && awaited_ != 1)) {
      begin_ = frame.offset;
      first_count_ = is_odd ? settled : seqs_.last;
      frames_ = 0;
    }
    ++frames_;
    awaited_ = following != 0 ? following : std::max(awaited_, 1U) - 1;
  }

  SeqRun seqs_;
  std::optional<PlannedFrame> odd_last_;
  std::uint32_t awaited_ = 0;  // frames that the last mark still announces
  // Of the last frame's batch.
  std::uint64_t begin_ = 0;
  std::uint64_t frames_ = 0;
  std::uint32_t first_count_ = 0;
};

// The count that a writer gave the frame at `offset`, which has this header.
Result<std::uint32_t> expected_count(const SegmentRun& run, const SegmentImage& image,
                                     std::uint64_t offset, const FrameHeader& header) {
  VARVE_ASSIGN(const HeaderCheck next, check_header_at(image, offset + header.frame_bytes()));
  if (next.kind == UnitKind::frame && is_mark_of(header.seq, next.header.seq - 1)) {
    return next.header.seq - 1;
  }
  if (next.kind == UnitKind::marker ||
      (next.kind == UnitKind::frame && stands_for(next.header.seq, header.seq + 1))) {
    return header.seq;
  }
  if (offset == 0 && (image.index() == 0 || is_mark_of(header.seq, 0))) {
    return 0;  // see LogWriter::add_batch() and seq_to_continue()
  }
  SeqRun before;
  if (offset == 0) {
    before = closing_seqs(run, image.index() - 1);
  } else {
    VARVE_ASSIGN(const HeaderSummary headers, walk_headers(image, 0, offset));
    before = headers.end.offset == offset ? headers.seqs : SeqRun();
  }
  if (before.frames == 0) {
    return header.seq;
  }
  return stands_for(header.seq, before.settled) ? before.settled : before.last + 1;
}

// A write that ends within a seq leaves a valid frame if the payload consists of zeros.
Result<bool> may_end_in_seq(const SegmentImage& image, const PlannedFrame& frame) {
  VARVE_ASSIGN(const auto nonzero, image.first_nonzero(frame.offset + k_header_bytes));
  return nonzero.value_or(UINT64_MAX) >= frame.offset + frame.header.frame_bytes() + k_header_bytes;
}

}  // namespace

std::optional<std::uint64_t> acknowledged_offset(const StoreMap& map) {
  if (!has_atomic_batches(map) || map.durable_end().segment > map.segments.back().number) {
    return std::nullopt;
  }
  return std::max(map.durable_end(), LogPlace{map.segments.back().number, 0}).offset;
}

Result<BatchTail> scan_batches(const SegmentRun& run, const SegmentImage& image, std::uint64_t from,
                               std::uint64_t to) {
  VARVE_ASSIGN(const HeaderCheck first, check_header_at(image, from));
  if (first.kind != UnitKind::frame) {
    return BatchTail{{first.kind, from, first.header, first.fault}, from};
  }
  VARVE_ASSIGN(const std::uint32_t count, expected_count(run, image, from, first.header));
  BatchFollower follower(count);
  VARVE_ASSIGN(const RunEnd end, walk_valid_frames(image, from, to, follower));
  // At `to`, any header is reported as a marker.
  const bool has_marker =
      end.kind == UnitKind::marker && end.header.raw_len == 0 && end.header.seq == k_marker_seq;
  bool is_unfinished = !has_marker && follower.is_open();
  if (const auto& odd = follower.odd_last(); odd && !has_marker && !is_unfinished) {
    VARVE_ASSIGN(is_unfinished, may_end_in_seq(image, *odd));
  }
  if (is_unfinished) {
    return follower.without_last_batch(end);
  }
  const bool ends_at_mark = end.kind == UnitKind::invalid && follower.would_open(end.header);
  return BatchTail{.end = end, .finished_end = end.offset, .ends_at_mark = ends_at_mark};
}

}  // namespace varve::arena
