// SPDX-License-Identifier: MIT OR Apache-2.0
// What recovery cuts off a segment is saved first. A committed block whose first bytes are hurt
// looks like one that a crash kept from being written, and nobody can tell the two apart.
#pragma once

#include <string>

#include "jss/write/recovery.hpp"

namespace varve::jss {

// The directory beside a segment that holds what was cut off it.
std::string saved_tails(const std::string& segment);

// Whether there is anything to save of what a decision to truncate cuts off: zeros are not.
bool cuts_content(const RecoveryDecision& decision);

// Saves the bytes that the decision cuts off, durably, under the offset at which they stood and a
// hash of them. The caller holds the segment's lock. Where the user may not make files beside the
// segment the bytes are given up, since recovery needs no more than the segment: then says why.
Result<std::string> save_tail(io::Directory& directory, const SegmentFile& segment,
                              const RecoveryDecision& decision);

}  // namespace varve::jss
