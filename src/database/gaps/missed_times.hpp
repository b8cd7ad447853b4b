// SPDX-License-Identifier: MIT OR Apache-2.0
// The times that a database has missed, which its keeper fetches (archive_keeper.hpp).
//
//   varve_missed    one row for each gap that is open
//   varve_reached   the time of the last event that the database has read
//
// Several events can share a time, so both also name the records that were read at their edges, and
// the accounts whose resync a gap may have cut. A gap of `export --follow` also names the records
// that a refetch had already brought. Those are hashes.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "database/interface/options.hpp"
#include "database/schema/layout.hpp"

namespace varve::database {

// The arguments outlive the object, and `options.keeper` is set. Its statements run in the caller's
// transaction.
class MissedTimes {
 public:
  MissedTimes(Database& database, const DatabaseLayout& layout, const DatabaseOptions& options)
      : database_(database), layout_(layout), options_(options) {}

  // Call it first.
  Result<void> read();

  // Absent if the database has read nothing, and the keeper has stated no time yet.
  std::optional<std::int64_t> read_us() const { return read_us_; }
  // The same, at the call of begin_session(). No restore of the archive lies between then and now.
  std::optional<std::int64_t> earlier_read_us() const { return earlier_read_us_; }
  void begin_session() { earlier_read_us_ = read_us_; }
  // For events that see() has not had.
  void reach(std::int64_t time_us);
  // Takes each change that is read, in order.
  void see(const model::Change& change, const store::FeedRow& row);
  // False for a fetched record that the database has had before, and may have dropped on purpose.
  bool admits(const model::Change& change, const store::FeedRow& row) const;
  // The database has had this record, although its time may be open. No fetch brings it back.
  void exclude(const model::Change& change, const store::FeedRow& row);
  // Whether the database has read this event of the stream before. Only for a reader whose cursor
  // is earlier than read_us().
  bool has_read(const model::Change& change, const store::FeedRow& row) const;
  // Whether the rest of the account's resync may lie in an open gap.
  bool interrupts_resync(std::string_view did) const;

  // Without `until_us`, the gap lasts until the next later event, or until end_at_complete_time().
  void add(std::int64_t since_us, std::optional<std::int64_t> until_us,
           const std::string& description);
  // Call it only when the archive has been read to its end.
  void end_at_complete_time(const model::Cursor& cursor);
  // Only for a short description without a zero byte, which is stored as it is.
  bool has(const std::string& description) const { return entries_.contains(description); }
  std::size_t open_gaps() const { return entries_.size(); }
  // Makes the keeper fetch the open times again.
  void renew_request() { is_new_ = true; }

  // Whether write() would change more than the time that was reached.
  bool has_news(const model::Cursor& cursor) const;
  // Also closes what was fetched up to the cursor, and takes that off varve_gaps. Returns the time
  // from which a fetch has then corrected the rows.
  Result<std::optional<std::int64_t>> write(const model::Cursor& cursor);
  // After the commit of write().
  void report();

 private:
  using Hashes = std::set<std::uint64_t>;
  struct Entry {
    MissedTime time;
    Hashes records = {};
    Hashes resyncs = {};
  };

  std::vector<MissedTime> open_times() const;
  // The time from which the entries are complete, if a fetch closes or shortens any.
  std::optional<std::int64_t> closes_since(const model::Cursor& cursor) const;
  void see_resync(const model::Change& change);
  Hashes recent_resyncs() const;
  Result<void> close(std::int64_t complete_since_us);
  Result<void> put(const char* table, const Entry& entry, const std::string& description);

  Database& database_;
  const DatabaseLayout& layout_;
  const DatabaseOptions& options_;
  std::map<std::string, Entry> entries_;  // by their description in varve_gaps
  std::optional<std::int64_t> read_us_;
  std::optional<std::int64_t> earlier_read_us_;
  Hashes last_records_;                            // those with the time `read_us_`
  std::map<std::uint64_t, std::int64_t> resyncs_;  // the time of each one's last row
  bool has_moved_ = false;                         // `read_us_` and what belongs to it
  bool has_changed_ = false;                       // `entries_`
  bool is_new_ = false;
  std::optional<std::vector<MissedTime>> reported_;
};

}  // namespace varve::database
