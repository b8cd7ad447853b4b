// SPDX-License-Identifier: MIT OR Apache-2.0
// Loads the state that an epoch's index reaches. Older epochs also hold dead records, so their
// segments are checked but never replayed.
//
//   1. Walk every tree, checking each page against its reference.
//   2. Check each segment that a pointer names: its size, its SHA-256, and every unit in it.
//   3. Read the records of `root` and `schedules` in file order, and build the state from them.
//   4. Attach the results, and compare the other trees with that state. If `root` is damaged, they
//      supply the jobs that it no longer reaches.
#pragma once

#include "tay/read/examine.hpp"

namespace varve::tay {

// Of a gate in the tree `schedules`, before its availability key.
inline constexpr std::string_view k_gate_key_prefix("\0availability:", 14);

// Fills in `out`, whose segments have been walked and whose jobs are still empty. Returns false if
// anything was refused. Errors: io, or ErrorCode::locked if a compaction removed a file.
Result<bool> load_checkpoint(const Snapshot& snapshot, const IndexDescriptor& index,
                             const ExamineRequest& request,
                             const std::function<void(Refusal)>& refuse, Examination& out);

}  // namespace varve::tay
