// SPDX-License-Identifier: MIT OR Apache-2.0
#include "database/gaps/decision.hpp"

#include <algorithm>
#include <utility>

#include "base/format.hpp"
#include "database/gaps/decision_steps.hpp"
#include "database/gaps/descriptions.hpp"

namespace varve::database {

namespace {

// A gap behind the cursor can also come from a restore, after the database had its changes. A poll
// can read past a source's gap before it sees the list, so the cursor shows nothing. In doubt, the
// gap's time is both fetched and guarded.
Result<void> decide_listed_gap(GapDecider& decider, const NewListedGap& met) {
  const model::LogGap& gap = met.gap;
  const DatabaseFacts& facts = decider.facts;
  KnownGaps& ledger = decider.decision.ledger;
  VARVE_ASSIGN(const model::GapPlace place, met.probe.place(gap));
  const bool is_by_cursor = gap.source.empty() || !place.since_us;
  const auto read_us = is_by_cursor ? facts.read_us : ledger.ahead_until_us();
  if (!decider.miss_after(read_us.value_or(INT64_MIN), gap, place)) {
    ledger.note(gap, GapState::kept);
    return {};
  }
  // A gap of no duration stands for the lost rows of a refetch, which the database may have had.
  const bool is_unread = place.since_us && place.since_us != place.until_us &&
                         place.since_us >= (is_by_cursor ? facts.read_us : facts.earlier_read_us);
  ledger.note(gap, is_unread ? state_of_unread(gap) : GapState::missed);
  return {};
}

}  // namespace

void GapDecider::report(const std::string& description, std::string_view remedy) {
  if (decision.ledger.list(description)) {
    decision.warnings.push_back(
        base::format("{}; rows from before that may have missed a deletion or a takedown{}",
                     description, remedy));
  }
}

void GapDecider::miss(const MissedSpan& span) {
  report(span.description, "; that time is fetched again if a server still has it");
  decision.fetches.push_back(span);
}

bool GapDecider::miss_after(std::int64_t read_us, const model::LogGap& gap,
                            const model::GapPlace& place) {
  if (place.until_us && *place.until_us <= read_us && place.since_us < read_us) {
    return false;
  }
  miss({std::max(place.since_us.value_or(read_us), read_us), place.until_us,
        describe_listed_gap(gap)});
  return true;
}

void GapDecider::pass(const model::Continuity& how) {
  using enum model::Continuity::Kind;
  if (how.kind == missing || (how.kind == hole && how.gap.recorded)) {
    decision.ledger.note({how.gap, model::GapOrigin::own_loss}, state_of_unread(how.gap));
    miss({facts.read_us.value_or(INT64_MIN), std::nullopt, describe_break(how)});
  } else if (how.kind == hole) {
    decision.refusal = how.error(facts.archive);  // the keeper repairs it first
  } else {
    // The next connection finds its position by time.
    decision.refusal =
        fail(ErrorCode::locked, model::k_went_back_reason, how.text(), facts.archive).error();
  }
}

Result<GapDecision> decide(const DatabaseFacts& facts, const GapOccasion& occasion) {
  GapDecider decider{facts};
  if (const auto* const span = std::get_if<MissedSpan>(&occasion)) {
    decider.miss(*span);
  } else if (const auto* const broken = std::get_if<CursorBreak>(&occasion)) {
    decider.pass(broken->how);
  } else if (const auto* const listed = std::get_if<NewListedGap>(&occasion)) {
    VARVE_TRY(decide_listed_gap(decider, *listed));
  } else {
    VARVE_TRY(decide_load(decider, std::get<PlannedLoad>(occasion)));
  }
  return std::move(decider.decision);
}

}  // namespace varve::database
