// SPDX-License-Identifier: MIT OR Apache-2.0
#include "database/gaps/decision.hpp"

#include <algorithm>
#include <utility>

#include "base/format.hpp"
#include "base/json_writer.hpp"
#include "database/gaps/decision_steps.hpp"
#include "database/gaps/descriptions.hpp"

namespace varve::database {

namespace {

void pass_break_and_fetch(GapDecider& decider, const model::Continuity& how) {
  using enum model::Continuity::Kind;
  const DatabaseFacts& facts = decider.facts;
  if (how.kind == missing || (how.kind == hole && how.gap.recorded)) {
    decider.decision.ledger.note({how.gap, model::GapOrigin::own_loss}, state_of_unread(how.gap));
    decider.miss({facts.read_us.value_or(INT64_MIN), std::nullopt, describe_break(how)});
  } else if (how.kind == hole) {
    decider.decision.refusal = how.error(facts.archive);  // the keeper repairs it first
  } else {
    // The next connection finds its position by time.
    decider.decision.refusal =
        fail(ErrorCode::locked, model::k_went_back_reason, how.text(), facts.archive).error();
  }
}

const char* remedy_of_break(const model::Continuity& how) {
  if (how.kind != model::Continuity::Kind::hole) {
    return "; let the recorder catch up, then run this command once with --reconcile "
           "--trust-database; --reconcile alone undoes the changes that the archive lacks";
  }
  if (how.gap.recorded) {
    return "; pass --allow-gap to continue, and `varve record --refetch gaps` can then repair "
           "the rows";
  }
  return "; put the segment back, run `varve repair`, or pass --allow-gap to continue without it";
}

// A gap behind the cursor can also come from a restore, after the database had its changes.
Result<void> decide_listed_gap(GapDecider& decider, const NewListedGap& met) {
  const model::LogGap& gap = met.gap;
  KnownGaps& ledger = decider.decision.ledger;
  VARVE_ASSIGN(const model::GapPlace place, met.probe.place(gap));
  if (decider.facts.can_fetch) {
    // A poll can read past a source's gap before it sees the list, so the cursor shows nothing. In
    // doubt, its time is both fetched and guarded.
    const DatabaseFacts& facts = decider.facts;
    const bool is_by_cursor = gap.source.empty() || !place.since_us;
    const auto read_us = is_by_cursor ? facts.read_us : ledger.ahead_until_us();
    const bool is_missed = decider.miss_after(read_us.value_or(INT64_MIN), gap, place);
    // A gap of no duration stands for the lost rows of a refetch, which the database may have had.
    const bool is_unread = place.since_us && place.since_us != place.until_us &&
                           place.since_us >= (is_by_cursor ? facts.read_us : facts.earlier_read_us);
    ledger.note(gap, !is_missed  ? GapState::kept
                     : is_unread ? state_of_unread(gap)
                                 : GapState::missed);
    return {};
  }
  // A gap of no duration stands for the lost rows of a refetch, which the database may have had.
  const bool has_extent = gap.first || (gap.since_us && gap.since_us != gap.until_us);
  const bool is_ahead =
      has_extent && place.after >= met.reached.last && place.since_us >= ledger.ahead_until_us();
  VARVE_ASSIGN(const bool is_recorded, has_events_of(gap, met.probe));
  ledger.note(gap, is_ahead && !is_recorded ? GapState::missed : GapState::kept);
  decider.report(describe_listed_gap(gap), "; `varve record --refetch gaps` can repair them");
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
  if (facts.can_fetch) {
    decision.fetches.push_back(span);
  }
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
  if (facts.can_fetch) {
    pass_break_and_fetch(*this, how);
  } else if ((how.kind == missing || how.kind == hole) && facts.allows_gaps) {
    const model::LogGap gap{how.gap, model::GapOrigin::own_loss};
    if (decision.ledger.state_of(gap) == GapState::unknown) {
      const bool has_read = decision.ledger.ahead_until_us() > facts.committed_us;
      decision.ledger.note(gap, has_read ? GapState::kept : GapState::missed);
    }
    report(describe_break(how));
  } else {
    Error error = how.error(facts.archive);
    error.message += remedy_of_break(how) + refetch_advice(how, facts.committed_us);
    decision.refusal = std::move(error);
  }
}

Result<bool> has_events_of(const model::LogGap& gap, ArchiveProbe& probe) {
  if (gap.source.empty() || !gap.since_us || !gap.until_us || *gap.since_us >= *gap.until_us) {
    return false;
  }
  // Times need not ascend, so the numbers must fit too.
  VARVE_ASSIGN(const auto row,
               probe.first_row({gap.first, gap.last, *gap.since_us + 1, gap.until_us, {}}));
  return row.has_value();
}

std::string refetch_advice(const model::Continuity& how, std::int64_t last_time_us) {
  std::string advice;
  if (how.kind == model::Continuity::Kind::missing && last_time_us != 0) {
    advice =
        ". To fetch the missed changes, first run the recorder once with --refetch all --since ";
    base::append_rfc3339(advice, last_time_us);
  }
  return advice;
}

Result<GapDecision> decide(const DatabaseFacts& facts, const GapOccasion& occasion) {
  GapDecider decider{facts};
  if (const auto* const span = std::get_if<MissedSpan>(&occasion)) {
    decider.miss(*span);
  } else if (const auto* const broken = std::get_if<CursorBreak>(&occasion)) {
    decider.pass(broken->how);
  } else if (const auto* const damage = std::get_if<SkippedDamage>(&occasion)) {
    decider.report(damage->description);
  } else if (const auto* const listed = std::get_if<NewListedGap>(&occasion)) {
    VARVE_TRY(decide_listed_gap(decider, *listed));
  } else {
    VARVE_TRY(decide_load(decider, std::get<PlannedLoad>(occasion)));
  }
  return std::move(decider.decision);
}

}  // namespace varve::database
