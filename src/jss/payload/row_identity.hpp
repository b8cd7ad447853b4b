// SPDX-License-Identifier: MIT OR Apache-2.0
// What identifies an event on every server and in every stream: hashes of its parts, its revision,
// and whether it belongs to a resync.
#pragma once

#include <cstdint>
#include <string_view>
#include <unordered_set>

#include "jss/codec/layout.hpp"
#include "varve/jss_event.hpp"

namespace varve::jss {

constexpr bool is_kind(std::uint8_t kind, Kind wanted) {
  return kind == static_cast<std::uint8_t>(wanted);
}

// Limits a time so that sums of a few times cannot overflow.
std::int64_t clamped_time(std::int64_t time_us);
// The time in a TID, which is the usual form of a revision and of a record key; 0 for other text.
std::int64_t tid_time_us(std::string_view text);

std::uint64_t account_hash(const Event& event);
std::uint64_t path_hash(const Event& event);
// Of what every server sends alike: the kind, DID, revision, collection, key and record, or a
// marker's statement. It includes no seq and no time of the server. `path`: path_hash(event).
std::uint64_t content_hash(const Event& event, std::uint64_t path);
// Another key for each pair of arguments.
std::uint64_t combined_hash(std::uint64_t hash, std::uint64_t other);

// A server that mixes a resync with live events continues it within this many rows.
inline constexpr std::uint64_t k_max_rows_between_chunks = 16'384;

// Streams show the rows of a resync as creates. They follow the account's sync and have its
// revision. Remembers at least the last 16,384 resyncs. Not thread-safe.
class ResyncTracker {
 public:
  // Notes a sync, or a row that restates one. Other rows are ignored.
  void add(const Event& row);
  // Whether the event is a create that belongs to a noted resync.
  bool restates(const Event& event) const;
  // Gives such an event the kind create_resync, and adds any event.
  void mark(Event& event);
  bool empty() const { return newer_.empty(); }

 private:
  std::unordered_set<std::uint64_t> newer_;
  std::unordered_set<std::uint64_t> older_;
};

}  // namespace varve::jss
