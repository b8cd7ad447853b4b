// SPDX-License-Identifier: MIT OR Apache-2.0
#include "jss/payload/row_identity.hpp"

#include <algorithm>
#include <array>
#include <utility>

#include "base/checksum.hpp"
#include "jss/payload/marker_body.hpp"

namespace varve::jss {

namespace {

constexpr std::int64_t k_max_event_time_us = std::int64_t{1} << 60;
constexpr std::size_t k_max_newer_resyncs = 16'384;

constexpr std::uint8_t k_not_a_tid_digit = 0x80;
constexpr auto k_tid_digits = [] {
  std::array<std::uint8_t, 256> values{};
  values.fill(k_not_a_tid_digit);
  std::uint8_t next = 0;
  for (const char digit : std::string_view("234567abcdefghijklmnopqrstuvwxyz")) {
    values[static_cast<std::uint8_t>(digit)] = next++;
  }
  return values;
}();

std::uint64_t with_parts(std::uint64_t hash, std::initializer_list<std::string_view> parts) {
  for (const std::string_view part : parts) {
    hash = (hash ^ base::xxh3_64(base::as_bytes(part))) * 0x9E3779B97F4A7C15U + (hash >> 29);
  }
  return hash;
}

}  // namespace

std::int64_t clamped_time(std::int64_t time_us) {
  return std::clamp(time_us, -k_max_event_time_us, k_max_event_time_us);
}

std::int64_t tid_time_us(std::string_view text) {
  constexpr std::size_t k_tid_chars = 13;
  constexpr unsigned k_clock_id_bits = 10;
  if (text.size() != k_tid_chars) {
    return 0;
  }
  std::uint64_t value = 0;
  unsigned all = 0;
  for (const char digit : text) {
    all |= k_tid_digits[static_cast<std::uint8_t>(digit)];
    value = (value << 5) | k_tid_digits[static_cast<std::uint8_t>(digit)];
  }
  return all >= k_not_a_tid_digit ? 0 : static_cast<std::int64_t>(value >> k_clock_id_bits);
}

std::uint64_t combined_hash(std::uint64_t hash, std::uint64_t other) {
  return (hash * 0xD6E8FEB86659FD93U) ^ (other * 0x9E3779B97F4A7C15U);
}

std::uint64_t account_hash(const Event& event) { return with_parts(0, {event.did}); }

std::uint64_t path_hash(const Event& event) {
  return with_parts(0, {event.did, event.collection, event.rkey});
}

std::uint64_t content_hash(const Event& event, std::uint64_t path) {
  // Streams show create_resync as create, and may drop the unknown keys of a marker's body.
  if (is_commit(event.kind)) {
    const std::uint8_t kind = is_kind(event.kind, Kind::create_resync)
                                  ? static_cast<std::uint8_t>(Kind::create)
                                  : event.kind;
    return with_parts(combined_hash(path, kind), {event.rev, base::as_text(event.payload)});
  }
  if (is_kind(event.kind, Kind::sync)) {
    return with_parts(event.kind, {event.did, event.rev});
  }
  const auto body = MarkerBody::read(event.payload);
  return with_parts(event.kind, {event.did, body.time, body.handle, body.status,
                                 body.active == false ? "inactive" : ""});
}

void ResyncTracker::add(const Event& row) {
  if ((is_kind(row.kind, Kind::sync) || is_kind(row.kind, Kind::create_resync)) &&
      !row.rev.empty()) {
    if (newer_.size() == k_max_newer_resyncs) {
      older_ = std::exchange(newer_, {});
    }
    newer_.insert(with_parts(0, {row.did, row.rev}));
  }
}

bool ResyncTracker::restates(const Event& event) const {
  if (newer_.empty() || !is_kind(event.kind, Kind::create)) {
    return false;
  }
  const std::uint64_t key = with_parts(0, {event.did, event.rev});
  return newer_.contains(key) || older_.contains(key);
}

void ResyncTracker::mark(Event& event) {
  if (restates(event)) {
    event.kind = static_cast<std::uint8_t>(Kind::create_resync);
  }
  add(event);
}

}  // namespace varve::jss
