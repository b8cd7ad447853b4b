// SPDX-License-Identifier: MIT OR Apache-2.0
// What an operator should do after a check. `varve verify` and the explorer both print this.
#pragma once

#include <algorithm>
#include <cstdint>

#include "model/beyond_salvage.hpp"
#include "model/descriptor.hpp"
#include "varve/store.hpp"

namespace varve::store {

enum class NextStep : std::uint8_t {
  none,
  repair,   // see damage_advice.hpp
  upgrade,  // a later release has written a part of the store
  // The same, but a queue's repair removes an unfinished write without reading the rest.
  repair_and_upgrade,
};

inline NextStep next_step(const Format& format, Verdict verdict, const FindingList& findings) {
  if (std::ranges::any_of(findings.findings(), &Finding::is_newer)) {
    return verdict == Verdict::torn && format.descriptor().job_queue != nullptr
               ? NextStep::repair_and_upgrade
               : NextStep::upgrade;
  }
  const bool is_broken = verdict == Verdict::torn || verdict == Verdict::damaged ||
                         std::ranges::any_of(findings.findings(), model::hides_records);
  return is_broken ? NextStep::repair : NextStep::none;
}

}  // namespace varve::store
