// SPDX-License-Identifier: MIT OR Apache-2.0
// When a fill may put a copy's segment in the place of the store's, as a function of facts.
#pragma once

#include <cstdint>

#include "engine/fill/fill_rules.hpp"

namespace varve::jss {

struct SegmentFacts {
  // Up to the segment's end, and as far as the copy's own compactions have looked.
  enum class History : std::uint8_t { shared, unknown, other };

  History history = History::unknown;
  bool may_be_older = false;      // it may have rows that the store's compactions have dropped
  bool loses_later_rows = false;  // the repaired store lacks some after the copy's
  bool precedes_store = false;    // it comes before the store's first segment
  bool start_is_missed = false;   // the store's notes say that no retention has removed it
};

constexpr model::Proof prove_segment(const SegmentFacts& facts) {
  if (facts.history == SegmentFacts::History::other) {
    return model::Proof::other_records;
  }
  if (facts.history == SegmentFacts::History::unknown) {
    return model::Proof::no_witness;
  }
  // Superseded rows are harmless only as long as the events that superseded them are all there.
  if (facts.may_be_older && facts.loses_later_rows) {
    return model::Proof::may_revive_records;
  }
  if (facts.precedes_store && !facts.start_is_missed) {
    return model::Proof::may_have_expired;
  }
  return model::Proof::proven;
}

}  // namespace varve::jss
