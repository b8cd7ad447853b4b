// SPDX-License-Identifier: MIT OR Apache-2.0
// A salvage as a user requests it, from the program or from Python.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "model/consequences.hpp"
#include "varve/salvage.hpp"
#include "varve/store.hpp"

namespace varve::model {
class SalvageSource;  // engine/fill/fill.hpp
}

namespace varve::store {

// "4096", "64K" or "2.5%". Errors: invalid_argument.
VARVE_NODISCARD Result<MaxLoss> parse_max_loss(const std::string& text);

// Call this before locating a store that is to be replaced: a swap that was killed may have left
// the store under another name.
VARVE_NODISCARD Result<void> finish_killed_swap(io::FileSystem& files, const std::string& path);

struct Salvaged {
  SalvageReport report;
  std::string warning = {};           // not empty if the store parses only with another option
  std::vector<model::Way> ways = {};  // as in the report's detail; empty if there is no choice
  std::shared_ptr<model::SalvageSource> source = {};  // for more dry runs, unless it was replaced
};

// Sees the report of the dry run before a store is replaced. May be empty.
using AnnounceSalvage = std::function<void(const SalvageReport&)>;

// Runs model::salvage_in_place() if `replace` is set, otherwise a SalvageSource, and fails as
// they do. Ranks the other ways to repair the store (repair_ways.hpp).
VARVE_NODISCARD Result<Salvaged> salvage(const Format& format, io::FileSystem& files,
                                         const std::string& path, const SalvageRequest& request,
                                         bool replace, FindingSink& findings,
                                         const AnnounceSalvage& announce = {});

}  // namespace varve::store
