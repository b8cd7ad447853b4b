// SPDX-License-Identifier: MIT OR Apache-2.0
#include "verbs/inspect/diff_side.hpp"

#include <algorithm>

namespace varve::cli {

namespace {

// How far ahead a common line is looked for, on each side.
constexpr std::size_t k_window_lines = 20'000;
constexpr std::size_t k_window_bytes = std::size_t{32} << 20;

// A record that moved within the file is the same record. Where records have no sequence of their
// own, their number says only where they stand, too.
std::string key_of(const std::string& line, Face face, bool has_seq) {
  if (face != Face::log) {
    return line;
  }
  std::string key = line;
  // The place is the last member, and may hold the name of a file: any text.
  if (const std::size_t at = key.rfind(",\"at\":{"); at != std::string::npos) {
    key.replace(at, std::string::npos, "}");
  }
  if (!has_seq) {
    for (const std::string_view name : {"\"frame\":", "\"txn\":", "\"seq\":"}) {
      const std::size_t comma = key.find(',');
      if (std::string_view(key).substr(1).starts_with(name) && comma != std::string::npos) {
        key.erase(1, comma);
      }
    }
  }
  // Nor does it say more because another compressor has packed it. This is one of the numbers that
  // stand before the first nested value; the same text within a string would have its quotes
  // escaped.
  if (const std::size_t at = key.find(",\"comp_len\":"); at < key.find_first_of("{[", 1)) {
    key.erase(at, key.find_first_of(",}", at + 1) - at);
  }
  return key;
}

}  // namespace

void DiffSide::fill_window() {
  while (rows_.size() < k_window_lines && bytes_ < k_window_bytes && read()) {
  }
}

DiffRow DiffSide::take() {
  if (taken_ < indexed_) {
    index_.erase({rows_.front().key, taken_});
  }
  DiffRow row = std::move(rows_.front());
  rows_.pop_front();
  bytes_ -= row.line.size();
  ++taken_;
  return row;
}

std::size_t DiffSide::find(std::string_view key) {
  const std::size_t end = taken_ + rows_.size();
  for (indexed_ = std::max(indexed_, taken_); indexed_ < end; ++indexed_) {
    index_.emplace(rows_[indexed_ - taken_].key, indexed_);
  }
  const auto found = index_.lower_bound({key, 0});
  return (found != index_.end() && found->first == key ? found->second : end) - taken_;
}

bool DiffSide::read() {
  auto line = stream_.next();
  if (!line) {
    return false;
  }
  bytes_ += line->shown.size();
  rows_.push_back({std::move(line->shown), key_of(line->compared, face_, has_seq_)});
  return true;
}

std::pair<std::size_t, std::size_t> nearest_common(const DiffSide& a, DiffSide& b) {
  std::pair best{a.rows().size(), b.rows().size()};
  for (std::size_t i = 0; i < a.rows().size() && i < best.first + best.second; ++i) {
    const std::size_t j = b.find(a.rows()[i].key);
    if (j < b.rows().size() && i + j < best.first + best.second) {
      best = {i, j};
    }
  }
  return best;
}

}  // namespace varve::cli
