// SPDX-License-Identifier: MIT OR Apache-2.0
#include "record/decisions.hpp"

#include <gtest/gtest.h>

#include <vector>

namespace varve::serve {
namespace {

template <class Facts, class Answer>
void expect_rulings(Answer (*judge)(const Facts&),
                    const std::vector<std::pair<Facts, Answer>>& cases) {
  for (std::size_t at = 0; at < cases.size(); ++at) {
    EXPECT_EQ(judge(cases[at].first), cases[at].second) << "case " << at;
  }
}

TEST(RecordDecisions, WhatASilenceMeans) {
  using enum SilenceRuling;
  expect_rulings(
      judge_silence,
      {{{}, check_source},
       {{.is_long = true, .is_filtered = true}, check_source},
       {{.is_long = true, .is_checked = true}, wait},
       {{.is_idle = true, .is_filtered = true, .is_checked = true}, wait},
       {{.is_long = true, .is_filtered = true, .is_checked = true}, vouch},
       {{.is_long = true, .is_filtered = true, .is_checked = true, .is_vouched = true}, wait},
       {{.is_checked = true, .was_overtaken = true}, wait},
       {{.is_idle = true, .is_checked = true, .was_overtaken = true}, replay},
       {{.is_long = true, .is_filtered = true, .is_checked = true, .was_overtaken = true}, replay},
       {{.is_seeking = true}, probe_earlier},
       {{.is_seeking = true, .ends_earlier = true}, widen},
       {{.is_long = true, .is_seeking = true, .ends_earlier = false}, wait},
       {{.has_event = true, .is_seeking = true}, wait},
       {{.is_seeking = true, .has_answered = true}, wait},
       {{.is_idle = true, .is_seeking = true, .has_answered = true}, widen},
       {{.is_seeking = true, .has_answered = true, .began_late = true}, widen},
       {{.is_filtered = true, .is_seeking = true}, wait},
       {{.is_long = true, .is_filtered = true, .is_seeking = true}, probe_live}});
}

TEST(RecordDecisions, WhetherAHostContinuesTheArchive) {
  using enum SourceRuling;
  using enum model::History;
  expect_rulings(
      judge_source,
      {{{.history = same, .may_switch = true}, resume},
       {{.history = unchecked}, resume},
       {{.history = unchecked, .may_switch = true}, rewind},
       {{.history = went_back}, warn_and_rewind},
       {{.history = went_back, .is_foreign = true}, rewind},
       {{.history = another_store}, refuse},
       {{.history = another_store, .may_switch = true}, warn_and_rewind},
       {{.history = another_store, .has_rewound = true}, warn_and_rewind},
       {{.history = another_store, .may_have_crashed = true}, probe_moved},
       {{.history = another_store, .may_have_crashed = true, .has_moved_events = true},
        warn_and_rewind},
       {{.history = another_store, .may_have_crashed = true, .has_moved_events = false}, refuse},
       {{.history = another_store, .may_switch = true, .may_have_crashed = true}, warn_and_rewind},
       {{.is_renumbered = true}, warn_and_rewind},
       {{.is_renumbered = true, .is_foreign = true}, refuse}});
}

TEST(RecordDecisions, WhetherATimeIsACommonPlace) {
  using enum RewindRuling;
  expect_rulings(judge_rewind,
                 {{{.may_switch = true, .wants_all = true}, rewind},
                  {{.is_same_log = true, .ends_in_download = true}, rewind},
                  {{.ends_in_download = true, .wants_all = true}, refuse},
                  {{.ends_in_download = true, .may_switch = true}, start_over},
                  {{.precedes_download = true, .may_switch = true}, gap},
                  {{.precedes_download = true, .wants_all = true}, gap},
                  {{.precedes_download = true, .may_switch = true, .wants_all = true}, start_over},
                  {{.precedes_log = true}, gap},
                  {{.precedes_log = true, .awaits_proof = true}, rewind},
                  {{.precedes_download = true, .precedes_log = true, .awaits_proof = true}, gap}});
}

TEST(RecordDecisions, WhetherAServerCanCloseAGap) {
  using enum GapRuling;
  expect_rulings(
      judge_gap,
      {{{}, unwitnessed},
       {{.begins_after_start = true, .has_bootstrap = true, .began_live = true}, witnessed},
       {{.ends_in_log = true}, unwitnessed},
       {{.has_row_before = true, .ends_in_log = true, .has_bootstrap = true}, recorded_here},
       {{.is_at_start = true}, unwitnessed},
       {{.is_at_start = true, .ends_in_log = true, .has_bootstrap = true}, recorded_here},
       {{.is_at_start = true, .ends_in_log = true, .began_live = true}, recorded_here},
       {{.is_at_start = true, .ends_in_log = true, .has_bootstrap = true, .began_live = true},
        unwitnessed}});
}

}  // namespace
}  // namespace varve::serve
