// SPDX-License-Identifier: MIT OR Apache-2.0
// The parts of decide() that a load shares with the feed.
#pragma once

#include <string>
#include <string_view>

#include "database/gaps/decision.hpp"

namespace varve::database {

// Each call adds to `decision`, whose ledger is the current one.
struct GapDecider {
  const DatabaseFacts& facts;
  GapDecision decision{facts.ledger};

  // Lists the gap for people, and warns unless it was just listed.
  void report(const std::string& description, std::string_view remedy = "");
  // The same, and it has that time fetched.
  void miss(const MissedSpan& span);
  // Does so for the part of a listed gap after `read_us`, and returns whether there is one.
  bool miss_after(std::int64_t read_us, const model::LogGap& gap, const model::GapPlace& place);
  // Passes the break, or refuses.
  void pass(const model::Continuity& how);
};

// The state of a gap of whose events the database has certainly read none.
inline GapState state_of_unread(const model::Gap& gap) {
  return gap.state == model::Gap::State::open ? GapState::unread : GapState::missed;
}

// See load_decision.cpp.
Result<void> decide_load(GapDecider& decider, const PlannedLoad& load);

}  // namespace varve::database
