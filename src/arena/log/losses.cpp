// SPDX-License-Identifier: MIT OR Apache-2.0
#include "arena/log/losses.hpp"

#include <algorithm>
#include <array>
#include <bit>

#include "arena/log/record_index.hpp"
#include "base/assert.hpp"

namespace varve::arena {

namespace {

constexpr std::uint64_t k_min_frame_bytes = k_header_bytes + 1;
constexpr std::uint32_t k_backwards_seqs = std::uint32_t{1} << 31;
constexpr std::size_t k_max_holes = 4096;  // that are in memory at a time
constexpr Loss k_some_records{1, false};

// The number of frames from one seq up to another, if there are any and they fit into `bytes`.
std::optional<std::uint64_t> frames_from(std::uint32_t seq, std::uint32_t seq_after,
                                         std::uint64_t bytes) {
  const std::uint32_t count = seq_after - seq;
  return count != 0 && count <= bytes / k_min_frame_bytes ? std::optional(count) : std::nullopt;
}

// Whether one run follows the other. A single odd seq on either side is outvoted.
bool is_continued(const SeqRun& before, const SeqRun& after) {
  const auto follows = [&](std::uint32_t seq) {
    return seq == before.last + 1 || seq == before.settled;
  };
  return before.frames != 0 && after.frames != 0 &&
         (follows(after.first) || (after.frames > 1 && follows(after.second - 1)));
}

// Whether one flipped bit explains the gap between two runs. It can only be in a seq that no
// neighbour confirms, and the last seq before the gap may be one that a salvage has let jump.
bool is_one_bit_apart(const SeqRun& before, const SeqRun& after) {
  const bool is_last_alone =
      before.frames == 1 ? before.last != 0 : before.last + 1 != before.settled;
  return (after.frames == 1 && (std::has_single_bit(after.first ^ before.settled) ||
                                std::has_single_bit(after.first ^ (before.last + 1)))) ||
         (is_last_alone && std::has_single_bit(before.last ^ (after.first - 1)));
}

Result<FrameHeader> stored_header(const SegmentImage& image, std::uint64_t offset) {
  std::array<std::byte, k_header_bytes> raw{};
  VARVE_TRY(image.read(raw, offset));
  return decode_header(raw.data());
}

// Of the first two headers of a segment. One that is missing has none.
Result<SeqRun> first_seqs(const SegmentRun& run, std::uint32_t segment) {
  SeqRun seqs;
  auto opened = run.open(segment);
  if (!opened && is_missing(opened.error())) {
    return seqs;
  }
  VARVE_ASSIGN(const auto image, std::move(opened));
  for (std::uint64_t at = 0; seqs.frames < 2 && at + k_header_bytes <= image->logical_bytes();) {
    VARVE_ASSIGN(const FrameHeader header, stored_header(*image, at));
    if (!is_frame_header(header, image->logical_bytes() - at)) {
      break;
    }
    seqs.add(header.seq);
    at += header.frame_bytes();
  }
  return seqs;
}

// Of a closed segment, if its headers lead to its end marker.
SeqRun closing_seqs(const SegmentRun& run, std::uint32_t segment) {
  const auto image = run.open(segment);
  const auto headers = image ? walk_headers(**image) : std::unexpected(image.error());
  return headers && headers->end.kind == UnitKind::marker ? headers->seqs : SeqRun();
}

// Searches backwards, so that the cost is that of the last frame.
Result<bool> ends_with_seq(const SegmentImage& image, std::uint64_t end, std::uint32_t seq) {
  constexpr std::uint64_t k_piece = 4096;
  base::Bytes bytes;
  for (std::uint64_t stop = end; stop > 0 && end - stop < k_max_frame_bytes;) {
    const std::uint64_t begin = stop - std::min(stop, k_piece);
    bytes.resize(stop - begin + k_header_bytes);
    VARVE_TRY(image.read(bytes, begin));
    while (stop > begin) {
      const FrameHeader header = decode_header(bytes.data() + (--stop - begin));
      if (header.seq == seq && stop + header.frame_bytes() == end &&
          is_frame_header(header, end - stop)) {
        return true;
      }
    }
  }
  return false;
}

}  // namespace

// The handler of a walk that only notes the seqs between the holes.
class LossJudge::Survey : public ScratchHandler {
 public:
  struct Output {};
  explicit Survey(std::vector<Hole>& holes) : ScratchHandler(1), holes_(holes) {}

  SeqRun head;  // before the first hole
  SeqRun& last_run() { return holes_.empty() ? head : holes_.back().after; }

