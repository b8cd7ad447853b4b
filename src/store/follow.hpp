// SPDX-License-Identifier: MIT OR Apache-2.0
// Delivers the log of a store, and then each record that a writer appends.
//
// The store is polled and opened again whenever its files change. Each poll is one run of a
// ContinuedScan.
#pragma once

#include <chrono>
#include <functional>
#include <optional>
#include <string>
#include <string_view>

#include "model/gap_list.hpp"
#include "varve/store.hpp"

namespace varve::store {

// The lines of a batch that have not been written yet.
struct FollowLines {
  std::string text;
  // Writes and clears them. False if the output takes no more.
  std::function<Result<bool>()> spill;
};

struct FollowRequest {
  std::string path;
  OpenOptions open;
  ScanRequest scan;  // of the log; its limit applies to the whole run
  RenderOptions render;
  std::optional<std::chrono::microseconds> idle_exit;  // return after so long without a record
  // Continue after damage and missing records, and print a log that went back from its start.
  // Otherwise each is an error. A gap that is refetched or accepted never is.
  bool allow_gap = false;
  // Where to start, instead of where `scan` does. The first of these that is set applies.
  std::optional<model::Cursor> cursor = {};  // one that FollowOutput::reached() was given
  bool from_end = false;
  std::optional<std::int64_t> from_time_us = {};  // at the first record of this time or later
  // If set, it appends the lines of each batch in place of the view. An error ends the run. The
  // limit never separates the lines of one record.
  std::function<Result<void>(const Batch&, std::string& lines, FindingSink&)> convert = {};
  // The same, for records that can have more lines than fit in memory.
  std::function<Result<void>(const Batch&, FollowLines& lines, FindingSink&)> expand = {};
};

class FollowOutput {
 public:
  virtual ~FollowOutput() = default;
  // A record as a JSON line with its line feed. False ends the current poll.
  virtual Result<bool> write(std::string_view line) = 0;
  // A later run can continue at this cursor, after the records written so far. False ends the run.
  virtual Result<bool> reached(const model::Cursor& /*cursor*/) { return true; }
  // The end of a poll. False if the reader has gone.
  virtual bool flush() = 0;
  // The records that come next do not directly follow those before.
  virtual void interrupted(const model::Continuity& how) = 0;
  // Once for each gap that the store lists for its source, wherever it lies. With `allow_gap`,
  // such a gap does not interrupt the records. An error ends the run.
  virtual Result<void> listed(const model::LogGap& /*gap*/, StoreView& /*view*/) { return {}; }
  // Waits until the next poll. False if the reader has gone.
  virtual bool wait(std::chrono::milliseconds time) = 0;
};

// Returns the worst verdict seen, in which a torn tail does not count. Reports each finding once.
Result<Verdict> follow(const Format& format, io::FileSystem& files, const FollowRequest& request,
                       FollowOutput& output, FindingSink& findings);

}  // namespace varve::store
