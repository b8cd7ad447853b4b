// SPDX-License-Identifier: MIT OR Apache-2.0
// Replaces a broken store with its salvaged copy, for any format.
//
//   1. Refuse if a writer has the store. Take shared locks that keep writers out.
//   2. Salvage as a dry run, and stop unless a replacement is needed and wanted.
//   3. Salvage to STORE.before-salvage-TIME, and give the copy the owners and modes of the store.
//   4. Check that the store has not changed since step 1.
//   5. Exchange the two names atomically and sync their directory.
//
// The original is never written to. A crash before step 5 leaves it in place, and at most a
// complete copy beside it. Where the file system cannot exchange names, step 5 takes three renames;
// a crash between the last two leaves no STORE, and the copy as STORE.before-salvage-TIME.new.
#pragma once

#include <functional>
#include <string>

#include "varve/salvage.hpp"
#include "varve/store.hpp"

namespace varve::model {

// Sees the report of the dry run; an error stops the replacement. May be empty.
using ApproveSalvage = std::function<Result<void>(const SalvageReport&)>;

// `request.target` is ignored. The report's target is `path`, and its detail names the "original".
// A clean store that a salvage would keep completely is left alone, and the target is empty.
//
// Errors besides those of Format::salvage(): ErrorCode::locked if the store is being written;
// ErrorCode::unsupported if its verdict is unknown; ErrorCode::invalid_argument if `path` is a link
// or a mount point, or the salvaged store has another layout. The store is unchanged after an
// error, unless the message says otherwise.
Result<SalvageReport> salvage_in_place(const Format& format, io::FileSystem& files,
                                       const std::string& path, const SalvageRequest& request,
                                       FindingSink& findings, const ApproveSalvage& approve = {});

}  // namespace varve::model
