// SPDX-License-Identifier: MIT OR Apache-2.0
#include "model/log_extent.hpp"

#include <tuple>
#include <utility>

#include "base/checksum.hpp"
#include "base/format.hpp"
#include "base/json_writer.hpp"
#include "model/cursor.hpp"

namespace varve::model {

// The times of a store's own loss come from its neighbours, and change with those.
std::string Gap::id() const {
  const std::string key =
      is_own_loss() ? base::format("{} {}", first.value_or(0), last.value_or(0)) : json().text();
  return base::format("{:016x}", base::xxh3_64(base::as_bytes(key)));
}

bool Gap::operator==(const Gap& other) const {
  const auto members = [](const Gap& gap) {
    return std::tie(gap.first, gap.last, gap.since_us, gap.until_us, gap.cause, gap.source,
                    gap.recorded);
  };
  return members(*this) == members(other);
}

bool Gap::may_hold(const Predicate& predicate) const {
  return overlaps(predicate.seq_first.value_or(0), predicate.seq_last.value_or(UINT64_MAX)) &&
         !(since_us && predicate.until_us && *predicate.until_us <= *since_us) &&
         !(until_us && predicate.since_us && *predicate.since_us > *until_us);
}

std::string Gap::text() const {
  std::string range = "records may be missing";
  if (!is_shown_number(first.value_or(0)) || !is_shown_number(last.value_or(0))) {
    if (first && last && is_shown_number(*last - *first)) {
      range = first == last ? "1 record is missing"
                            : base::format("{} records are missing", *last - *first + 1);
    }
  } else if (first && last) {
    range = first == last ? base::format("record {} is missing", *first)
                          : base::format("records {} to {} are missing", *first, *last);
  } else if (first) {
    range = base::format("records from {} on may be missing", *first);
  } else if (last) {
    range = base::format("records up to {} may be missing", *last);
  } else {
    if (since_us) {
      base::append_rfc3339(range += " from ", *since_us);
    }
    if (until_us) {
      base::append_rfc3339(range += " until ", *until_us);
    }
  }
  return cause.empty() ? range : range + ": " + cause;
}

Json Gap::json() const {
  const auto or_null = [](const auto& value) { return value ? Json(*value) : Json(); };
  return Json::object()
      .set("first", or_null(first))
      .set("last", or_null(last))
      .set("since_us", or_null(since_us))
      .set("until_us", or_null(until_us))
      .set("cause", cause)
      .set("source", source);
}

Json Gap::json_with_state() const {
  Json out = json();
  if (state != State::open) {
    out.set("state", k_gap_state_names.at(std::to_underlying(state)));
  }
  return out;
}

Json Gap::listed_json() const {
  return json()
      .set("id", id())
      .set("origin", k_gap_origin_names.at(std::to_underlying(listed_origin)))
      .set("state", k_gap_state_names.at(std::to_underlying(state)));
}

Json gaps_json(std::span<const Gap> gaps) {
  Json out = Json::array();
  for (const Gap& gap : gaps) {
    const bool is_listed =
        gap.listed_origin != Gap::Origin::unknown || gap.state != Gap::State::open;
    out.push((is_listed ? gap.listed_json() : gap.json()).set("text", gap.text()));
  }
  return out;
}

}  // namespace varve::model
