// SPDX-License-Identifier: MIT OR Apache-2.0
// Replaces a broken store with its salvaged copy, for any format.
//
//   1. Refuse a part of a store, and a store that a writer has. Keep writers out from then on.
//   2. Salvage as a dry run. Stop unless the store is broken however it is read.
//   3. Salvage into a staging directory, and read the copy back.
//   4. Give the copy the store's owners and modes, and check that the store has not changed.
//   5. Swap the two, and keep the original as STORE.before-salvage-TIME (replace_whole.hpp).
//
// The original is never written to.
#pragma once

#include <functional>
#include <string>

#include "varve/salvage.hpp"
#include "varve/store.hpp"

namespace varve::model {

class SalvageSource;  // fill.hpp

// Sees the report of the dry run, and its source for more of them. An error stops the replacement.
// May be empty.
using ApproveSalvage = std::function<Result<void>(const SalvageReport&, SalvageSource&)>;

// `request.target` is ignored. The report's target is `path`, and its detail names the "original".
// A clean store that a salvage would keep completely is left alone, and the target is empty.
//
// Errors besides those of Format::salvage(): ErrorCode::locked if the store is being written;
// ErrorCode::unsupported if its verdict is unknown; ErrorCode::invalid_argument if `path` is a
// part of a store, if another reading of it is better, or if the salvaged
// store has another layout. The store is unchanged after an error, unless the message says
// otherwise.
Result<SalvageReport> salvage_in_place(const Format& format, io::FileSystem& files,
                                       const std::string& path, const SalvageRequest& request,
                                       FindingSink& findings, const ApproveSalvage& approve = {});

}  // namespace varve::model
