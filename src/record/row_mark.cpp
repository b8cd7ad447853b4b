// SPDX-License-Identifier: MIT OR Apache-2.0
#include "record/row_mark.hpp"

#include <algorithm>
#include <utility>

#include "base/checksum.hpp"
#include "jss/codec/layout.hpp"
#include "jss/payload/marker_body.hpp"

namespace varve::serve {

namespace {

constexpr std::int64_t k_max_clock_step_us = 10'000'000;
constexpr std::int64_t k_max_event_time_us = std::int64_t{1} << 60;

std::uint64_t mixed(std::uint64_t hash, std::initializer_list<std::string_view> parts) {
  for (const std::string_view part : parts) {
    hash = (hash ^ base::xxh3_64(base::as_bytes(part))) * 0x9E3779B97F4A7C15U + (hash >> 29);
  }
  return hash;
}

}  // namespace

std::int64_t clamped_time(std::int64_t time_us) {
  return std::clamp(time_us, -k_max_event_time_us, k_max_event_time_us);
}

std::uint64_t whole_seconds(std::int64_t time_us) {
  return static_cast<std::uint64_t>(std::max<std::int64_t>(time_us, 0)) / 1'000'000;
}

std::uint64_t account_hash(const jss::Event& event) { return mixed(0, {event.did}); }

std::uint64_t path_hash(const jss::Event& event) {
  return mixed(0, {event.did, event.collection, event.rkey});
}

RowMark RowMark::of(const jss::Event& event) {
  // Streams show create_resync as create, and may drop the unknown keys of a marker's body.
  const bool resync = event.kind == static_cast<std::uint8_t>(jss::Kind::create_resync);
  std::uint64_t hash = resync ? static_cast<std::uint8_t>(jss::Kind::create) : event.kind;
  if (jss::is_commit(event.kind)) {
    hash = mixed(
        hash, {event.did, event.collection, event.rkey, event.rev, base::as_text(event.payload)});
  } else if (event.kind == static_cast<std::uint8_t>(jss::Kind::sync)) {
    hash = mixed(hash, {event.did, event.rev});
  } else {
    const auto body = jss::MarkerBody::read(event.payload);
    hash = mixed(hash, {event.did, body.time, body.handle, body.status,
                        body.active == false ? "inactive" : ""});
  }
  return {event.seq, clamped_time(event.witnessed_at), clamped_time(event.display_time()), hash};
}

bool is_much_later(std::int64_t time, std::int64_t other) {
  return clamped_time(time) - clamped_time(other) > k_max_clock_step_us;
}

Result<std::vector<RowMark>> scan_marks(StoreView& view, const Predicate& predicate,
                                        std::uint64_t limit, bool reverse) {
  ScanRequest request;
  request.predicate = predicate;
  request.limit = limit;
  request.reverse = reverse;
  request.threads = 1;
  FindingList ignored(0);
  std::vector<RowMark> marks;
  VARVE_TRY(jss::scan_events(view, std::move(request), ignored,
                             [&](std::span<const jss::Event> events) -> Result<bool> {
                               for (const jss::Event& event : events) {
                                 marks.push_back(RowMark::of(event));
                               }
                               return true;
                             }));
  return marks;
}

}  // namespace varve::serve
