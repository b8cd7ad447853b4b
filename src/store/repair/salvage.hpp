// SPDX-License-Identifier: MIT OR Apache-2.0
// A salvage as a user requests it, from the program or from Python.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "model/consequences.hpp"
#include "varve/salvage.hpp"
#include "varve/store.hpp"

namespace varve::store {

// "4096", "64K" or "2.5%". Errors: invalid_argument.
Result<MaxLoss> parse_max_loss(const std::string& text);

// Call this before locating a store that is to be replaced: a swap that was killed may have left
// the store under another name.
Result<void> finish_killed_swap(io::FileSystem& files, const std::string& path);

// A flag with which a salvage keeps records that it would otherwise set aside.
struct ThoroughSalvage {
  std::string flag;
  std::uint64_t kept_records = 0;
  bool is_recommended = false;
};

// The restore of a copy that may have what no fill can take.
struct OfferedRestore {
  std::string copy;
  std::vector<Consequence> consequences = {};
  bool is_recommended = false;  // rather than any salvage
};

struct Salvaged {
  SalvageReport report;
  std::string warning = {};  // not empty if the store parses only with another option

  // The planner's advice.
  std::vector<model::Way> ways = {};  // as in the report's detail; empty if there is no choice
  std::size_t best_way = 0;           // even if none is recommended
  std::vector<ThoroughSalvage> thorough = {};
  std::optional<OfferedRestore> restore = {};
  std::uint64_t untaken_records = 0;  // that only --fill-unproven would take from the copies

  bool recommends_restore() const { return restore && restore->is_recommended; }
};

// Sees the report of the dry run before a store is replaced. May be empty.
using AnnounceSalvage = std::function<void(const SalvageReport&)>;

// Runs model::salvage_in_place() if `replace` is set, otherwise a SalvageSource, and fails as
// they do. Ranks the other ways to repair the store (repair_ways.hpp). A queue holds each job that
// may have run.
Result<Salvaged> salvage(const Format& format, io::FileSystem& files, const std::string& path,
                         SalvageRequest request, bool replace, FindingSink& findings,
                         const AnnounceSalvage& announce = {});

}  // namespace varve::store
