// SPDX-License-Identifier: MIT OR Apache-2.0
// Recognises the span revision, which has the magic, version, pages and journal framing of the
// allocation design but other table entries and records. Its file holds three linked lists of
// spans (value, schema, private), whose heads are the header's three ids.
#pragma once

#include <cstdint>

#include "kladde/read/table_walker.hpp"

namespace varve::kladde {

enum class SpanEvidence : std::uint8_t {
  none,
  // The table and its chains are valid, or the journal begins as only that revision's does. A small
  // file of the allocation design can pass for that by chance.
  parses,
  // The schema chain has the header's fingerprint.
  proven,
};

// Examines the newest header, also one with a single corrupt byte. Errors are those of reading.
Result<SpanEvidence> find_span_evidence(PageReader& pages, const Slots& slots,
                                        std::uint64_t max_memory_bytes);

}  // namespace varve::kladde
