// SPDX-License-Identifier: MIT OR Apache-2.0
// Recognizes the part of a log in which its server downloaded all accounts. Nothing marks that
// part. It has only creates, of records that were written earlier, and all records of an account
// have one revision. A live commit usually has one record, which was written a moment ago.
#pragma once

#include <algorithm>
#include <array>
#include <span>
#include <utility>

#include "record/stream/row_mark.hpp"

namespace varve::serve {

// A download is followed by the events that arrived during it, under later times. Both have ended
// a week after any downloaded row.
inline constexpr std::int64_t k_max_download_us = std::int64_t{7} * 86'400'000'000;

// Whether the row's revision or key is more than a minute older than this time.
inline bool is_old_record(const jss::Event& row, std::int64_t time_us) {
  constexpr std::int64_t k_max_live_delay_us = 60'000'000;
  return std::ranges::any_of(std::array{row.rev, row.rkey}, [&](std::string_view tid) {
    const std::int64_t written_us = jss::tid_time_us(tid);
    return written_us != 0 && written_us + k_max_live_delay_us < time_us;
  });
}
inline bool is_old_record(const jss::Event& row) { return is_old_record(row, row.witnessed_at); }

inline bool may_be_downloaded(const jss::Event& row) {
  return is_kind(row.kind, jss::Kind::create) && jss::tid_time_us(row.rev) != 0;
}

// Judges a place in a log by the commits from there to the first live one.
class DownloadSigns {
 public:
  // Takes the rows in order. False once no more are needed.
  bool add(const jss::Event& row) {
    is_over_ = is_over_ || ++rows_ > k_max_rows;
    if (is_over_ || is_sync(row.kind) || is_kind(row.kind, jss::Kind::create_resync)) {
      return !is_over_;
    }
    const std::uint64_t commit = jss::combined_hash(
        account_hash(row), static_cast<std::uint64_t>(jss::tid_time_us(row.rev)));
    if (!may_be_downloaded(row) ||
        (commit != commit_ && (suspect_ < commits_ || commits_ == k_max_commits))) {
      is_over_ = true;
      return false;
    }
    records_ = std::exchange(commit_, commit) == commit ? records_ + 1 : 1;
    commits_ += records_ == 1 ? 1 : 0;
    with_several_ += records_ == 2 ? 1 : 0;
    suspect_ = records_ > 1 || is_old_record(row) ? commits_ : suspect_;
    return true;
  }
  bool add(std::span<const jss::Event> rows) {
    return std::ranges::all_of(rows, [this](const jss::Event& row) { return add(row); });
  }

  // A server that lags, and a resync, look the same.
  bool may_be_download() const { return suspect_ != 0; }
  bool is_download() const { return with_several_ >= 2 && 2 * with_several_ >= suspect_; }

 private:
  static constexpr unsigned k_max_commits = 16;
  static constexpr unsigned k_max_rows = 262'144;

  unsigned rows_ = 0;
  unsigned commits_ = 0;
  unsigned suspect_ = 0;  // those that have an old record or several
  unsigned with_several_ = 0;
  std::uint64_t commit_ = 0;  // the last one
  unsigned records_ = 0;      // of it
  bool is_over_ = false;
};

}  // namespace varve::serve
