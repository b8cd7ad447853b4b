// SPDX-License-Identifier: MIT OR Apache-2.0
// Gives accounts and collections their earlier records while the live stream is being recorded.
//
// 1. Work is pending while the filter exceeds the covered scope, the note asks for a refetch,
//    or there is an order (repair_orders.hpp).
// 2. Once the stream has caught up, a background task fetches the rows from the same server, in the
//    times of history_spans.hpp, and compares them with the archive as it was then. The keeper
//    notes what the stream changes since.
// 3. Between two chunks of the stream, it appends a block of the difference, without those changes.
// 4. Once the rows are durable, the work is noted as done.
//
// After an outage the fetch continues where it was. After a crash, or once its server is given up,
// it begins again at step 2.
//
// A refetch of gaps leaves out the times that the server does not supply, and repairs the others.
// The request then stays in the note, and rests for a while so that other work can proceed.
//
// With RecordOptions::accounts, all work goes to account_history.hpp instead, and so does an order
// that the server has not filled.
#pragma once

#include "record/history/history_scope.hpp"
#include "record/history/history_spans.hpp"
#include "record/history/repair_orders.hpp"
#include "record/stream/feed_position.hpp"
#include "record/stream/host_pool.hpp"

namespace varve::serve {

class AccountHistory;
class AccountSearch;
struct FetchedLog;

// A usage error unless each value of RecordOptions::refetch is a word, or a DID within the filter,
// and the limits of time apply to something.
Result<void> check_refetch(const RecordOptions& options, const FeedFilter& filter);

// Not thread-safe.
class HistoryKeeper {
 public:
  // The references outlive the object.
  HistoryKeeper(RecordWorld& world, RecordedArchive& archive, FeedPosition& position,
                const FeedFilter& filter, const RecordOptions& options, RecordCounters& counters);
  ~HistoryKeeper();

  // It must be called first, after FeedPosition::load(). `remote` is that of any host.
  Result<void> load(const RemoteOptions& remote);
  // After each change of the filter, before any later row.
  Result<void> follow_filter();
  // Notes the request of `--refetch all`.
  Result<void> refetch_all();
  // Drops a running fetch, whose work stays pending.
  void cancel();
  bool is_pending() const;
  // Takes the next step, and never waits. Call it only while the host's stream has caught up.
  // Cause::fatal if the history cannot be had, and the run has a caller who waits for it.
  // An order begins only if `is_live`: the stream has reached an event of the present.
  Flow<> advance(const RecordHost& host, bool is_live);

 private:
  // In the note's list, so that any later run finishes what --history has begun.
  static constexpr const char* k_added_scope = "added accounts or collections";
  // Of a run that ends by itself, and of a server that the stream has left.
  static constexpr unsigned k_max_history_failures = 5;

  // What one job fetches.
  struct Work {
    HistoryScope scope;               // what the filter has included ever since the job began
    std::set<std::string> refetched;  // of the note's list
    jss::RefetchTimes times = {};
    bool adds = false;  // it is the history of what the filter has gained
    bool widens_coverage = false;
    bool is_order = false;
    std::uint64_t last_seq = 0;  // of the archive, when the work was chosen
  };
  struct Job;

  std::set<std::string> incomplete_accounts(std::uint64_t after_seq) const;
  Result<void> set_covered(HistoryScope scope);
  void request_refetch(jss::RecordNote& note) const;
  Work choose_work() const;
  std::optional<std::uint64_t> covered_after(const HistoryScope& scope) const;
  Result<void> begin(const RecordHost& host);
  Result<void> close_gaps(const std::vector<SpannedGap>& gaps, const FetchedLog& log);
  Result<void> finish();
  bool wants_gaps() const;
  bool has_due_work() const;
  Result<void> widen_coverage(const HistoryScope& added);
  void forget_refetches(jss::RecordNote& note, const std::set<std::string>& done) const;

  // history_job.cpp
  void announce(const Job& job, std::uint64_t bytes) const;
  Result<void> start_download(const RecordHost& host);
  Result<void> append_block();
  void note_unfetched_gaps(const RecordHost& host);
  bool sets_span_aside(const Error& error);
  static std::int64_t retry_pause_us(const RecordHost& host, unsigned failures);
  Flow<> retry(const RecordHost& host, Error error);

  // history_keeper_orders.cpp
  bool has_order() const;
  void abandon_order_if_outdated();
  Result<void> begin_order(const RecordHost& host);
  Result<void> finish_order(RepairResult result);
  Result<void> answer_order(RepairResult result);
  Result<void> give_up_order(const Error& error);

  // history_keeper_accounts.cpp
  Result<void> load_accounts(const RemoteOptions& remote);
  Flow<> advance_accounts(const RecordHost& host);
  Result<void> find_accounts(const RecordHost& host);
  Result<void> begin_search(const RecordHost& host, Work work);
  Result<void> continue_search();
  Result<bool> omit_popular_collection();
  Flow<> retry_search(const RecordHost& host, Error error);
  Result<void> finish_listed_order();
  Result<std::vector<std::string>> gaps_repaired_by(const Work& work);

  RecordWorld& world_;
  RecordedArchive& archive_;
  FeedPosition& position_;
  const FeedFilter& filter_;
  const RecordOptions& options_;
  RecordCounters& counters_;
  HistoryScope recorded_;  // the filter
  HistoryScope wanted_;    // the part of it that gets a history
  NameSet too_popular_;    // collections that `wanted_` omits in this run
  HistoryScope covered_;   // a part of the filter; as in the file
  std::uint64_t covered_after_seq_ = 0;
  bool is_covered_ = true;
  bool has_narrowed_filter_ = false;  // at the start of this run
  std::uint64_t repaired_seq_ = 0;    // the resyncs up to this row have had their fetch in this run
  unsigned failures_ = 0;             // in a row, without progress
  std::int64_t not_before_us_ = 0;

  // Of the current refetch of gaps: the spans whose download has failed, and why it is incomplete.
  std::vector<TimeSpan> failed_spans_;
  std::optional<Error> gap_refusal_;
  unsigned incomplete_refetches_ = 0;  // in a row
  std::int64_t gaps_not_before_us_ = 0;
  std::optional<Error> unfetched_gaps_;      // ends a run that ends by itself, after its other work
  std::int64_t order_since_us_ = INT64_MIN;  // the current order has given up the earlier times
  std::unique_ptr<Job> job_;

  // Only with RecordOptions::accounts. They append nothing while there is a job.
  std::unique_ptr<AccountHistory> accounts_;
  std::unique_ptr<AccountSearch> search_;
  Work searched_;
  unsigned search_failures_ = 0;  // in a row
  std::int64_t search_not_before_us_ = 0;
  std::vector<std::string> listed_gaps_;  // the ids of those that the missing accounts keep open
  RepairOrder order_;                     // the last one that was taken
  std::optional<RepairResult> unfilled_;  // the server's answer to it, while the accounts are asked
  bool is_order_listed_ = false;          // its accounts were added
};

}  // namespace varve::serve
