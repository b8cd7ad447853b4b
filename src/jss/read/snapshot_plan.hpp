// SPDX-License-Identifier: MIT OR Apache-2.0
// The planner of section 17.4 over an archive that is already open.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "jss/read/archive.hpp"
#include "jss/read/select.hpp"
#include "varve/jss_plan.hpp"
#include "varve/scan.hpp"

namespace varve::jss {

// An error of reason "InvalidRequest".
std::unexpected<Error> invalid_request(std::string message);

// A request body, and what a predicate asks for on top of it.
Result<SnapshotRequest> snapshot_request_of(const Predicate& predicate, std::string_view body);

// A checksum as the protocol spells it: 16 lower-case hex digits.
std::string checksum_text(std::uint64_t checksum);

// One page. With `memory`, which is the archive's, a footer is reused as long as its file's
// identity and times stay the same.
Result<SnapshotPlan> plan_snapshot(Archive& archive, const ArchiveMemory* memory,
                                   const SnapshotRequest& request, const SnapshotLimits& limits);

// As StoreView::snapshot_plan().
Result<Json> snapshot_plan_document(Archive& archive, const ScanRequest& request,
                                    std::string_view body);

}  // namespace varve::jss
