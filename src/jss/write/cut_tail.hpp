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

// Durably saves bytes [begin, end) of a segment, named after their offset and a hash of them.
// `directory` contains the segment, and the caller holds the segment's lock.
Result<void> save_aside(io::Directory& directory, const SegmentFile& segment, std::uint64_t begin,
                        std::uint64_t end);

// The same for recovery, which must work with access to the segment alone: if the user may not
// create files next to it, returns the reason instead of failing.
Result<std::string> try_save_aside(io::Directory& directory, const SegmentFile& segment,
                                   std::uint64_t begin, std::uint64_t end);

}  // namespace varve::jss
