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

// Marks an error as one about an intact unit that a newer engine wrote.
Finding as_newer(Finding finding);
// The error of a repair that cannot keep the unit of such a finding.
std::unexpected<Error> newer_data_error(const Finding& finding, const std::string& path);
// That error if a sidecar confirms a newer store.json or format.json, which no repair may replace.
Result<void> refuse_newer_files(const StoreMap& map);

// A payload that breaks a rule (damaged), or that is newer, too large or locked (unknown).
Finding payload_finding(const SegmentContext& segment, std::uint64_t frame_offset,
                        std::uint64_t index, const PayloadFault& fault);

// The sentence of section 7 for a bad frame: what it is, its reason, the proof.
std::string damage_text(const Damage& damage);

Finding locked_checkpoint_finding(const StoreMap& map);

}  // namespace varve::arena
