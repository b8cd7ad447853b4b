// SPDX-License-Identifier: MIT OR Apache-2.0
// Where the copy stands in its source. Decides which events are new, appends them, and refuses a
// source that contradicts the rows already recorded.
//
// A numbered source gives each event a seq, which the copy keeps. A legacy server gives none: the
// copy then numbers its rows itself, resumes by time and recognizes repeats by their content.
#pragma once

#include <optional>
#include <span>
#include <string>
#include <vector>

#include "jss/read/filter.hpp"
#include "remote/record/recorded_archive.hpp"

namespace varve::serve {

// Errors that no retry can change.
inline constexpr const char* k_different_source = "different-source";
inline constexpr const char* k_source_gap = "gap";

class FeedPosition {
 public:
  // The references outlive the object.
  FeedPosition(RecordedArchive& archive, jss::RowFilter filter, std::string source,
               const RecordOptions& options, RecordCounters& counters);
  // Reads the archive's last rows and its note. It must be called first.
  Result<void> load();

  // The last event that was recorded or filtered out. A source proves its identity by repeating it.
  const std::optional<RowMark>& anchor() const { return anchor_; }
  // The copy is complete through this seq of the source. Absent while only a time is known.
  std::optional<std::uint64_t> seq() const { return seq_; }
  // Where an empty archive starts, if that is given as a time.
  std::optional<std::int64_t> start_time() const { return start_time_; }
  bool unnumbered() const { return note_.numbered == false; }
  bool at_limit() const;

  void advance_to(std::uint64_t through);
  // Remembers when an empty archive joined the live stream, so that a reconnection misses nothing.
  Result<void> start_live(std::int64_t time_us);

  // Prepares for the first event of a connection. False if the source turns out to be unnumbered,
  // so that the connection had the wrong kind of cursor.
  Result<bool> begin_stream(const jss::Event& first);
  // Queues the event unless it is a repeat or filtered out. Its views must live until commit().
  Result<void> offer(const jss::Event& event);
  Result<void> commit();
  // Appends rows of the source's archive, which ascend and are already filtered.
  Result<void> backfill(std::span<const jss::Event> events);

  // Refuses the source if this row of it cannot be in one archive with the recorded rows.
  Result<void> check(const RowMark& row);
  // Events that the source cannot supply: an error, or with RecordOptions::allow_gap a warning.
  Result<void> gap(const std::string& what);

 private:
  Result<void> load_recent_events();
  Result<void> save_note();
  Result<bool> is_new_by_seq(const jss::Event& event);
  Result<bool> is_new_by_content(const jss::Event& event);
  std::unexpected<Error> refuse(const std::string& why) const;

  RecordedArchive& archive_;
  jss::RowFilter filter_;
  const RecordOptions& options_;
  RecordCounters& counters_;
  RecordNote note_;
  RecordNote stored_note_;
  std::optional<RowMark> anchor_;
  std::optional<std::uint64_t> seq_;
  std::optional<std::int64_t> start_time_;
  std::vector<jss::Event> queue_;
  std::optional<jss::Event> newest_;  // since the last commit; it becomes the anchor
  RecentEvents recent_;
  bool replaying_ = false;  // an unnumbered stream has not yet reached the anchor
};

}  // namespace varve::serve
