// SPDX-License-Identifier: MIT OR Apache-2.0
// Salvage of a store that has a unit of a later release, in either version. Only that release can
// judge which of the other records fit, so the one fault that is removed is an unfinished last
// write. All other bytes are copied as they are.
#pragma once

#include "tay/read/examine.hpp"
#include "varve/salvage.hpp"

namespace varve::tay {

// ErrorCode::unsupported, reason `newer-data`.
std::unexpected<Error> needs_later_release(const Refusal& newer, const std::string& path);

// `found.newer` is set. `faults` is the number of the other refusals. Fails with
// needs_later_release(), and writes nothing, unless the unfinished write is the only one.
Result<SalvageReport> salvage_newer_store(io::FileSystem& files, const Snapshot& snapshot,
                                          const Examination& found, std::uint64_t faults,
                                          const SalvageRequest& request, FindingSink& findings);

}  // namespace varve::tay
