// SPDX-License-Identifier: MIT OR Apache-2.0
// Distinguishes a corrupt transaction from the end of a journal.
//
// A walk stops at the first checksum mismatch, whether a torn write, stale bytes or corruption
// caused it. Corruption is proven if changing one byte makes the transaction match the chain so
// far and another transaction chains on from it: both then belong to this journal, and the writer
// completed the first before it began the second. Without a successor, the byte may also be the
// only one that a torn write has missed.
#pragma once

#include <optional>

#include "kladde/read/walker.hpp"
#include "varve/finding.hpp"

namespace varve::kladde {

inline constexpr std::size_t k_max_journal_repairs = 4096;

struct CorruptByte {
  ByteRepair repair;
  std::byte found{0};
  bool is_in_last = false;  // no transaction follows, so corruption is not proven
};

// The finding of damage, for the transaction of that index which begins at `start`.
Finding corrupt_transaction(const CorruptByte& corrupt, Place start, std::uint64_t index);

// The note for other bytes than zeros at `offset`, where a journal ends after `transactions`.
Finding unproven_tail_note(std::uint64_t offset, std::uint64_t transactions);

// Whether the record bytes of a transaction are well formed.
using RecordCheck = bool (*)(base::ByteSpan records);

// Looks for such a byte at `start`, where the walk of segment `epoch` stopped. Returns nullopt for
// a journal of another epoch, for a sector lost in a power cut, and for a transaction that a live
// writer has completed since. Errors are those of reading.
Result<std::optional<CorruptByte>> find_corrupt_byte(PageReader& pages, std::uint64_t epoch,
                                                     const Checkpoint& start,
                                                     std::uint64_t max_bytes, RecordCheck decodes);

// The finding of damage if the `stopped` walk continues with an intact transaction in a partial
// last page. The format ignores such a page. But a writer adds each page whole before it appends to
// it, so the file was cut, which no crash explains. `file_bytes` is the size that the walk has
// seen.
Result<std::optional<Finding>> find_cut_journal(const io::File& file, std::uint64_t file_bytes,
                                                const JournalWalker& stopped,
                                                std::uint64_t max_bytes);

}  // namespace varve::kladde