  bool wants_payloads() const { return false; }
  Result<bool> deliver(Output&, std::span<const PlannedFrame> frames) {
    for (SeqRun& run = last_run(); const PlannedFrame& frame : frames) {
      run.add(frame.header.seq);
    }
    return true;
  }

 private:
  std::vector<Hole>& holes_;
};

// Counts by the bad frame's own lengths, or else by the seqs on both sides.
void LossJudge::count(Hole& hole, const SeqRun& before) const {
  const std::uint64_t bytes = *hole.end - hole.at.offset;
  const FrameHeader& bad = hole.at.header;
  const SeqRun& after = hole.after;
  hole.loss.records = hole.at.kind == UnitKind::marker ? 0 : 1;
  if (hole.at.kind != UnitKind::marker &&
      (bytes == bad.frame_bytes() || bytes == k_header_bytes + bad.raw_len ||
       bytes < 2 * k_min_frame_bytes)) {
    return;
  }
  // A salvage lets the seq of a closed segment's last frame jump, so that one confirms nothing.
  const bool confirmed = before.last + 1 == before.settled &&
                         (after.frames > 1 ? after.second == after.first + 1 : !is_closed());
  const bool may_have_restarted = hole.at.offset == 0 && frames_from(0, after.first, bytes);
  const auto between = before.frames != 0 && after.frames != 0 && (!evidence_.bare || confirmed) &&
                               (!may_have_restarted || before.settled == 0)
                           ? frames_from(before.last + 1, after.first, bytes)
                           : std::nullopt;
  hole.by_seqs = between.has_value();
  hole.loss.records = between.value_or(hole.loss.records);
  hole.loss.exact = between || (after.frames != 0 && after.first == bad.seq + 1);
}

// Seqs prove a loss here but do not count it, because a salvage may have let them jump.
Loss LossJudge::judge_end(const RunEnd& end, const SeqRun& before, const SeqRun& after) const {
  // No corrupt end marker looks like the header of the next frame.
  const bool is_next_frame = end.kind == UnitKind::invalid && end.header.seq == before.last + 1 &&
                             is_frame_header(end.header, image_.logical_bytes() - end.offset);
  if (is_next_frame) {
    return {1, false, true};
  }
  if (is_continued(before, after)) {
    return {};
  }
  const bool restarts = after.frames != 0 && after.first == 0;  // as in an empty last segment
  const bool has_gap = before.frames != 0 && after.frames != 0 && !restarts &&
                       after.first - before.settled < k_backwards_seqs;
  const bool early = is_early(end.offset);
  if (end.kind == UnitKind::marker || end.kind == UnitKind::short_end) {
    if (end.offset != 0 &&
        (before.frames == 0 || after.frames == 0 || restarts || is_one_bit_apart(before, after))) {
      return {};
    }
    const bool confirmed = before.frames > 1 && before.last + 1 == before.settled &&
                           after.frames > 1 && after.second == after.first + 1;
    return has_gap && confirmed ? Loss{1, false, true} : Loss{0, !early, early};
  }
  const bool is_bad = end.kind == UnitKind::invalid;
  const bool was_durable =
      evidence_.durable_end.segment == image_.index() && evidence_.durable_end.offset > end.offset;
  // A writer begins a segment only after a frame in the one before.
  if (has_gap || was_durable || end.offset == 0 ||
      (is_bad && is_frame_header(end.header, image_.logical_bytes() - end.offset))) {
    return {1, false, true};
  }
  return {0, !is_bad && (restarts || !early), early};
}

// The next segment's ordinal counts one hole that nothing else has, and checks the others.
void LossJudge::apply_counts(std::optional<std::uint64_t> at_first_hole) {
  auto next = evidence_.start_of(image_.index() + 1);
  const auto is_open = [](const Hole& hole) { return !hole.loss.exact; };
  const auto counted = [&] {
    std::uint64_t sum = at_first_hole.value_or(0);
    for (const Hole& hole : holes_) {
      sum += hole.after.frames + (hole.loss.exact ? hole.loss.records : 0);
    }
    return sum;
  };
  if (next && at_first_hole && std::ranges::none_of(holes_, is_open) && counted() != *next) {
    for (Hole& hole : holes_) {
      hole.loss.exact = !hole.by_seqs;
      hole.loss.records = hole.by_seqs ? 1 : hole.loss.records;
    }
    holes_.back().loss.exact = std::ranges::any_of(holes_, is_open);
  }
  if (!next || counted() > *next) {
    return;
  }
  if (at_first_hole && std::ranges::count_if(holes_, is_open) == 1) {
    Loss& loss = std::ranges::find_if(holes_, is_open)->loss;
    loss.records = *next - counted();
    loss.exact = true;
    loss.unplanned = loss.records != 0;
  }
  for (auto hole = holes_.rbegin(); hole != holes_.rend() && next; ++hole) {
    hole->loss.next = *next - hole->after.frames;
    next = hole->loss.exact ? std::optional(*hole->loss.next - hole->loss.records) : std::nullopt;
  }
}

Result<void> LossJudge::survey(std::uint64_t from, std::uint64_t asked, const Known& known) {
  ++surveys_;
  holes_.clear();
  const bool judges_end = evidence_.bare && is_closed();
  VARVE_ASSIGN(const SeqRun next, judges_end ? first_seqs(run_, image_.index() + 1) : SeqRun());
  Survey walk(holes_);
  TailScanner scanner(image_);
  const auto note = [&](const Damage& damage) -> Result<bool> {
    const bool has_proof = !damage.resume && damage.proof;
    holes_.push_back({damage.at, has_proof ? damage.proof->offset : damage.resume});
    holes_.back().loss.resume = damage.resume;
    return holes_.size() < k_max_holes;
  };
  SegmentEnd end;
  for (std::optional start = from; start;) {
    VARVE_ASSIGN(end,
                 walk_segment(image_, !is_closed(), *std::exchange(start, std::nullopt),
                              {.policy = Policy::report, .settle_ms = 0}, walk, note, scanner));
    if (!judges_end || end.kind == SegmentEnd::Kind::damaged ||
        end.kind == SegmentEnd::Kind::stopped) {
      break;
    }
    std::optional<BehindEnd> behind;
    if (!is_continued(walk.last_run(), next)) {
      VARVE_ASSIGN(behind, look_behind(image_, end, scanner));
    }
    Hole& hole = holes_.emplace_back();
    hole.at.offset = end.offset;
    hole.at.kind = end.kind == SegmentEnd::Kind::marker        ? UnitKind::marker
                   : end.kind == SegmentEnd::Kind::zero_header ? UnitKind::zero_header
                                                               : UnitKind::short_end;
    if (behind && behind->frame) {
      hole.end = hole.loss.resume = behind->frame->offset;
      start = holes_.size() < k_max_holes ? hole.end : std::nullopt;
    }
  }
  if (holes_.size() == k_max_holes) {
    holes_.pop_back();  // the frames after it were not seen
    end.kind = SegmentEnd::Kind::stopped;
  }

  SeqRun before = walk.head;
  if (before.frames == 0 && from != 0 && known.seq_before) {
    before.add(*known.seq_before);
  } else if (before.frames == 0 && from == 0 && evidence_.bare && image_.index() != 0) {
    before = closing_seqs(run_, image_.index() - 1);
  }
  for (Hole& hole : holes_) {
    if (hole.end) {
      count(hole, before);
    } else {
      hole.loss = judges_end ? judge_end(hole.at, before, next) : k_some_records;
    }
    if (hole.loss.exact && !hole.by_seqs && hole.loss.records == 1) {
      before.add(hole.at.header.seq);
    } else {
      before = {};
    }
    if (hole.after.frames > 1 || before.frames == 0) {
      before = hole.after;
    } else if (hole.after.frames == 1) {
      before.add(hole.after.first);
    }
  }
  // Frames between two holes may lie inside a lost payload, unless the seqs lead on from them.
  for (std::size_t i = holes_.size(); evidence_.bare && i-- > 1;) {
    if (holes_[i - 1].by_seqs && holes_[i].end && !holes_[i].loss.exact) {
      holes_[i - 1].loss.records = 1;
      holes_[i - 1].loss.exact = false;
    }
  }
  if (judges_end && end.kind != SegmentEnd::Kind::stopped) {
    const auto start = from == 0 ? evidence_.start_of(image_.index()) : std::nullopt;
    apply_counts(known.ordinal && holes_.front().at.offset == asked ? known.ordinal
                 : start ? std::optional(*start + walk.head.frames)
                         : std::nullopt);
  }
  return {};
}

std::vector<LossJudge::Hole>::const_iterator LossJudge::hole_at(std::uint64_t offset) const {
  const auto offset_of = [](const Hole& hole) { return hole.at.offset; };
  const auto hole = std::ranges::lower_bound(holes_, offset, {}, offset_of);
  return hole != holes_.end() && hole->at.offset == offset ? hole : holes_.end();
}

Result<Loss> LossJudge::at(std::uint64_t offset, const Known& known) {
  if (surveys_ == 0) {
    VARVE_TRY(survey(0, offset, known));
  }
  // The caller may have started after earlier damage, or passed frames by their headers.
  constexpr unsigned k_max_surveys = 4;
  const auto found = hole_at(offset);
  const bool knows_more = found == holes_.end() || (found != holes_.begin() && known.ordinal &&
                                                    !found->loss.ordinal_after(known.ordinal));
  const bool is_past = holes_.size() + 1 == k_max_holes && offset > holes_.back().at.offset;
  if (is_past || (knows_more && surveys_ < k_max_surveys)) {
    VARVE_TRY(survey(offset, offset, known));
  }
  const auto hole = hole_at(offset);
  VARVE_ASSERT(hole == holes_.end() || !hole->loss.resume || *hole->loss.resume > offset);
  return hole != holes_.end() ? hole->loss : Loss{0, false, true};
}

Result<Loss> LossJudge::at_damage(const Damage& damage, const Known& known) {
  if (damage.kind == Damage::Kind::in_progress) {
    return Loss();
  }
  if (damage.kind != Damage::Kind::committed && damage.kind != Damage::Kind::earlier) {
    return Loss{0, false};
  }
  VARVE_ASSIGN(Loss loss, at(damage.at.offset, known));
  if (loss.resume != damage.resume && damage.resume) {  // the file has changed in between
    return k_some_records;
  }
  if (!is_closed() && !damage.resume && evidence_.durable_end.segment > image_.index()) {
    loss.exact = false;
  }
  return loss;
}

// The usual case, which needs only the last frame of this segment and the first of the next.
Result<bool> LossJudge::is_whole(const SegmentEnd& end, const Known& known) const {
  VARVE_ASSIGN(const SeqRun next, first_seqs(run_, image_.index() + 1));
  if (next.frames != 0 && next.first != 0) {
    return ends_with_seq(image_, end.offset, next.first - 1);
  }
  const auto stored = known.ordinal ? evidence_.start_of(image_.index() + 1) : std::nullopt;
  return end.kind == SegmentEnd::Kind::marker && end.offset != 0 &&
         (!stored || stored == known.ordinal);
}

Result<Loss> LossJudge::at_end(const SegmentEnd& end, const Known& known) {
  if (end.kind == SegmentEnd::Kind::damaged) {
    return Loss();  // at_damage() has counted it
  }
  if (!is_closed()) {
    return Loss{0, evidence_.durable_end <= LogPlace{image_.index(), end.offset}};
  }
  if (!evidence_.bare) {
    return Loss{0, !is_early(end.offset), is_early(end.offset)};
  }
  if (end_ && end_->first == end.offset) {
    return end_->second;
  }
  Loss all;
  VARVE_ASSIGN(const bool whole, is_whole(end, known));
  if (!whole) {
    VARVE_ASSIGN(all, at(end.offset, known));
    for (auto hole = hole_at(end.offset); hole != holes_.end() && hole->loss.resume;) {
      all.hidden += hole->after.frames;
      const Loss loss = ++hole != holes_.end() ? hole->loss : Loss{0, false};
      all.records += loss.records;
      all.exact = all.exact && loss.exact;
      all.next = loss.next;
    }
  }
  return end_.emplace(end.offset, all).second;
}

LossJudge& judge_of(const SegmentContext& segment) {
  if (!segment.judge) {
    const StoreMap& map = segment.map;
    // Without a manifest the size of the segments is a guess.
    const std::uint64_t segment_bytes =
        std::min(map.geometry.segment_bytes, map.manifest ? UINT64_MAX : k_step_bytes);
    const auto start_of = [&map](std::uint32_t number) { return stored_start_of(map, number); };
    segment.judge =
        std::make_shared<LossJudge>(map.run(), segment.image,
                                    LossJudge::Evidence{map.store_is_arena, map.durable_end(),
                                                        start_of, early_bytes_of(segment_bytes)});
  }
  return *segment.judge;
}

Result<std::uint32_t> seq_to_continue(const SegmentRun& run, std::uint64_t frames,
                                      std::uint32_t by_format) {
  VARVE_ASSIGN(const SeqRun head, first_seqs(run, run.last_segment));
  if (frames > 1 && static_cast<std::uint32_t>(head.first + frames) == by_format) {
    return by_format;
  }
  if (frames <= 2 && run.last_segment != 0) {
    const SeqRun before = closing_seqs(run, run.last_segment - 1);
    if (before.frames != 0 && (frames == 0 || std::popcount(head.first ^ (before.last + 1)) <= 1)) {
      return static_cast<std::uint32_t>(before.last + 1 + frames);
    }
    if (frames == 0) {
      return k_backwards_seqs;  // a restart at 0 would hide what that segment has lost
    }
  }
  VARVE_ASSIGN(const auto image, run.open(run.last_segment));
  VARVE_ASSIGN(const HeaderSummary headers, walk_headers(*image));
  return frames != 0 && headers.frames == frames ? headers.seqs.settled : by_format;
}

}  // namespace varve::arena
