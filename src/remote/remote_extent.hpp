// SPDX-License-Identifier: MIT OR Apache-2.0
// What a server's listing shows of its archive's extent and holes.
#pragma once

#include <span>

#include "jss/read/gap_warnings.hpp"
#include "model/log_extent.hpp"
#include "remote/remote_archive.hpp"
#include "varve/scan.hpp"

namespace varve::serve {

model::LogExtent listed_extent(std::span<const RemoteSegment> segments);

// Gives the extent to a sink that takes it. For any other sink, returns
// the other holes that may hold rows of the request, in the order of its scan.
std::vector<model::Gap> holes_to_report(std::span<const RemoteSegment> segments,
                                        const ScanRequest& request, BatchSink& sink);

jss::GapWarnings gap_warnings(std::span<const RemoteSegment> segments, const ScanRequest& request,
                              FindingSink& findings);

// A server's plan silently omits a segment that was removed after the listing. ErrorCode::locked if
// one that may hold rows of the predicate is gone now.
Result<void> check_still_listed(RemoteArchive& archive, std::span<const RemoteSegment> segments,
                                const Predicate& predicate);

// Whether one of the segments with rows of the predicate's seqs is gone or another one now, or may
// have been compacted in favour of rows that were sealed after the listing.
Result<bool> is_outdated(RemoteArchive& archive, std::span<const RemoteSegment> segments,
                         const Predicate& predicate);

}  // namespace varve::serve
