// SPDX-License-Identifier: MIT OR Apache-2.0
// The rows of a scan, pulled line by line while the scan runs on a thread of its own.
#pragma once

#include <algorithm>
#include <condition_variable>
#include <deque>
#include <mutex>
#include <optional>
#include <string>
#include <thread>

#include "varve/store.hpp"

namespace varve::cli {

// Holds a few batches of lines at most; the scan waits for whoever pulls.
class LineStream {
 public:
  struct Line {
    std::string shown;     // without its line feed
    std::string compared;  // the same, or with the payload's digest where none is shown
  };
  // `view` and `findings` must outlive the stream. The request's mapper is replaced.
  LineStream(StoreView& view, ScanRequest request, RenderOptions render, FindingSink& findings);
  ~LineStream();
  LineStream(const LineStream&) = delete;
  LineStream& operator=(const LineStream&) = delete;

  // nullopt at the end, or where the scan failed.
  std::optional<Line> next();
  // After the end: how the scan went.
  const Result<ScanSummary>& outcome() const { return outcome_; }

 private:
  class Sink;
  // The lines of a batch, in both forms; `compared` is empty if it is the same.
  struct Text {
    std::string shown;
    std::string compared;
  };
  void run();

  StoreView& view_;
  ScanRequest request_;
  RenderOptions render_;
  FindingSink& findings_;
  std::mutex mutex_;
  std::condition_variable changed_;
  std::deque<Text> texts_;
  bool over_ = false;
  bool dropped_ = false;  // nobody pulls any more
  Text text_;             // that lines are taken from
  std::size_t at_ = 0;
  std::size_t compared_at_ = 0;
  Result<ScanSummary> outcome_;
  std::jthread thread_;  // last: it uses the rest
};

}  // namespace varve::cli
