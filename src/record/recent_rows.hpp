// SPDX-License-Identifier: MIT OR Apache-2.0
// A window on the archive's rows, which decides by content whether a replayed event is new.
//
// The window has up to three generations of rows. It slides forward as the replay reaches the
// newest one, so a rewind of any length takes the same memory.
#pragma once

#include <array>
#include <deque>
#include <optional>
#include <unordered_map>
#include <unordered_set>

#include "record/recorded_archive.hpp"

namespace varve::serve {

class RecentRows {
 public:
  enum class Match : std::uint8_t {
    unknown,
    repeat,
    // The archive has a later change of the same record or account. Either a compaction dropped
    // this event, or it was overtaken; appending it now would undo that change.
    superseded,
  };

  // The references outlive the object.
  RecentRows(RecordedArchive& archive, const RecordOptions& options)
      : archive_(archive), options_(options) {}

  // Places the window so that one generation precedes this row.
  Result<void> load_around(std::uint64_t seq);
  // Searches the whole archive for an event that the window lacks, and moves the window there.
  Result<bool> move_to(const jss::Event& event, const RowMark& mark);
  // Whether the window includes the archive's last row.
  bool reaches_end() const { return !next_seq_; }
  // The latest plausible time of the rows that were loaded. It need not be the last row's.
  std::int64_t latest_us() const { return latest_us_; }
  // Whether the replay has yet to repeat the row with that time.
  bool awaits_latest() const { return awaited_.has_value(); }
  // Whether less than a generation precedes this row in the window, although the archive has more.
  bool is_near_start(const RowMark& mark) const {
    return !reaches_start_ && generations_.front().times.contains(mark.content);
  }

  // `merging`: the replay has not yet passed the archive's last row.
  Result<Match> judge(const jss::Event& event, const RowMark& mark, bool merging);
  // Notes an event that is being appended.
  void add(const jss::Event& event, const RowMark& mark);

 private:
  using Revision = std::array<char, 14>;  // a TID has 13 characters
  // The last commit of a path, or the last sync or deletion of an account.
  struct Change {
    std::int64_t time_us = 0;
    std::uint64_t content = 0;
    Revision rev{};
    std::uint8_t kind = 0;
    bool is_new = false;    // this connection has appended it
    bool repeated = false;  // by this connection
  };
  struct Generation {
    std::unordered_map<std::uint64_t, std::int64_t> times;  // by content
    std::unordered_map<std::uint64_t, Change> changes;      // by path or account
  };

  static Revision revision_of(const jss::Event& event);
  void insert(const jss::Event& event, const RowMark& mark, bool is_new);
  void begin_generation();
  Result<void> load_next();
  Change* change_of(std::uint64_t key);
  bool is_superseded(const jss::Event& event, const RowMark& mark, bool merging);
  bool must_be_repeated(const jss::Event& event) const;

  RecordedArchive& archive_;
  const RecordOptions& options_;
  std::deque<Generation> generations_;
  std::int64_t latest_us_ = 0;
  std::optional<std::uint64_t> awaited_;     // the content of that row
  std::optional<std::uint64_t> next_seq_;    // the first row after the window
  bool reaches_start_ = true;                // no row precedes the window
  std::optional<std::int64_t> first_match_;  // the time of the earliest row that was repeated
  std::uint64_t misses_ = 0;                 // since the last repeat
  std::unordered_set<std::uint64_t> risky_;  // see must_be_repeated()
};

}  // namespace varve::serve
