// SPDX-License-Identifier: MIT OR Apache-2.0
// Reads a log forwards from a cursor (model/cursor.hpp), for every reader that resumes. Each run
//
// 1. checks that the log continues at the cursor, unless the format's bookmark of the previous run
//    still applies, which shows the same;
// 2. delivers the records after the cursor, and moves the cursor with each batch;
// 3. asks the reader before it passes anything that breaks the sequence.
#pragma once

#include <any>
#include <functional>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "model/cursor.hpp"
#include "store/landmark.hpp"

namespace varve::store {

// Whether the view has one log per tenant. Their numbers repeat, so no cursor applies to it.
bool has_several_logs(const Format& format, StoreView& view);

class ContinuedScan {
 public:
  // Gets every answer but `continues`. An error ends the run with the cursor where it was;
  // otherwise the run continues at Continuity::next.
  using OnBreak = std::function<Result<void>(const model::Continuity&)>;

  // An empty cursor starts at the log's first record, or at the request's first sequence number.
  ContinuedScan(const Format& format, model::Cursor cursor, OnBreak on_break)
      : format_(format), cursor_(cursor), on_break_(std::move(on_break)) {}

  // Every run must have the same request, for the log face and not reversed. Batches may have more
  // columns than it names. ErrorCode::locked if the log was rewritten during the run.
  Result<ScanSummary> run(StoreView& view, ScanRequest request, BatchSink& sink,
                          FindingSink& findings);

  // For a reader that starts over although it has had the records up to this number. Unlike a new
  // reader, it is asked about the recorded gaps after them.
  void repeat_up_to(std::uint64_t last) { known_gaps_end_ = last; }

  // Makes a run fail before damage, with the cursor in front of it: a repair may bring those
  // records back, but not to a reader that has passed them. `store` is the path for the error.
  void stop_at_damage(std::string store) { damaged_store_ = std::move(store); }
  // Asks also about the open gaps that a reader otherwise passes with a warning: those of the log's
  // source, and those that the store lists when a new reader starts.
  void ask_about_open_gaps() { asks_about_open_gaps_ = true; }

  // While the sink consumes a batch, the cursor is already after it.
  const model::Cursor& cursor() const { return cursor_; }
  // The cursor after one row of the batch that the sink is consuming.
  model::Cursor cursor_within(const Batch& batch, std::size_t row) const;
  // How far the last complete run read, which with a filter can be past the cursor.
  const std::optional<model::Cursor>& passed() const { return passed_; }

 private:
  class Pass;

  Result<void> start(StoreView& view, const ScanRequest& request, const model::LogExtent& extent,
                     FindingSink& findings);
  Result<void> find_source_gaps(StoreView& view, const ScanRequest& request);
  model::Continuity beyond_filter(model::Continuity answer, const model::LogExtent& extent) const;
  void move_to(const model::Cursor& cursor);
  ScanRequest after_cursor(ScanRequest request, const model::CursorMaker& maker) const;

  const Format& format_;
  model::Cursor cursor_;
  LandmarkTracker landmarks_;
  OnBreak on_break_;
  std::optional<std::string> damaged_store_;  // set by stop_at_damage()
  bool asks_about_open_gaps_ = false;
  // The open gaps of the source that lie ahead, as holes without an end at their place in this log.
  std::vector<model::Gap> source_gaps_;
  std::set<std::string> passed_gaps_;  // the ids of those that lie behind
  // Of the last complete run: how far it read, which with a filter can be past the cursor.
  std::optional<model::Cursor> passed_;
  std::any bookmark_;
  // A header is damaged, so the bounds of the closed segments up to this one move no cursor.
  std::optional<std::uint64_t> doubted_segment_;
  // Before its first record, the reader passes the recorded gaps up to this number.
  std::uint64_t known_gaps_end_ = cursor_ == model::Cursor() ? UINT64_MAX : 0;
  std::uint64_t bookmark_rows_ = 0;           // of the log, before the bookmark
  std::optional<std::uint64_t> open_hole_;    // the start of an accepted hole that has no end yet
  bool has_read_ = cursor_.last.has_value();  // the request's own start no longer applies
};

}  // namespace varve::store
