// SPDX-License-Identifier: MIT OR Apache-2.0
// Writes a complete file of the span revision, in the form that kladde's consolidated close leaves:
//
//   page 0   the header, with all span entries if they fit, else with the list of leaves
//   page 1   zeros
//   then     data pages: the descriptor table and the value, back to back
//   then     leaves, if any; kladde's libraries read no deeper tree
//
// Every page has the same epoch, and the journal pointer is past the end.
#pragma once

#include <cstdint>

#include "base/bytes.hpp"
#include "varve/file_system.hpp"
#include "varve/kladde_types.hpp"

namespace varve::kladde {

struct SpanContent {
  base::Bytes table;
  Fingerprint fingerprint{};
  base::Bytes value;  // at most 4 GiB together with the table
};

std::uint64_t span_file_bytes(const SpanContent& content);

// Writes to an empty file and syncs it. The file is valid only once this has succeeded, so the
// caller must publish it afterwards.
Result<void> write_span_file(io::File& file, const SpanContent& content);

}  // namespace varve::kladde
