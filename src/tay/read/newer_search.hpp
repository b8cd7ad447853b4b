// SPDX-License-Identifier: MIT OR Apache-2.0
// Looks for the records of a later release where the replay of a damaged store does not reach: in
// the bytes between its runs of records, and in the segments that it does not replay. A repair
// would otherwise drop them with the damage.
#pragma once

#include <optional>

#include "tay/read/examine.hpp"

namespace varve::tay {

// The first such record whose checksums match, if there is one. Errors: as open_segment().
Result<std::optional<Refusal>> find_unreached_newer_record(const Snapshot& snapshot,
                                                           const Examination& found);

}  // namespace varve::tay
