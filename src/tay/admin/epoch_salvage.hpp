// SPDX-License-Identifier: MIT OR Apache-2.0
// Salvage of a Store v2, in one of two ways.
//
//   copied    Manifest, base and index are intact. They are copied with the older epochs, and the
//             tail keeps its longest prefix that replays, as in version 1.
//   rebuilt   One of them is damaged, or the option `renumber` is given. Every record that fits the
//             state of its own job or schedule is applied, and the result becomes the base of a new
//             epoch without an index. With the option `hold`, it also gets the lost jobs that a
//             backup or an older epoch has (salvage_from_backup.hpp, older_epoch_jobs.hpp). An
//             intact store is rebuilt to take the jobs of another history (other_jobs.hpp).
#pragma once

#include "engine/files/tree_walk.hpp"
#include "tay/read/examine.hpp"
#include "tay/read/snapshot.hpp"
#include "tay/write/log_writer.hpp"
#include "varve/salvage.hpp"

namespace varve::tay {

// `side_files` is the verdict on the files that the format ignores.
// Errors besides those of Format::salvage(): those of salvage_newer_store(); ErrorCode::damaged if
// there is no epoch to read.
Result<SalvageReport> salvage_epoch(io::FileSystem& files, const Snapshot& snapshot,
                                    const SalvageRequest& request, const LogWriterOptions& options,
                                    Verdict side_files, FindingSink& findings);

// The new store gets the files that the format ignores. It would refuse everything else. The
// salvage itself takes care of an entry that `is_own`; one that `is_reserved` belongs to a Store
// v2.
model::Treatment salvage_treatment(const Snapshot& snapshot, const model::TreeEntry& entry,
                                   bool is_own, bool is_reserved);

// The finding and the verdict of a salvage, for which a damaged version is damage like any other.
Finding salvage_finding(const Snapshot& snapshot, const Refusal& refusal);
Verdict salvage_verdict(const Snapshot& snapshot, const Examination& found);

// Whether segments, or the end of one that is not the last, are gone with their records.
bool lacks_segment_bytes(const Snapshot& snapshot, const Examination& found);

}  // namespace varve::tay
