// SPDX-License-Identifier: MIT OR Apache-2.0
// What a format knows about the records that its log holds, and about those that it lacks. A cursor
// is judged against these facts (model/cursor.hpp).
//
// Each record has a number, which ascends within an epoch: its sequence number, or else its place
// in the log, counted from LogExtent::first.
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "varve/json.hpp"
#include "varve/scan.hpp"

namespace varve::model {

// The facts that hold for every store of a format.
struct LogRules {
  // Together they identify a record, and nothing that keeps the record changes them. Empty: all
  // columns that are stored.
  std::span<const std::string_view> fingerprint_columns = {};
  // Of a log without sequence numbers: a uint64 column that counts its records from 0, corrupt ones
  // included. Empty: the rows are counted.
  std::string_view index_column = {};
  // A number can be absent although nothing is lost, because of a compaction or a filter.
  bool sparse = false;
};

// Records that a reader cannot get. An absent bound is unknown.
struct Gap {
  // Why an archive lists the gap.
  enum class Origin : std::uint8_t {
    unknown,       // it is not listed, or its line was damaged
    salvage,       // a repair could not read the records
    lost_start,    // likewise, and no intact record precedes them
    lost_end,      // likewise, and none followed them
    source,        // the server of a recorder or a mirror lacked them
    lost_refetch,  // the archive has lost rows that a refetch had added
  };
  // Only an open gap concerns the state. The log lacks the events of the others too.
  enum class State : std::uint8_t { open, refetched, accepted };

  std::optional<std::uint64_t> first = {};  // numbers, inclusive
  std::optional<std::uint64_t> last = {};
  std::optional<std::int64_t> since_us = {};  // the times on both sides of the gap
  std::optional<std::int64_t> until_us = {};
  std::string cause = {};   // a clause: "they were removed from the start of the log"
  std::string source = {};  // the path or address that lacked them, where that is another store
  bool recorded = false;    // the store lists it as a known loss
  Origin listed_origin = Origin::unknown;
  State state = State::open;
  // Of a refetched gap: the archive's last seq after that refetch. 0 if that is unknown.
  std::uint64_t refetched_seq = 0;
  // A repair has brought some of its records back, so it cannot account for a later loss.
  bool has_regained_records = false;

  // Whether both bounds are known, and are sure to be the store's own numbers. Those of a gap in
  // another source can be used again after a failover.
  bool is_own_loss() const {
    return source.empty() && first && first <= last && last < std::uint64_t{INT64_MAX};
  }
  // The gap's identity: 16 hexadecimal digits. It is a hash of what every release stores, so it
  // stays the same if an earlier release rewrites the list, and does not depend on the state.
  std::string id() const;

  bool overlaps(std::uint64_t from, std::uint64_t to) const {
    return first.value_or(0) <= to && from <= last.value_or(UINT64_MAX);
  }
  // Whether a record of this gap accounts for `hole`.
  bool covers(const Gap& hole) const {
    return !has_regained_records && first && first <= hole.first &&
           (last ? hole.last && last >= hole.last : first == hole.first);
  }
  // Whether the ranges of the predicate can match one of the records.
  bool may_hold(const Predicate& predicate) const;
  // "records 5 to 9 are missing: CAUSE"
  std::string text() const;
  Json json() const;
  // The members of json(), and then "state" unless the gap is open.
  Json json_with_state() const;
  // The members of json(), and then "id", "origin" and "state".
  Json listed_json() const;
  // Ignores the origin and the members after it.
  bool operator==(const Gap& other) const;
};

// The names of the values, in their order.
inline constexpr std::array<std::string_view, 6> k_gap_origin_names{
    "unknown", "salvage", "lost_start", "lost_end", "source", "lost_refetch"};
inline constexpr std::array<std::string_view, 3> k_gap_state_names{"open", "refetched", "accepted"};

// Each gap has the member "text" too, and a listed one those of listed_json().
Json gaps_json(std::span<const Gap> gaps);

// A closed segment. Its bounds include the records that a compaction has dropped.
struct SegmentBounds {
  std::uint64_t id = 0;  // consecutive along the log
  std::uint64_t first = 0;
  std::uint64_t last = 0;
  std::int64_t earliest_us = 0;
  std::int64_t latest_us = 0;
};

// The latest removals from the end of a log that then uses the numbers again.
struct Truncations {
  struct One {
    std::uint64_t ordinal = 0;  // the log's first truncation is 1
    std::uint64_t from = 0;     // the first number that it removed
  };
  std::vector<One> latest = {};  // ascending in both members
  // Those up to this ordinal may be forgotten, and may have cut lower than any in `latest`.
  std::uint64_t known_after = 0;

  std::uint64_t count() const { return latest.empty() ? 0 : latest.back().ordinal; }
  // Whether lowest_since() is exact, and not merely an upper bound.
  bool knows_all_since(std::uint64_t seen) const { return seen >= known_after; }
  // The lowest number that is known to have been removed since count() was `seen`.
  std::uint64_t lowest_since(std::uint64_t seen) const {
    for (const One& one : latest) {
      if (one.ordinal > seen) {
        return one.from;
      }
    }
    return UINT64_MAX;
  }
};

struct LogExtent {
  std::uint64_t store = 0;  // 0 if the format gives a store no identity
  std::uint64_t epoch = 0;  // the numbers restart when it changes

  // Whether a rewrite gave the records new numbers: in a new epoch, or from `first` on.
  bool restarted = false;
  // The epoch before that rewrite, with the number after its last record, if the store says so.
  struct Predecessor {
    std::uint64_t epoch = 0;
    std::uint64_t end = 0;
  };
  std::optional<Predecessor> predecessor = {};

  // Every record with a lower number was removed from the start of the log. Of a log without
  // sequence numbers it is also the number of the first record.
  std::uint64_t first = 0;

  // For a format that removes whole segments: the id of the oldest one left, and the closed
  // segments that have had records, in order.
  std::optional<std::uint64_t> first_segment = {};
  std::vector<SegmentBounds> segments = {};

  std::vector<Gap> holes = {};  // between segments, ascending; `first` is always known
  Truncations truncations = {};
};

}  // namespace varve::model
