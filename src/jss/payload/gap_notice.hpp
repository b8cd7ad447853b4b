// SPDX-License-Identifier: MIT OR Apache-2.0
// How `varve serve` tells a client of the v2 stream which events its own source has lacked. Such a
// gap may have only times, and a failover can use its numbers again, so the stream cannot end there
// as it does at the archive's own losses. Jetstream has no such message.
#pragma once

#include <cstdint>

#include "model/log_extent.hpp"

namespace varve::jss {

// A request with this header, whatever its value, gets the messages: one for each gap before the
// first event, whatever the cursor, and later one for each new gap.
inline constexpr const char* k_gap_notice_header = "Varve-Name-Gaps";
// The name of the #info. Its message is the gap's JSON, as in the listing of the segments.
inline constexpr const char* k_gap_notice_name = "UpstreamGap";
inline constexpr const char* k_upstream_gap_cause = "the server's own source lacked them";

// Whether a server's clients inherit this gap of its list. They get the rows of a refetch instead.
inline bool is_upstream_gap(const model::Gap& gap) {
  return !gap.source.empty() && gap.state != model::Gap::State::refetched;
}

// No row that precedes such a gap is as late as this.
inline std::int64_t end_of_upstream_gap(const model::Gap& gap) {
  const std::int64_t since_us = gap.since_us.value_or(INT64_MAX);
  return gap.until_us.value_or(since_us == INT64_MAX ? since_us : since_us + 1);
}

}  // namespace varve::jss
