// SPDX-License-Identifier: MIT OR Apache-2.0
// The rule at the end of a tzdata file, which applies after its last listed change of offset.
#pragma once

#include <optional>
#include <string>

namespace varve::tay {

// Seconds east of UTC, at the start of the month.
struct ZoneOffsets {
  int january = 0;
  int july = 0;
};

// From the zone's file below $TZDIR or /usr/share/zoneinfo. Unset if that cannot be read, or has no
// rule with two changes per year.
std::optional<ZoneOffsets> yearly_offsets(const std::string& zone);

}  // namespace varve::tay
