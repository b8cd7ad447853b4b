// SPDX-License-Identifier: MIT OR Apache-2.0
// Passes the times that the archive or the database lacks to the recorder, which fetches them.
//
// 1. The archive lacks each listed gap that the note does not call fetched. The exporter reports
//    what the database has missed, which includes expired events and the time of a lost archive.
// 2. The recorder takes all of those as one order, and appends the corrections.
// 3. The list then calls those gaps refetched, and the note gets the last row of the fetch. The
//    exporter learns from which row on it may close its times. If it has passed another gap
//    meanwhile, that one may have taken the corrections, so the order is repeated.
//
// No fetch of a time replaces the rows that came from the accounts' servers. If such rows may be
// among the lost ones, only another listing closes the gap.
//
// What the server cannot supply stays open, and is tried again after growing pauses and at each
// start. Nothing is lost in a crash, because a repeated order appends only what is still missing.
#pragma once

#include <array>
#include <atomic>
#include <chrono>
#include <cstdint>
#include <functional>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "base/mutex.hpp"
#include "database/interface/archive_keeper.hpp"
#include "feed/archive_home.hpp"
#include "feed/doubted_accounts.hpp"
#include "feed/segment_check.hpp"
#include "record/history/repair_orders.hpp"

namespace varve::feed {

// Thread-safe.
class GapKeeper final : public database::ArchiveKeeper, public serve::RepairOrders {
 public:
  // The references outlive the object.
  GapKeeper(serve::RecordWorld& world, ArchiveHome& home, const FeedOptions& options,
            SegmentCheck& check, FeedCounters& counters);

  // Usually costs one stat call. For one thread. After a failure the next call tries again.
  void read_gaps_if_changed();
  // Notes it if the rows have come from another server than the first. For the same thread.
  void watch_source(const std::string& first_url);
  // Call it several times per second while the recorder runs.
  void watch_recorder();
  // It has caught up, and has made all rows durable.
  void recorder_has_ended();

  std::optional<std::int64_t> complete_us() override;
  std::uint64_t complete_seq() override { return complete_seq_; }
  void lacks(const std::vector<database::MissedTime>& missed, bool is_new) override;
  std::optional<std::int64_t> recorded_since_us() override;
  std::uint64_t history_seq() override;
  bool records(std::string_view collection) override;
  std::optional<database::MissedTime> pause_of(std::string_view collection) override;
  std::optional<database::MissedTime> account_pause() override;
  std::chrono::microseconds time_margin() override;
  std::chrono::microseconds rewind_within(std::uint64_t first, std::uint64_t last) override;
  std::optional<database::FetchedTimes> fetched() override;
  Result<database::FetchedRows> fetched_rows() override;
  std::optional<database::Collections> lacking_histories() override;
  void doubt_deactivation(const std::string& did) override { doubted_.add(did); }

  bool has_order() override;
  serve::RepairOrder take_order() override;
  void finish_order(const serve::RepairResult& result) override;
  bool has_unread_order() override;
  void lacks_history(const database::Collections& collections) override;
  bool has_doubted_accounts() override { return !doubted_.empty(); }
  std::vector<std::string> take_doubted_accounts(std::size_t limit) override {
    return doubted_.take(limit);
  }
  Result<void> records_before(const serve::AccountTimes& cuts, const serve::UriVisitor& visit,
                              const std::function<bool()>& stop) override;
  Result<std::vector<std::string>> stored_accounts(const serve::NameSet& collections,
                                                   const std::function<bool()>& stop) override;
  Result<std::vector<serve::ReadAccount>> read_accounts(const std::vector<std::string>& dids,
                                                        const std::function<bool()>& stop) override;

 private:
  struct OpenGap {
    std::string key;
    serve::TimeSpan span;
    bool needs_listing = false;
  };
  // The order that the recorder has taken last.
  struct Taken {
    std::vector<OpenGap> gaps;
    // What the database had missed then; absent once that has changed.
    std::optional<std::vector<database::MissedTime>> missed;
    std::int64_t since_us = INT64_MIN;  // the missed times before it were left out
    std::int64_t until_us = INT64_MIN;
    bool needs_listing = false;
  };

  Result<std::vector<OpenGap>> find_open_gaps();
  std::int64_t first_row_us() const;
  bool is_due(const OpenGap& gap) const VARVE_REQUIRES(mutex_);
  bool is_due(const database::MissedTime& time) const VARVE_REQUIRES(mutex_);
  void count_open_gaps() VARVE_REQUIRES(mutex_);

  serve::RecordWorld& world_;
  ArchiveHome& home_;
  const database::DatabaseOptions& database_;
  const std::function<void(const std::string&)>& notify_;
  const bool accepts_gaps_;
  SegmentCheck& check_;
  FeedCounters& counters_;
  const std::uint64_t inherited_seq_;
  const std::uint64_t earlier_rows_ = counters_.record.recorded;  // of previous rounds

  DoubtedAccounts doubted_;
  std::atomic<bool> has_switched_;
  std::atomic<std::uint64_t> complete_seq_ = 0;

  // Only for read_gaps_if_changed() and watch_source().
  std::optional<std::array<std::uint64_t, 2>> source_version_;
  std::optional<std::array<std::int64_t, 4>> list_version_;
  bool has_reported_lost_start_ = false;

  // Times of events are the server's, and all others are steady ones.
  base::Mutex mutex_;
  std::vector<OpenGap> gaps_ VARVE_GUARDED_BY(mutex_);
  std::vector<database::MissedTime> missed_ VARVE_GUARDED_BY(mutex_);
  std::optional<database::Collections> lacking_histories_ VARVE_GUARDED_BY(mutex_);
  Taken taken_ VARVE_GUARDED_BY(mutex_);
  std::optional<database::FetchedTimes> fetched_ VARVE_GUARDED_BY(mutex_);
  std::set<std::string> closed_gaps_ VARVE_GUARDED_BY(mutex_);  // a new loss ends the round
  // What has had its order since the last retry.
  std::set<std::string> tried_gaps_ VARVE_GUARDED_BY(mutex_);
  std::int64_t tried_until_us_ VARVE_GUARDED_BY(mutex_) = INT64_MIN;
  std::optional<std::int64_t> retry_us_ VARVE_GUARDED_BY(mutex_);
  std::int64_t retry_pause_us_ VARVE_GUARDED_BY(mutex_) = 0;
  // How many the recorder had appended when its connection caught up.
  std::optional<std::uint64_t> rows_at_live_end_ VARVE_GUARDED_BY(mutex_);
  std::optional<std::int64_t> complete_us_ VARVE_GUARDED_BY(mutex_);
};

}  // namespace varve::feed
