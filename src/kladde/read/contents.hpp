// SPDX-License-Identifier: MIT OR Apache-2.0
// The bytes of allocations, read from the file.
#pragma once

#include <string>

#include "kladde/read/reader.hpp"
#include "kladde/state/state.hpp"
#include "varve/file_system.hpp"

namespace varve::kladde {

// Appends bytes [from, to) of the id, as far as it reaches. Errors are those of reading; a file
// that has become too short is ErrorCode::locked.
Result<void> append_contents(const io::File& file, const State& state, Id id, std::uint32_t from,
                             std::uint32_t to, std::string& out);

// Whether the bytes are proven: those of the journal were when it was read, also where it ran over
// a data page; the others stand in a page that holds.
bool holds(const World& world, const ByteRun& run);
// Whether all bytes of the id are.
bool is_whole(const World& world, const State& state, Id id);

}  // namespace varve::kladde
