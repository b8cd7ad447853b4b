// SPDX-License-Identifier: MIT OR Apache-2.0
// How an exporter works with a process that can fetch lost events again.
//
// 1. The exporter passes each gap, and stores the times that the database has missed.
// 2. The keeper has those times fetched. The corrections arrive at the archive's end.
// 3. The exporter inserts a fetched record only if its own time was missed, so the rows that the
//    application has deleted stay deleted. After a history, delivered_records.hpp decides.
// 4. Once it has applied the last correction, it closes the times that the server could supply.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <iterator>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "varve/result.hpp"

namespace varve::database {

// The times of the events on both sides of a gap.
struct MissedTime {
  std::int64_t since_us = 0;  // INT64_MIN if it is unknown
  std::int64_t until_us = 0;

  friend bool operator==(const MissedTime&, const MissedTime&) = default;
};

struct FetchedTimes {
  std::vector<MissedTime> missed;  // exactly a list that ArchiveKeeper::lacks() was given
  // The server had all of their events from this time on.
  std::int64_t complete_since_us = INT64_MIN;
  std::uint64_t last_seq = 0;  // the archive's rows up to here are durable, and have their effect
};

// The archive's latest rows that a fetch or a listing has appended, as disjoint ranges of seqs.
struct FetchedRows {
  std::map<std::uint64_t, std::uint64_t> last_by_first;

  bool includes(std::uint64_t seq) const {
    const auto next = last_by_first.upper_bound(seq);
    return next != last_by_first.begin() && seq <= std::prev(next)->second;
  }
};

using Collections = std::set<std::string, std::less<>>;

// The exporter calls it on its own thread. No call may wait.
class ArchiveKeeper {
 public:
  virtual ~ArchiveKeeper() = default;

  // A time through which the archive's readable rows have all that it will get; nullopt until the
  // recorder has caught up.
  virtual std::optional<std::int64_t> complete_us() = 0;
  // A row that the archive had at that time, or 0. If it ends earlier, the recorder has yet to
  // notice a loss.
  virtual std::uint64_t complete_seq() { return 0; }
  // The time from which the archive was recorded, if that is known.
  virtual std::optional<std::int64_t> recorded_since_us() { return std::nullopt; }
  // The rows up to this seq may be of a history that the user has asked for, so step 3 does not
  // apply to them.
  virtual std::uint64_t history_seq() = 0;
  // All open missed times, ascending and disjoint, as committed. It is called after each
  // connection's first commit, and after each one that changes them or passes a further gap.
  // `is_new`: a gap was passed, even if the list is the same, or the database was restored.
  virtual void lacks(const std::vector<MissedTime>& missed, bool is_new) = 0;
  // Polled before each commit and wait. It must be nullopt again once lacks() has had `is_new` or
  // another list.
  virtual std::optional<FetchedTimes> fetched() = 0;
  // Whether the archive gets the events of this collection.
  virtual bool records(std::string_view /*collection*/) { return true; }
  // A time in which it did not get them, if it has earlier ones that may since be outdated.
  virtual std::optional<MissedTime> pause_of(std::string_view /*collection*/) {
    return std::nullopt;
  }
  // Likewise, a time in which it got only the events of some accounts, although it now gets all.
  virtual std::optional<MissedTime> account_pause() { return std::nullopt; }
  // How much a fetched event's time may differ from that of the same event in the archive.
  virtual std::chrono::microseconds time_margin() { return {}; }
  // How much older than the rows before it a row may be, if a rewind has begun at one of these
  // seqs.
  virtual std::chrono::microseconds rewind_within(std::uint64_t /*first*/, std::uint64_t /*last*/) {
    return {};
  }
  // It covers all rows that were read before the call.
  virtual Result<FetchedRows> fetched_rows() { return {}; }
  // The collections that go without their history; nullopt until that is known.
  virtual std::optional<Collections> lacking_histories() { return std::nullopt; }
  // The account has written, although the database hides it as deactivated.
  virtual void doubt_deactivation(const std::string& /*did*/) {}

  // The exporter's own: its last commit was before the first row of this keeper's archive. Its next
  // connection then need not doubt that this is the same archive.
  bool awaits_first_row = false;
};

}  // namespace varve::database
