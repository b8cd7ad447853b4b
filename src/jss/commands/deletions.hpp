// SPDX-License-Identifier: MIT OR Apache-2.0
#pragma once

#include "model/changes.hpp"
#include "model/descriptor.hpp"

namespace varve::jss {

// As model::ChangeDecoder::changes().
std::vector<model::Change> read_changes(const Batch& log);

// The descriptor's scan_deletions, for a view of an archive or of one of its typed tables. A sync
// is reported as a reset (model/deletion_keys.hpp).
Result<ScanSummary> scan_deletions(StoreView& view, const ScanRequest& request,
                                   const model::OnDeletion& found, FindingSink& findings);

}  // namespace varve::jss
