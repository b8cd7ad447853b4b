// SPDX-License-Identifier: MIT OR Apache-2.0
#include <algorithm>

#include "record/record.hpp"

namespace varve::serve {

RecordStart RecordStart::of_cursor(std::uint64_t cursor) {
  if (cursor < k_min_time_cursor) {
    return {cursor, std::nullopt};
  }
  return {std::nullopt, static_cast<std::int64_t>(std::min<std::uint64_t>(cursor, INT64_MAX))};
}

std::string_view to_text(RecordState state) {
  return state == RecordState::live       ? "live"
         : state == RecordState::backfill ? "backfill"
                                          : "connecting";
}

Json RecordCounters::to_json(const std::string& url, const std::string& path) const {
  Json out = Json::object();
  out.set("schema", "varve.record/1")
      .set("url", shown_address(url))
      .set("path", path)
      .set("recorded", recorded.load())
      .set("durable", durable.load())
      .set("backfilled", backfilled.load())
      .set("repeated", repeated.load())
      .set("rejected", rejected.load())
      .set("gaps", gaps.load())
      .set("retries", retries.load())
      .set("switches", switches.load())
      .set("stream_bytes", stream_bytes.load())
      .set("segments_sealed", segments_sealed.load())
      .set("segments_removed", segments_removed.load())
      .set("compactions", compactions.load())
      .set("last_seq", last_seq == 0 ? Json() : Json(last_seq.load()))
      .set("last_time", last_time_us == 0 ? Json() : Json(last_time_us.load()));
  return out;
}

}  // namespace varve::serve
