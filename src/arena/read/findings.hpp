// SPDX-License-Identifier: MIT OR Apache-2.0
// What a walk met, as findings in the contract's form.
#pragma once

#include "arena/payload/transaction.hpp"
#include "arena/read/log_walk.hpp"
#include "model/make_finding.hpp"
#include "varve/finding.hpp"

namespace varve::arena {

using model::error_finding;
using model::note_finding;
using model::warning_finding;

// A bad frame. `index` is its ordinal in its segment. The code is the reason word of section 3.2;
// the kind says what sections 7 and 9 call it. A torn tail is `torn-tail`, its kind the reason.
Finding damage_finding(const SegmentContext& segment, const Damage& damage, std::uint64_t index);

// For a log whose valid frames end at `end`, if committed_end names a later place.
std::optional<Finding> committed_end_finding(const SegmentContext& segment, std::uint64_t end);

// What stands behind the end: `frames-behind-end`, an error, or `remains-behind-end`, a note.
Finding behind_finding(const SegmentContext& segment, const BehindEnd& behind);

// A payload that breaks a rule (bad-payload, damaged) or is of a newer kind (a warning).
Finding payload_finding(const SegmentContext& segment, std::uint64_t frame_offset,
                        std::uint64_t index, const PayloadFault& fault);

// The sentence of section 7 for a bad frame: what it is, its reason, the proof.
std::string damage_text(const Damage& damage);

Finding locked_checkpoint_finding(const StoreMap& map);

}  // namespace varve::arena
