// SPDX-License-Identifier: MIT OR Apache-2.0
#include "record/decisions.hpp"

#include <array>

namespace varve::serve {

namespace {

using model::History;

bool has_waited(const SilenceFacts& f) { return f.is_idle || f.is_long; }
bool is_mute(const SilenceFacts& f) {
  return f.is_seeking && !f.has_answered && !f.has_event && !f.is_filtered;
}

bool is_contradicted(const SourceFacts& f) {
  return f.history == History::another_store && !f.may_switch && !f.has_rewound;
}

constexpr std::array k_silence_cases = std::to_array<DecisionCase<SilenceFacts, SilenceRuling>>({
    // The replay has ended without a recorded event.
    {[](const SilenceFacts& f) {
       return f.is_seeking && f.has_answered && (has_waited(f) || f.began_late);
     },
     SilenceRuling::widen},
    // A host whose clock is behind has no event after the cursor, but answers a longer rewind.
    {[](const SilenceFacts& f) { return is_mute(f) && !f.ends_earlier.has_value(); },
     SilenceRuling::probe_earlier},
    {[](const SilenceFacts& f) { return is_mute(f) && f.ends_earlier == true; },
     SilenceRuling::widen},
    // A filter may hide every event that would show the overlap. A stall looks the same.
    {[](const SilenceFacts& f) {
       return f.is_seeking && f.is_long && f.is_filtered && !f.has_event;
     },
     SilenceRuling::probe_live},
    {[](const SilenceFacts& f) { return f.is_seeking; }, SilenceRuling::wait},
    // The host may be another one with fewer events, or the start may lie beyond its end.
    {[](const SilenceFacts& f) { return !f.is_checked; }, SilenceRuling::check_source},
    {[](const SilenceFacts& f) { return has_waited(f) && f.was_overtaken; }, SilenceRuling::replay},
    // The replay has had its time.
    {[](const SilenceFacts& f) { return f.is_long && f.is_filtered && !f.is_vouched; },
     SilenceRuling::vouch},
});

constexpr std::array k_source_cases = std::to_array<DecisionCase<SourceFacts, SourceRuling>>({
    // Another numbering is not a gap: the host has the events under other seqs.
    {[](const SourceFacts& f) { return f.is_renumbered && f.is_foreign; }, SourceRuling::refuse},
    {[](const SourceFacts& f) { return f.is_renumbered; }, SourceRuling::warn_and_rewind},
    {[](const SourceFacts& f) { return f.history == History::same; }, SourceRuling::resume},
    // Nothing is left to compare, so only the user can know that the source has changed.
    {[](const SourceFacts& f) { return f.history == History::unchecked && !f.may_switch; },
     SourceRuling::resume},
    // A young recording has no row from before the block that a crash can lose.
    {[](const SourceFacts& f) {
       return is_contradicted(f) && f.may_have_crashed && !f.has_moved_events.has_value();
     },
     SourceRuling::probe_moved},
    {[](const SourceFacts& f) { return is_contradicted(f) && f.has_moved_events != true; },
     SourceRuling::refuse},
    // Such a host has never claimed to have the last row.
    {[](const SourceFacts& f) { return f.history == History::unchecked || f.is_foreign; },
     SourceRuling::rewind},
});

constexpr std::array k_rewind_cases = std::to_array<DecisionCase<RewindFacts, RewindRuling>>({
    {[](const RewindFacts& f) { return f.is_same_log; }, RewindRuling::rewind},
    {[](const RewindFacts& f) { return f.ends_in_download && f.may_switch; },
     RewindRuling::start_over},
    // Only the source knows which accounts are left.
    {[](const RewindFacts& f) { return f.ends_in_download; }, RewindRuling::refuse},
    {[](const RewindFacts& f) { return f.precedes_download && f.may_switch && f.wants_all; },
     RewindRuling::start_over},
    // A download has the effect of earlier events, but no row for a deletion.
    {[](const RewindFacts& f) { return f.precedes_download; }, RewindRuling::gap},
    // A host that lags gives the recorded events later times, so only a rewind can show it.
    {[](const RewindFacts& f) { return f.precedes_log && !f.awaits_proof; }, RewindRuling::gap},
});

constexpr std::array k_gap_cases = std::to_array<DecisionCase<GapFacts, GapRuling>>({
    {[](const GapFacts& f) { return f.begins_after_start; }, GapRuling::witnessed},
    {[](const GapFacts& f) { return f.has_row_before; }, GapRuling::recorded_here},
    // That server was set up after the recording had begun.
    {[](const GapFacts& f) { return f.has_bootstrap && f.began_live; }, GapRuling::unwitnessed},
    // A recording may ask for an earlier start than its server has.
    {[](const GapFacts& f) { return f.is_at_start && f.ends_in_log; }, GapRuling::recorded_here},
});

}  // namespace

SilenceRuling judge_silence(const SilenceFacts& facts) {
  return decide(k_silence_cases, facts, SilenceRuling::wait);
}

SourceRuling judge_source(const SourceFacts& facts) {
  return decide(k_source_cases, facts, SourceRuling::warn_and_rewind);
}

RewindRuling judge_rewind(const RewindFacts& facts) {
  return decide(k_rewind_cases, facts, RewindRuling::rewind);
}

GapRuling judge_gap(const GapFacts& facts) {
  return decide(k_gap_cases, facts, GapRuling::unwitnessed);
}

}  // namespace varve::serve
