// SPDX-License-Identifier: MIT OR Apache-2.0
#include "arena/log/losses.hpp"

#include <algorithm>
#include <bit>

#include "arena/log/record_index.hpp"
#include "base/assert.hpp"

namespace varve::arena {

namespace {

constexpr std::size_t k_max_holes = 4096;  // that are in memory at a time

// Of the first two headers of a segment. One that is missing has none.
Result<SeqRun> first_seqs(const SegmentRun& run, std::uint32_t segment) {
  auto opened = run.open(segment);
  if (!opened && is_missing(opened.error())) {
    return SeqRun();
  }
  VARVE_ASSIGN(const auto image, std::move(opened));
  return leading_seqs(*image);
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

// The handler of a walk that only notes the seqs between the holes.
class SeqSurvey : public ScratchHandler {
 public:
  struct Output {};
  explicit SeqSurvey(std::vector<Hole>& holes) : ScratchHandler(1), holes_(holes) {}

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

UnitKind unit_at_end(const SegmentEnd& end) {
  return end.kind == SegmentEnd::Kind::marker        ? UnitKind::marker
         : end.kind == SegmentEnd::Kind::zero_header ? UnitKind::zero_header
                                                     : UnitKind::short_end;
}

}  // namespace

Result<LossJudge::FoundHoles> LossJudge::find_holes(std::uint64_t from, const SeqRun& next) const {
  FoundHoles found;
  std::vector<Hole>& holes = found.holes;
  SeqSurvey walk(holes);
  TailScanner scanner(image_);
  const auto note = [&](const Damage& damage) -> Result<bool> {
    const bool has_proof = !damage.resume && damage.proof;
    holes.push_back({damage.at, has_proof ? damage.proof->offset : damage.resume});
    holes.back().loss.resume = damage.resume;
    return holes.size() < k_max_holes;
  };
  for (std::optional start = from; start;) {
    VARVE_ASSIGN(const SegmentEnd end,
                 walk_segment(image_, !is_closed(), *std::exchange(start, std::nullopt),
                              {.policy = Policy::report, .settle_ms = 0}, walk, note, scanner));
    found.are_all = end.kind != SegmentEnd::Kind::stopped;
    if (!judges_end() || end.kind == SegmentEnd::Kind::damaged || !found.are_all) {
      break;
    }
    std::optional<BehindEnd> behind;
    if (!is_continued(walk.last_run(), next)) {
      VARVE_ASSIGN(behind, look_behind(image_, end, scanner));
    }
    Hole& hole = holes.emplace_back();
    hole.at.offset = end.offset;
    hole.at.kind = unit_at_end(end);
    if (behind && behind->frame) {
      hole.end = hole.loss.resume = behind->frame->offset;
      start = holes.size() < k_max_holes ? hole.end : std::nullopt;
    }
  }
  if (holes.size() == k_max_holes) {
    holes.pop_back();  // the frames after it were not seen
    found.are_all = false;
  }
  found.head = walk.head;
  return found;
}

// The seqs before a walk from `from` whose first unit is a hole.
SeqRun LossJudge::seqs_before(std::uint64_t from, const Known& known) const {
  SeqRun before;
  if (from != 0 && known.seq_before) {
    before.add(*known.seq_before);
  } else if (from == 0 && evidence_.bare && image_.index() != 0) {
    before = closing_seqs(run_, image_.index() - 1);
  }
  return before;
}

Result<void> LossJudge::survey(std::uint64_t from, std::uint64_t asked, const Known& known) {
  ++surveys_;
  holes_.clear();
  const LogPlace durable = evidence_.durable_end;
  SegmentFacts facts{.bare = evidence_.bare,
                     .closed = is_closed(),
                     .logical_bytes = image_.logical_bytes(),
                     .early_bytes = evidence_.early_bytes,
                     .durable_bytes = durable.segment == image_.index() ? durable.offset : 0};
  if (judges_end()) {
    VARVE_ASSIGN(facts.next, first_seqs(run_, image_.index() + 1));
  }
  VARVE_ASSIGN(FoundHoles found, find_holes(from, facts.next));
  facts.before = found.head.frames != 0 ? found.head : seqs_before(from, known);
  // No checksum covers a seq, so a single one must not count a hole against the earlier ones.
  if (facts.bare && found.head.frames == 1 && found.head.first != 0 && !found.holes.empty() &&
      (found.holes.front().end || found.holes.front().at.kind != UnitKind::marker)) {
    SeqRun earlier = seqs_before(from, known);
    if (earlier.frames != 0 && (is_one_bit_off(found.head.first, earlier.last + 1) ||
                                is_mark_of(found.head.first, earlier.last + 1))) {
      earlier.add(found.head.first);
      facts.before = earlier;
    }
  }
  if (judges_end() && found.are_all && !found.holes.empty()) {
    const auto start = from == 0 ? evidence_.start_of(image_.index()) : std::nullopt;
    if (known.ordinal && found.holes.front().at.offset == asked) {
      facts.at_first_hole = known.ordinal;
    } else if (start) {
      facts.at_first_hole = *start + found.head.frames;
    }
    facts.at_next_segment = evidence_.start_of(image_.index() + 1);
  }
  holes_ = judge_holes(facts, std::move(found.holes));
  return {};
}

std::vector<Hole>::const_iterator LossJudge::hole_at(std::uint64_t offset) const {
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

TailLoss LossJudge::at_torn_frame(const RunEnd& torn) const {
  const bool has_length = is_frame_header(torn.header, image_.logical_bytes() - torn.offset);
  const std::uint64_t end = torn.offset + (has_length ? torn.header.frame_bytes() : k_header_bytes);
  return judge_tail({{image_.index(), torn.offset},
                     evidence_.committed_end,
                     evidence_.durable_end,
                     end > evidence_.file_bytes});
}

Result<Loss> LossJudge::at_damage(const Damage& damage, const Known& known) {
  if (damage.kind == Damage::Kind::in_progress) {
    return Loss();
  }
  if (damage.kind != Damage::Kind::committed && damage.kind != Damage::Kind::earlier) {
    const bool is_unfinished =
        damage.kind == Damage::Kind::torn && at_torn_frame(damage.at) == TailLoss::none;
    return Loss{.exact = false, .burns_numbers = !is_unfinished};
  }
  VARVE_ASSIGN(Loss loss, at(damage.at.offset, known));
  if (loss.resume != damage.resume && damage.resume) {  // the file has changed in between
    loss = k_some_records;
  }
  if (!is_closed() && !damage.resume && evidence_.durable_end.segment > image_.index()) {
    loss.exact = false;
  }
  loss.burns_numbers = loss.any();
  return loss;
}

// The usual case, which needs only the last frame of this segment and the first of the next.
Result<bool> LossJudge::is_whole(const SegmentEnd& end, const Known& known) const {
  VARVE_ASSIGN(const SeqRun next, first_seqs(run_, image_.index() + 1));
  if (next.frames != 0 && next.first != 0) {
    if (end.kind == SegmentEnd::Kind::zero_header) {
      return false;  // one flipped bit in the last seq could bridge a cut
    }
    return ends_with_seq(image_, end.offset, next.first - 1);
  }
  const auto stored = known.ordinal ? evidence_.start_of(image_.index() + 1) : std::nullopt;
  return end.kind == SegmentEnd::Kind::marker && end.offset != 0 &&
         (!stored || stored == known.ordinal);
}

Result<Loss> LossJudge::at_end(const SegmentEnd& end, const Known& known) {
  VARVE_ASSIGN(Loss loss, count_at_end(end, known));
  // A crash can leave a new segment empty, but only committed_end shows that it had no record.
  loss.burns_numbers = loss.any() || (evidence_.file_bytes == 0 && !evidence_.committed_end);
  return loss;
}

Result<Loss> LossJudge::count_at_end(const SegmentEnd& end, const Known& known) {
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
    segment.judge = std::make_shared<LossJudge>(
        map.run(), segment.image,
        LossJudge::Evidence{map.store_is_arena, map.durable_end(), start_of,
                            early_bytes_of(segment_bytes), map.committed_end,
                            segment.file().file_bytes});
  }
  return *segment.judge;
}

TailLoss loss_at_tail(const StoreMap& map, std::uint64_t end) {
  return judge_tail({{map.segments.back().number, end}, map.committed_end, map.durable_end()});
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
  // The walk also counts a torn frame whose header is whole.
  const bool ends_torn = headers.frames == frames + 1;
  if (frames == 0 || (headers.frames != frames && !ends_torn)) {
    return by_format;
  }
  return headers.seqs.settled - (ends_torn ? 1 : 0);
}

}  // namespace varve::arena
