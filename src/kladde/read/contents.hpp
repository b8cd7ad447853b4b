// SPDX-License-Identifier: MIT OR Apache-2.0
// The bytes of allocations, read from the file.
#pragma once

#include <string>

#include "kladde/read/checked_pages.hpp"
#include "kladde/read/reader.hpp"
#include "kladde/state/state.hpp"

namespace varve::kladde {

// Appends bytes [from, to) of the id, as far as it reaches. Fails as CheckedPages::read() does.
Result<void> append_contents(CheckedPages& pages, const State& state, Id id, std::uint32_t from,
                             std::uint32_t to, std::string& out);

// Whether the bytes are proven: those of the journal were when it was read, also where it ran over
// a data page; the others stand in a page that holds.
bool holds(const World& world, const ByteRun& run);
// Whether all bytes of the id are.
bool is_whole(const World& world, const State& state, Id id);

}  // namespace varve::kladde
