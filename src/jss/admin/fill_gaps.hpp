// SPDX-License-Identifier: MIT OR Apache-2.0
// How a fill treats the list of gaps and the recorder's note, so that neither hides a loss.
#pragma once

#include "engine/fill/fill_rules.hpp"

namespace varve::jss {

// The lists are merged by the gaps' ids:
//
// 1. The store's valid lines stay, with their states.
// 2. The copy's other gaps are added, unless the store has their rows again.
// 3. If the added lines are as long as the damaged ones, they replace them. Otherwise a damaged
//    line may have had a newer gap, and becomes a gap without bounds.
Result<void> fit_list_of_gaps(const model::FillWork& work, model::Offer& offer);

// For the archive that a fill has written. A gap that has a row for each of its numbers again is
// removed. One that has only some stays, because seqs are not dense, but accounts for no hole.
Result<void> revise_regained_gaps(io::FileSystem& files, const std::string& path);

// A refetch since the copy has moved the archive's seqs away from the server's. A recorder that
// trusted the copy's note would skip as many events, so the note is marked.
Result<void> fit_record_note(const model::FillWork& work, model::Offer& offer);

}  // namespace varve::jss
