// SPDX-License-Identifier: MIT OR Apache-2.0
// The log of a remote archive: the client loop of section 17.5. The server's plan says which
// segments and blocks can hold rows of a filtered request; they are fetched side by side, filtered
// exactly and delivered in plan order.
#pragma once

#include <string>
#include <vector>

#include "remote/remote_archive.hpp"
#include "remote/remote_files.hpp"
#include "varve/scan.hpp"
#include "varve/store.hpp"

namespace varve::serve {

struct RemoteScanSource {
  RemoteFileSystem* files = nullptr;
  RemoteArchive* archive = nullptr;
  // All segments of the store, ascending.
  std::vector<RemoteSegment> segments;
  // The store is one segment, named by the address: findings do not name it again.
  bool single = false;
  // The log ends with `segments`, even if a plan names later ones.
  bool fixed_end = false;
};

// What a segment or block that cannot be fetched costs is its rows: a finding `remote-read` stands
// at its place, what follows is still delivered, and the scan ends in the error of the first one.
Result<ScanSummary> scan_remote_log(const RemoteScanSource& source, const ScanRequest& request,
                                    BatchSink& sink, FindingSink& findings);

// The same for a fold, whose filter the planner understands. A compaction during the scan may drop
// rows in favour of newer ones, so the scan continues until the server has sealed nothing more.
// With a fixed end it does so only if is_outdated().
// Errors: also locked, "changed-while-reading", if that does not happen within ten passes.
Result<ScanSummary> scan_remote_log_to_tip(RemoteScanSource source, ScanRequest request,
                                           BatchSink& sink, FindingSink& findings);

// The request for a plan that names what a predicate may want: as much of it as the protocol can
// say, so too much rather than too little. nullopt: nothing that a plan could leave out.
std::optional<jss::SnapshotRequest> plan_request_of(const Predicate& predicate);

}  // namespace varve::serve
