// SPDX-License-Identifier: MIT OR Apache-2.0
// What a salvage means for a document or a store of allocations, and the other ways to salvage it.
//
// Everything that goes counts as lost, whether an entry is dropped or a change is undone, so that
// the ways can be compared by size. Only a copy that may have wrong values is worse than any loss.
#pragma once

#include "kladde/admin/salvage_source.hpp"
#include "kladde/admin/salvage_value.hpp"

namespace varve::kladde {

struct SalvageFindings {
  std::uint64_t zeroed_allocations = 0;
  bool may_lack_latest = false;         // a header or the journal's end is lost
  const ValueDamage* damage = nullptr;  // of a typed file whose value was examined
  bool is_empty = false;                // no allocation is left
};

void state_consequences(const SalvageSource& source, const SalvageRequest& request,
                        const SalvageFindings& found, SalvageReport& report);

}  // namespace varve::kladde
