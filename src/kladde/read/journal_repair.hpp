// SPDX-License-Identifier: MIT OR Apache-2.0
// Distinguishes a corrupt transaction from the end of a journal.
//
// A walk stops at the first checksum mismatch, whether a torn write, stale bytes or corruption
// caused it. Corruption is proven if changing one byte makes the transaction match the chain so
// far and another transaction chains on from it: both then belong to this journal, and the writer
// completed the first before it began the second.
#pragma once

#include <optional>

#include "kladde/read/walker.hpp"

namespace varve::kladde {

struct CorruptByte {
  ByteRepair repair;
  std::byte found{0};
};

// Whether the record bytes of a transaction are well formed.
using RecordCheck = bool (*)(base::ByteSpan records);

// Looks for that proof at `start`, where the walk of segment `epoch` stopped. Returns nullopt for
// a journal of another epoch, for a sector lost in a power cut, and for a transaction that a live
// writer has completed since. Errors are those of reading.
Result<std::optional<CorruptByte>> find_corrupt_byte(PageReader& pages, std::uint64_t epoch,
                                                     const Checkpoint& start,
                                                     std::uint64_t max_bytes, RecordCheck decodes);

}  // namespace varve::kladde
