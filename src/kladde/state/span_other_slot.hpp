// SPDX-License-Identifier: MIT OR Apache-2.0
// What an invalid header slot means in a file of the span revision. The first row that applies:
//
//   the slot is blank, and the file was consolidated and has only gained a journal   nothing
//   a seal has led to the journal of the next header                                 nothing is
//   lost otherwise                                                   as for any file
//   (lost_header.hpp)
#pragma once

#include "kladde/state/span_world.hpp"

namespace varve::kladde {

// Sets `world.other_slot`, and adds its finding. Errors are those of reading.
Result<void> examine_other_slot(const io::File& file, std::uint64_t max_memory_bytes,
                                SpanWorld& world);

}  // namespace varve::kladde
