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
    {[](const SourceFacts& f) {
       return f.history == History::another_store && !f.may_switch && !f.has_rewound;
     },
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

}  // namespace varve::serve
