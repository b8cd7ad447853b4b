// SPDX-License-Identifier: MIT OR Apache-2.0
// A salvage as a user requests it, from the program or from Python.
#pragma once

#include <string>

#include "varve/salvage.hpp"
#include "varve/store.hpp"

namespace varve::store {

// "4096", "64K" or "2.5%". Errors: invalid_argument.
VARVE_NODISCARD Result<MaxLoss> parse_max_loss(const std::string& text);

// Call this before locating a store that is to be replaced: a swap that was killed may have left
// the store under another name.
VARVE_NODISCARD Result<void> finish_killed_swap(io::FileSystem& files, const std::string& path);

struct Salvaged {
  SalvageReport report;
  std::string warning = {};  // not empty if the store parses only with another option
};

// Runs model::salvage_in_place() if `replace` is set, otherwise Format::salvage(), and fails as
// they do.
VARVE_NODISCARD Result<Salvaged> salvage(const Format& format, io::FileSystem& files,
                                         const std::string& path, const SalvageRequest& request,
                                         bool replace, FindingSink& findings);

}  // namespace varve::store
