// SPDX-License-Identifier: MIT OR Apache-2.0

#include <algorithm>
#include <array>

#include "base/format.hpp"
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

std::string size_in_words(std::uint64_t bytes) {
  constexpr std::array k_units{"bytes", "KiB", "MiB", "GiB", "TiB"};
  auto size = static_cast<double>(bytes);
  std::size_t unit = 0;
  for (; size >= 1024 && unit + 1 < k_units.size(); ++unit) {
    size /= 1024;
  }
  return base::format("{:.{}f} {}", size, unit == 0 ? 0 : 1, k_units[unit]);
}

std::string age_in_words(std::chrono::microseconds age) {
  using Unit = std::pair<std::chrono::seconds, const char*>;
  for (const auto& [length, name] :
       {Unit(86'400, "day"), Unit(3600, "hour"), Unit(60, "minute"), Unit(1, "second")}) {
    if ((age % length).count() == 0) {
      return base::format("{} {}{}", age / length, name, age == length ? "" : "s");
    }
  }
  return base::format("{} seconds", std::chrono::duration<double>(age).count());
}

Json RecordCounters::to_json(const std::string& url, const std::string& path) const {
  Json out = Json::object();
  out.set("schema", "varve.record/1")
      .set("url", shown_address(url))
      .set("path", path)
      .set("recorded", recorded.load())
      .set("durable", durable.load())
      .set("backfilled", backfilled.load())
      .set("restated", restated.load())
      .set("history_pending", history_pending != 0)
      .set("listed_accounts", listed_accounts.load())
      .set("missing_accounts", missing_accounts.load())
      .set("failed_accounts", failed_accounts.load())
      .set("overlong_records", overlong_records.load())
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
