// SPDX-License-Identifier: MIT OR Apache-2.0
// One of the two stores that `diff` compares: its rows, with a window of those ahead in which it is
// looked where the two go on alike.
#pragma once

#include <deque>
#include <set>
#include <string>
#include <string_view>
#include <utility>

#include "verbs/read/line_stream.hpp"

namespace varve::cli {

struct DiffRow {
  std::string line;
  std::string key;  // what two equal rows have in common: all but their place
};

class DiffSide {
 public:
  DiffSide(StoreView& view, const ScanRequest& request, const RenderOptions& render,
           FindingSink& findings, bool has_seq)
      : face_(request.face), has_seq_(has_seq), stream_(view, request, render, findings) {}

  // True if there is a row at the front.
  bool fill_one() { return !rows_.empty() || read(); }
  void fill_window();
  const std::deque<DiffRow>& rows() const { return rows_; }
  DiffRow take();
  // How far from the front the first row with that key stands; the end of the window if none does.
  std::size_t find(std::string_view key);
  const Result<ScanSummary>& outcome() const { return stream_.outcome(); }

 private:
  bool read();

  Face face_;
  bool has_seq_;
  LineStream stream_;
  std::deque<DiffRow> rows_;
  std::size_t bytes_ = 0;
  // Rows are numbered from the beginning of the scan.
  std::size_t taken_ = 0;
  std::size_t indexed_ = 0;  // up to this number the rows of the window are in the index
  std::set<std::pair<std::string_view, std::size_t>> index_;
};

// How many rows to skip on each side to come to the nearest pair of equal rows; all of both windows
// if there is none.
std::pair<std::size_t, std::size_t> nearest_common(const DiffSide& a, DiffSide& b);

}  // namespace varve::cli
