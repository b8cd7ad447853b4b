// SPDX-License-Identifier: MIT OR Apache-2.0
// The decisions of the judge of losses, as tables of facts.
#include "arena/log/loss_rules.hpp"

#include <gtest/gtest.h>

namespace varve::arena {
namespace {

SeqRun consecutive_seqs(std::uint32_t first, std::uint32_t frames) {
  SeqRun run;
  for (std::uint32_t seq = first; seq != first + frames; ++seq) {
    run.add(seq);
  }
  return run;
}

constexpr std::uint64_t k_hole_offset = 5000;
constexpr FrameHeader k_no_header{0, UINT32_MAX, UINT32_MAX, 777};
constexpr FrameHeader k_sixth_header{0, 100, 100, 5};

// Five frames with the seqs 0 to 4 precede each hole.
SegmentFacts facts_after_five_frames(bool closed) {
  return {.closed = closed,
          .logical_bytes = 1 << 20,
          .early_bytes = 1000,
          .before = consecutive_seqs(0, 5)};
}

Hole hole_of(UnitKind kind, const FrameHeader& header) {
  Hole hole;
  hole.at.kind = kind;
  hole.at.offset = k_hole_offset;
  hole.at.header = header;
  return hole;
}

TEST(LossRules, CountAHoleBetweenFrames) {
  using enum UnitKind;
  struct Case {
    const char* what;
    UnitKind kind;
    FrameHeader header;
    std::uint64_t bytes;
    SeqRun after;
    bool closed;
    std::uint64_t records;
    bool exact;
  };
  const Case cases[] = {
      {"its own length", invalid, k_sixth_header, 116, consecutive_seqs(50, 3), false, 1, true},
      {"space for one", invalid, k_no_header, 20, consecutive_seqs(50, 3), false, 1, true},
      {"the seqs", invalid, k_no_header, 400, consecutive_seqs(8, 3), true, 3, true},
      {"more than fit", invalid, k_no_header, 400, consecutive_seqs(900, 3), true, 1, false},
      {"a last seq", invalid, k_no_header, 400, consecutive_seqs(8, 1), false, 3, true},
      {"a seq that may jump", invalid, k_no_header, 400, consecutive_seqs(8, 1), true, 1, false},
      {"a marker", marker, k_no_header, 400, consecutive_seqs(5, 3), true, 0, false},
  };
  for (const Case& one : cases) {
    Hole hole = hole_of(one.kind, one.header);
    hole.end = k_hole_offset + one.bytes;
    hole.after = one.after;
    const Loss loss = judge_holes(facts_after_five_frames(one.closed), {hole}).front().loss;
    EXPECT_EQ(loss.records, one.records) << one.what;
    EXPECT_EQ(loss.exact, one.exact) << one.what;
  }
}

TEST(LossRules, JudgeTheEndOfAClosedSegment) {
  using enum UnitKind;
  struct Case {
    const char* what;
    UnitKind kind;
    FrameHeader header;
    SeqRun next;
    std::uint64_t durable_bytes;
    std::optional<std::uint64_t> at_next_segment;
    std::uint64_t records;
    bool exact;
  };
  const Case cases[] = {
      {"continued", marker, k_no_header, consecutive_seqs(5, 2), 0, {}, 0, true},
      {"a gap", marker, k_no_header, consecutive_seqs(9, 2), 0, {}, 1, false},
      {"a restart", marker, k_no_header, consecutive_seqs(0, 2), 0, {}, 0, true},
      {"a hidden seq", marker, {}, consecutive_seqs(k_backwards_seqs, 2), 0, {}, 0, true},
      {"a hidden end", zero_header, {}, consecutive_seqs(k_backwards_seqs, 2), 0, {}, 1, false},
      {"a flipped bit", marker, k_no_header, consecutive_seqs(5 ^ 64, 1), 0, {}, 0, true},
      {"a corrupt marker", invalid, k_no_header, consecutive_seqs(5, 2), 0, {}, 0, true},
      {"the next frame", invalid, k_sixth_header, consecutive_seqs(5, 2), 0, {}, 1, false},
      {"zeros", zero_header, {}, consecutive_seqs(0, 2), 0, {}, 0, true},
      {"durable zeros", zero_header, {}, consecutive_seqs(0, 2), 6000, {}, 1, false},
      {"a counted gap", zero_header, {}, consecutive_seqs(9, 2), 0, 9, 4, true},
      {"a gap that only the counts show", marker, {}, consecutive_seqs(0, 2), 0, 7, 2, true},
      {"counts that are too low", zero_header, {}, consecutive_seqs(9, 2), 0, 3, 1, false},
  };
  for (const Case& one : cases) {
    SegmentFacts facts = facts_after_five_frames(true);
    facts.next = one.next;
    facts.durable_bytes = one.durable_bytes;
    facts.at_first_hole = 5;
    facts.at_next_segment = one.at_next_segment;
    const Loss loss = judge_holes(facts, {hole_of(one.kind, one.header)}).front().loss;
    EXPECT_EQ(loss.records, one.records) << one.what;
    EXPECT_EQ(loss.exact, one.exact) << one.what;
  }
}

TEST(LossRules, DoubtAnOddSeqThatBridgesACut) {
  const auto loss_at = [](UnitKind end, std::uint32_t last, std::uint32_t first,
                          std::uint32_t second) {
    SegmentFacts facts = facts_after_five_frames(true);
    facts.before.add(last);
    facts.next.add(first);
    facts.next.add(second);
    return judge_holes(facts, {hole_of(end, {})}).front().loss;
  };
  EXPECT_FALSE(loss_at(UnitKind::zero_header, 5 ^ 2, 8, 9).exact);
  EXPECT_FALSE(loss_at(UnitKind::zero_header, 5, 14 ^ 8, 15).exact);
  EXPECT_FALSE(loss_at(UnitKind::zero_header, 5 ^ 2, 6, 7).any());
  EXPECT_FALSE(loss_at(UnitKind::marker, 5 ^ 2, 8, 9).any());  // as after a salvage
}

TEST(LossRules, JudgeTheEndOfTheLog) {
  constexpr LogPlace k_before{1, 900};
  constexpr LogPlace k_log_end{2, 100};
  constexpr LogPlace k_after{2, 200};
  const std::pair<TailFacts, TailLoss> cases[] = {
      {{k_log_end, std::nullopt, {}, false}, TailLoss::none},
      {{k_log_end, k_before, k_before, false}, TailLoss::none},
      {{k_log_end, k_log_end, k_log_end, true}, TailLoss::none},
      {{k_log_end, k_before, k_before, true}, TailLoss::file_was_cut},
      {{k_log_end, std::nullopt, {}, true}, TailLoss::file_was_cut},
      {{k_log_end, k_log_end, k_after, false}, TailLoss::before_first_record},
      {{k_log_end, k_after, k_after, false}, TailLoss::before_committed_end},
  };
  for (const auto& one : cases) {
    EXPECT_EQ(judge_tail(one.first), one.second) << &one - cases;
  }
}

}  // namespace
}  // namespace varve::arena
