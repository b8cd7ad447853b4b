// SPDX-License-Identifier: MIT OR Apache-2.0
// What a salvage says about every byte of a file.
#pragma once

#include <optional>
#include <vector>

#include "kladde/admin/page_fates.hpp"
#include "kladde/admin/salvage_source.hpp"

namespace varve::kladde {

// What was done with the journal of the world that was taken.
struct SalvagedJournal {
  Journal journal;
  std::uint64_t transactions = 0;  // taken
  std::uint64_t records = 0;       // the same
  // The first transaction that is malformed, and the next one: neither was taken, nor was what
  // follows.
  std::optional<Place> malformed;
  std::optional<Place> behind;
};

struct SalvagedRange {
  std::uint64_t offset = 0;
  std::uint64_t length = 0;
  PageFate fate;
  std::uint64_t records = 0;  // told with the first range of a fate
};

// In the file's order; they add up to its whole pages.
Result<std::vector<SalvagedRange>> salvaged_ranges(const SalvageSource& source,
                                                   const SalvagedJournal& journal);

}  // namespace varve::kladde
