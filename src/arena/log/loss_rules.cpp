// SPDX-License-Identifier: MIT OR Apache-2.0
#include "arena/log/loss_rules.hpp"

#include <algorithm>
#include <bit>

#include "base/assert.hpp"

namespace varve::arena {

namespace {

constexpr std::uint64_t k_min_frame_bytes = k_header_bytes + 1;
constexpr Loss k_lost_end{1, false, true};

// The number of frames from one seq up to another, if there are any and they fit into `bytes`.
std::optional<std::uint64_t> frames_from(std::uint32_t seq, std::uint32_t seq_after,
                                         std::uint64_t bytes) {
  const std::uint32_t count = seq_after - seq;
  return count != 0 && count <= bytes / k_min_frame_bytes ? std::optional(count) : std::nullopt;
}

// Whether one flipped bit explains the gap between two runs. It can only be in a seq that no
// neighbour confirms, and the last seq before the gap may be one that a salvage has let jump.
bool is_one_bit_apart(const SeqRun& before, const SeqRun& after) {
  const bool is_last_alone =
      before.frames == 1 ? before.last != 0 : before.last + 1 != before.settled;
  return (after.frames == 1 && (is_one_bit_off(after.first, before.settled) ||
                                is_one_bit_off(after.first, before.last + 1))) ||
         (is_last_alone && std::has_single_bit(before.last ^ (after.first - 1)));
}

// Whether the last seq of the run is the one that the seqs before it lead to.
bool ends_in_order(const SeqRun& run) { return run.last + 1 == run.settled; }

bool begins_in_order(const SeqRun& run) { return run.frames > 1 && run.second == run.first + 1; }

// Whether the bad frame's own lengths lead to the next valid one, or only one frame fits there.
bool is_one_frame(const Hole& hole, std::uint64_t bytes) {
  const FrameHeader& bad = hole.at.header;
  return hole.at.kind != UnitKind::marker &&
         (bytes == bad.frame_bytes() || bytes == k_header_bytes + bad.raw_len ||
          bytes < 2 * k_min_frame_bytes);
}

// The number of frames that the seqs on both sides show, if they can be trusted.
std::optional<std::uint64_t> count_by_seqs(const SegmentFacts& facts, const SeqRun& before,
                                           const Hole& hole, std::uint64_t bytes) {
  const SeqRun& after = hole.after;
  // A salvage lets the seq of a closed segment's last frame jump, so that one confirms nothing.
  const bool confirmed =
      ends_in_order(before) && (after.frames > 1 ? begins_in_order(after) : !facts.closed);
  const bool may_have_restarted = hole.at.offset == 0 && frames_from(0, after.first, bytes);
  if (before.frames == 0 || after.frames == 0 || (facts.bare && !confirmed) ||
      (may_have_restarted && before.settled != 0)) {
    return std::nullopt;
  }
  return frames_from(before.last + 1, after.first, bytes);
}

// A hole that something valid follows.
void count_hole(const SegmentFacts& facts, const SeqRun& before, std::uint64_t bytes, Hole& hole) {
  hole.loss.records = hole.at.kind == UnitKind::marker ? 0 : 1;
  if (is_one_frame(hole, bytes)) {
    return;
  }
  const auto between = count_by_seqs(facts, before, hole, bytes);
  hole.by_seqs = between.has_value();
  hole.loss.records = between.value_or(hole.loss.records);
  const FrameHeader& bad = hole.at.header;
  // One flipped bit can give a zeroed header a seq that it never had.
  const bool has_stray_seq =
      bad.raw_len == 0 && bad.frame_bytes() == k_header_bytes && std::has_single_bit(bad.seq);
  hole.loss.exact = between || (hole.after.frames != 0 &&
                                stands_for(bad.seq, hole.after.first - 1) && !has_stray_seq);
}

// As in an empty last segment.
bool seqs_restart(const SeqRun& next) { return next.frames != 0 && next.first == 0; }

bool seqs_have_gap(const SeqRun& before, const SeqRun& next) {
  return before.frames != 0 && next.frames != 0 && !seqs_restart(next) &&
         next.first - before.settled < k_backwards_seqs;
}

// An end that a writer could have made, although the next segment does not continue the seqs.
Loss judge_orderly_end(const SegmentFacts& facts, const RunEnd& end, const SeqRun& before) {
  const SeqRun& next = facts.next;
  // A writer begins with this seq if damage hides the last one (seq_to_continue()). The damage may
  // since have been dropped or filled, so the jump proves nothing against an intact end marker.
  const bool was_unknown = next.first == k_backwards_seqs || next.second == k_backwards_seqs + 1;
  if (end.offset != 0 && end.kind == UnitKind::marker && was_unknown) {
    return {};
  }
  if (end.offset != 0 && (before.frames == 0 || next.frames == 0 || seqs_restart(next) ||
                          is_one_bit_apart(before, next))) {
    return {};
  }
  const bool confirmed = before.frames > 1 && ends_in_order(before) && begins_in_order(next);
  const bool early = end.offset < facts.early_bytes;
  return seqs_have_gap(before, next) && confirmed ? k_lost_end : Loss{0, !early, early};
}

// Whether one run continues the other only by a seq that its own neighbours contradict. Without an
// end marker, that may be a flipped bit which bridges a cut.
bool rests_on_odd_seq(const SeqRun& before, const SeqRun& after) {
  const bool is_first_odd = after.frames > 1 && is_one_bit_off(after.first, after.second - 1);
  const bool first_follows = stands_for(after.first, before.settled) && !is_first_odd;
  const bool second_follows = after.frames > 1 && stands_for(after.second, before.settled + 1);
  return !first_follows && !second_follows;
}

// Seqs prove a loss here but do not count it, because a salvage may have let them jump.
Loss judge_closed_end(const SegmentFacts& facts, const RunEnd& end, const SeqRun& before) {
  const bool is_bad = end.kind == UnitKind::invalid;
  const bool has_header = is_bad && is_frame_header(end.header, facts.logical_bytes - end.offset);
  // No corrupt end marker looks like the header of the next frame.
  const bool is_next_frame = has_header && seq_follows(before.last, end.header.seq);
  if (is_next_frame) {
    return k_lost_end;
  }
  if (is_continued(before, facts.next)) {
    const bool has_lost_marker = is_bad || end.kind == UnitKind::zero_header;
    return has_lost_marker && rests_on_odd_seq(before, facts.next) ? Loss{0, false, true} : Loss();
  }
  if (end.kind == UnitKind::marker || end.kind == UnitKind::short_end) {
    return judge_orderly_end(facts, end, before);
  }
  const bool has_gap = seqs_have_gap(before, facts.next);
  const bool was_durable = facts.durable_bytes > end.offset;
  // A writer begins a segment only after a frame in the one before.
  if (has_gap || was_durable || end.offset == 0 || has_header) {
    return k_lost_end;
  }
  const bool early = end.offset < facts.early_bytes;
  return {0, !is_bad && (seqs_restart(facts.next) || !early), early};
}

// A mark without a valid neighbour is decoded by the seqs on the other side of a gap of `bytes`.
void decode_lone_marks(SeqRun& before, SeqRun& after, std::uint64_t bytes) {
  if (before.frames == 0 || after.frames == 0) {
    return;
  }
  const auto most = static_cast<std::uint32_t>(bytes / k_min_frame_bytes + 1);
  const auto replace = [](SeqRun& lone, std::uint32_t count) {
    lone = {};
    lone.add(count);
  };
  if (before.frames == 1) {
    replace(before, count_within(before.first, after.first - most, most));
  }
  if (after.frames == 1) {
    replace(after, count_within(after.first, before.settled, most));
  }
}

// The seqs that precede the hole after this one.
SeqRun seqs_after(const Hole& hole, SeqRun before) {
  if (hole.loss.exact && !hole.by_seqs && hole.loss.records == 1) {
    before.add(hole.at.header.seq);
  } else {
    before = {};
  }
  if (hole.after.frames > 1 || before.frames == 0) {
    return hole.after;
  }
  if (hole.after.frames == 1) {
    before.add(hole.after.first);
  }
  return before;
}

// Frames between two holes may lie inside a lost payload, unless the seqs lead on from them.
void doubt_enclosed_frames(std::vector<Hole>& holes) {
  for (std::size_t i = holes.size(); i-- > 1;) {
    if (holes[i - 1].by_seqs && holes[i].end && !holes[i].loss.exact) {
      holes[i - 1].loss.records = 1;
      holes[i - 1].loss.exact = false;
    }
  }
}

bool is_uncounted(const Hole& hole) { return !hole.loss.exact; }

// The least ordinal that the next segment can begin with.
std::uint64_t counted_records(const SegmentFacts& facts, const std::vector<Hole>& holes) {
  std::uint64_t sum = facts.at_first_hole.value_or(0);
  for (const Hole& hole : holes) {
    sum += hole.after.frames + (hole.loss.exact ? hole.loss.records : 0);
  }
  return sum;
}

// The next segment's ordinal counts one hole that nothing else has, and checks the others.
void apply_counts(const SegmentFacts& facts, std::uint64_t at_next, std::vector<Hole>& holes) {
  if (facts.at_first_hole && std::ranges::none_of(holes, is_uncounted) &&
      counted_records(facts, holes) != at_next) {
    for (Hole& hole : holes) {
      hole.loss.exact = !hole.by_seqs;
      hole.loss.records = hole.by_seqs ? 1 : hole.loss.records;
    }
    holes.back().loss.exact = std::ranges::any_of(holes, is_uncounted);
  }
  const std::uint64_t counted = counted_records(facts, holes);
  if (counted > at_next) {
    return;
  }
  if (facts.at_first_hole && std::ranges::count_if(holes, is_uncounted) == 1) {
    Loss& loss = std::ranges::find_if(holes, is_uncounted)->loss;
    loss.records = at_next - counted;
    loss.exact = true;
    loss.unplanned = loss.records != 0;
  }
  for (auto hole = holes.rbegin(); hole != holes.rend(); ++hole) {
    at_next -= hole->after.frames;
    hole->loss.next = at_next;
    if (!hole->loss.exact) {
      break;
    }
    at_next -= hole->loss.records;
  }
}

}  // namespace

bool is_continued(const SeqRun& before, const SeqRun& after) {
  const auto follows = [&](std::uint32_t seq) {
    return stands_for(seq, before.last + 1) || stands_for(seq, before.settled);
  };
  return before.frames != 0 && after.frames != 0 &&
         (follows(after.first) || (after.frames > 1 && follows(after.second - 1)));
}

std::vector<Hole> judge_holes(SegmentFacts facts, std::vector<Hole> holes) {
  VARVE_ASSERT(!facts.at_next_segment || (facts.bare && facts.closed));
  SeqRun before = facts.before;
  for (Hole& hole : holes) {
    if (hole.end) {
      decode_lone_marks(before, hole.after, *hole.end - hole.at.offset);
      count_hole(facts, before, *hole.end - hole.at.offset, hole);
    } else if (facts.bare && facts.closed) {
      if (hole.at.kind != UnitKind::marker) {
        decode_lone_marks(before, facts.next, facts.logical_bytes - hole.at.offset);
      }
      hole.loss = judge_closed_end(facts, hole.at, before);
    } else {
      hole.loss = k_some_records;
    }
    before = seqs_after(hole, before);
  }
  if (facts.bare) {
    doubt_enclosed_frames(holes);
  }
  if (facts.at_next_segment && !holes.empty()) {
    apply_counts(facts, *facts.at_next_segment, holes);
  }
  return holes;
}

TailLoss judge_tail(const TailFacts& facts) {
  if (facts.committed_end > facts.end) {
    return TailLoss::before_committed_end;
  }
  if (facts.durable_end > facts.end) {
    return TailLoss::before_first_record;
  }
  // A crash tears a frame, but it does not cut the file, whose length is durable beforehand.
  return facts.ends_inside_frame && facts.committed_end != facts.end ? TailLoss::file_was_cut
                                                                     : TailLoss::none;
}

}  // namespace varve::arena
