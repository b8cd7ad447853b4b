// SPDX-License-Identifier: MIT OR Apache-2.0
#include "database/database_feed.hpp"

#include <algorithm>
#include <thread>
#include <utility>

#include "base/ensure.hpp"
#include "base/interrupt.hpp"
#include "database/gaps/lacking_histories.hpp"
#include "database/gaps/store_probe.hpp"
#include "database/index_builder.hpp"
#include "database/rows/deactivated_writers.hpp"
#include "database/schema/table_binding.hpp"
#include "exports/export_target.hpp"
#include "model/table_names.hpp"

namespace varve::database {

namespace {

// Without changes, the cursor is stored and the connection is tested this often.
constexpr std::chrono::seconds k_quiet_commit_interval(5);
// The application's own tables are searched this often for the parents that records wait for.
constexpr std::chrono::seconds k_parent_search_interval(1);
// The application may empty varve_rejected, so only a count of its rows is right.
constexpr std::chrono::seconds k_rejected_count_interval(15);
// The recorder that has announced the last rows will probably announce the next ones.
constexpr std::chrono::milliseconds k_least_wait_after_ring(250);

class DatabaseFeed final : private store::FollowOutput, private FindingSink {
 public:
  DatabaseFeed(DatabaseSession& session, const model::Cursor& stored)
      : session_(session), stored_(stored), reached_(stored) {}

  Result<void> follow(io::FileSystem& files) {
    VARVE_TRY(lacking_histories_.read());
    VARVE_ASSIGN(const auto unconfirmed, session_.writer.unconfirmed_accounts());
    for (const std::string& did : unconfirmed) {
      resyncs_[did] = DatabaseClock::now();
    }
    run_.counters.open_resyncs = std::ssize(resyncs_);
    store::FollowRequest request = run_.options.source;
    request.cursor = reached_;
    request.allow_gap = true;  // interrupted() decides
    request.convert = [this](const Batch& log, std::string&, FindingSink&) -> Result<void> {
      if (state_ != State::following) {
        return std::unexpected(reason_);
      }
      fetched_rows_.reset();
      return run_.feed.decode(log, std::bind_front(&DatabaseFeed::take, this));
    };
    const auto followed = store::follow(run_.format, files, request, *this, *this);
    if (state_ != State::following) {
      return std::unexpected(reason_);
    }
    VARVE_TRY(followed);
    parent_search_at_ = {};
    missed_.end_at_complete_time(reached_);
    const std::int64_t recent_us = io::system_environment().now_us() -
                                   std::chrono::microseconds(run_.options.resync_wait).count();
    if (ends_in_resync_ && !resyncs_.empty() && run_.options.resync_wait.count() != 0 &&
        reached_.time_us > recent_us) {
      run_.observer.warn(
          "the archive ends in a recent resync, which may continue; a later run deletes "
          "the rows that it did not send again, or pass --resync-wait 0");
      VARVE_TRY(commit({}));
    } else {
      VARVE_TRY(commit(take_resyncs({})));
    }
    bool has_waited = false;
    // A labeler's last news come before it reports that it has caught up.
    while (session_.writer.authors.finish() || indexes_.is_busy() ||
           session_.followed.is_awaited() || session_.has_news_of_labels()) {
      sleep_interruptibly(base::k_interrupt_interval);
      VARVE_TRY(has_other_news() ? commit({}) : share_session());
      has_waited = true;
    }
    if (has_waited) {
      VARVE_TRY(commit({}));  // for the labelers' cursors
    }
    return session_.followed.save_copy_if_due(true);
  }

 private:
  enum class State : std::uint8_t {
    following,
    stopping,  // at a gap or damage: it takes no more changes, but commits those before
    failed,    // its transaction is open or lost, so it commits nothing more
  };

  // Leaves the state `following` if `done` has failed. True as long as the feed continues.
  bool continues_after(Result<void> done, State otherwise) {
    if (!done && state_ == State::following) {
      reason_ = done.error();
    }
    state_ = done ? state_ : std::max(state_, otherwise);
    return state_ == State::following;
  }

  // The feed has every collection, so a resync stays open while it restates records of other ones.
  Result<void> take(const model::Change& change, const store::FeedRow& row) {
    using Kind = model::Change::Kind;
    VARVE_ASSIGN(const bool was_read, has_returned(change, row));
    if (was_read) {
      return {};
    }
    if (!is_before_own_time_ || change.witnessed_at >= missed_.read_us()) {
      missed_.see(change, row);
    }
    const bool is_repeat = has_had(change, row);
    if (is_repeat && may_be_unchecked(change, row)) {
      repeated_.add(change, row);
    }
    if (is_repeat && !resyncs_.contains(change.did)) {
      ends_in_resync_ = false;
      return {};
    }
    // An open resync would sweep a row that nothing confirms.
    pending_.add(change, row, is_repeat);
    if (session_.writer.delivered.exists() && (row.batch || change.kind == Kind::reset)) {
      pending_.add_revision(change);
    }
    ends_in_resync_ = change.kind == Kind::reset || change.kind == Kind::restate;
    if (ends_in_resync_) {
      std::string scratch;
      const std::string did(stored_key(change.did, scratch));
      if (change.kind == Kind::reset || resyncs_.contains(did)) {
        resyncs_[did] = DatabaseClock::now();
      }
    }
    return {};
  }

  // An archive that ended before the database's time may regain those events, as from a server that
  // was restored. They would undo later changes, and bring back rows that were deleted.
  Result<bool> has_returned(const model::Change& change, const store::FeedRow& row) {
    if (!is_before_own_time_ || !missed_.has_read(change, row)) {
      is_before_own_time_ = is_before_own_time_ && change.witnessed_at <= missed_.read_us();
      return false;
    }
    // The corrections of a fetch have the time of the archive's last row.
    if (!fetched_rows_) {
      VARVE_ASSIGN(fetched_rows_, keeper_.fetched_rows());
    }
    return !fetched_rows_->includes(change.seq);
  }

  // True for a fetched record whose row the application may have deleted since. The writer decides
  // instead if it knows what was delivered.
  bool has_had(const model::Change& change, const store::FeedRow& row) const {
    if (session_.writer.delivered.exists() || missed_.admits(change, row)) {
      return false;
    }
    // Another server may have the missed rest of a resync as commits of any time.
    return !resyncs_.contains(change.did) || !missed_.interrupts_resync(change.did);
  }

  // A row has missed a new column or lexicon if the archive lacked its record at that time. Any
  // other row stays as it is, with the values that the application has edited.
  bool may_be_unchecked(const model::Change& fetched, const store::FeedRow& row) const {
    const std::int64_t margin_us = keeper_.time_margin().count();
    return std::max(fetched.indexed_at, INT64_MIN + margin_us) - margin_us <=
           session_.unchecked_until_us[row.table];
  }

  Result<void> complete_stored_rows() {
    for (const auto& [at, own] : repeated_.tables) {
      const DatabaseLayout::Table& table = run_.layout.tables[at];
      std::vector<SqlRow> rows;
      for (const auto& [uri, found] : own.puts) {
        rows.push_back({found.batch.get(), found.row});
      }
      VARVE_ASSIGN(const auto cids, session_.writer.stored_cids(table, rows, false));
      std::erase_if(rows, [&](const SqlRow& one) {
        const auto stored = cids.find(one.key());
        return stored == cids.end() || stored->second != table.cid_of(one) || !table.keeps(one);
      });
      VARVE_TRY(session_.writer.put(table, rows, DatabaseWriter::Put::complete));
    }
    return {};
  }

  // Forgets and returns the accounts that have restated nothing for so long.
  Database::Texts take_resyncs(DatabaseClock::duration quiet) {
    Database::Texts ended;
    // Only a complete listing removes rows, and a recorder that lags may yet bring the rest.
    if (!keeper_.complete_us()) {
      return ended;
    }
    const auto limit = DatabaseClock::now() - quiet;
    std::erase_if(resyncs_, [&](const auto& resync) {
      const bool has_ended = resync.second <= limit && !missed_.interrupts_resync(resync.first);
      if (has_ended) {
        ended.push_back(resync.first);
      }
      return has_ended;
    });
    return ended;
  }

  bool has_news_of_gaps() const {
    return session_.gaps.has_news() || lacking_histories_.has_news() || missed_.has_news(reached_);
  }

  // From other sources than the archive.
  bool has_other_news() const {
    return session_.writer.authors.has_news() || session_.has_news_of_labels();
  }

  // A pooler that is paused makes this wait.
  Result<void> share_session() {
    run_.counters.writing_since = DatabaseClock::now();
    VARVE_TRY(session_.database.share_session());
    VARVE_TRY(indexes_.advance());
    run_.counters.writing_since = DatabaseClock::time_point();
    return {};
  }

  Result<void> commit(const Database::Texts& ended_resyncs) {
    VARVE_ENSURE(state_ != State::failed);
    run_.counters.writing_since = DatabaseClock::now();
    VARVE_TRY(session_.begin(stored_, reached_));
    VARVE_TRY(session_.writer.apply(pending_));
    VARVE_TRY(deactivated_writers_.report(pending_, keeper_));
    VARVE_TRY(lacking_histories_.write(session_.gaps));
    VARVE_TRY(complete_stored_rows());
    VARVE_TRY(session_.writer.sweep(ended_resyncs));
    VARVE_TRY(session_.write_labels(pending_));
    if (DatabaseClock::now() >= parent_search_at_) {
      VARVE_TRY(session_.writer.retry(WaitingRecords::Search::next_keys));
      parent_search_at_ = DatabaseClock::now() + k_parent_search_interval;
    }
    if (committed_at_ - rejected_counted_at_ >= k_rejected_count_interval) {
      VARVE_TRY(session_.count_rejected());
      rejected_counted_at_ = committed_at_;
    }
    VARVE_TRY(session_.commit(reached_));
    report_health();
    stored_ = reached_;
    repeated_ = {};
    committed_at_ = DatabaseClock::now();
    if (pending_.count != 0) {
      run_.rejections.fatal.clear();
    }
    run_.counters.changes += static_cast<std::int64_t>(std::exchange(pending_, {}).count);
    run_.counters.open_resyncs = std::ssize(resyncs_);
    return session_.followed.save_copy_if_due();
  }

  void report_health() {
    using enum DatabaseCounters::Health;
    run_.counters.health = run_.rejections.blocks_a_table() ? rejecting : writing;
    run_.counters.writing_since = DatabaseClock::time_point();
  }

  Result<bool> write(std::string_view) override { return true; }

  Result<bool> reached(const model::Cursor& cursor) override {
    if (state_ != State::following) {
      return false;
    }
    reached_ = cursor;
    const bool is_full = pending_.is_full() || repeated_.is_full();
    return continues_after(share_session(), State::failed) &&
           (!is_full || continues_after(commit({}), State::failed));
  }

  bool flush() override {
    if (state_ == State::failed) {
      return false;
    }
    if (pending_.count != 0 || repeated_.count != 0 || has_news_of_gaps() ||
        reached_.segment != stored_.segment) {
      return continues_after(commit({}), State::failed);
    }
    report_health();
    return state_ == State::following;
  }

  bool wait(std::chrono::milliseconds time) override {
    // The time since the last poll began does not count: its rows have not been read yet.
    const auto now = DatabaseClock::now();
    const Database::Texts ended = take_resyncs(run_.options.resync_wait + (now - polled_at_));
    missed_.end_at_complete_time(reached_);
    const bool is_due = !ended.empty() || has_news_of_gaps() || has_other_news() ||
                        now - committed_at_ >= k_quiet_commit_interval;
    if ((is_due && !continues_after(commit(ended), State::failed)) ||
        !continues_after(share_session(), State::failed)) {
      return false;
    }
    session_.report_invalid_if_due();
    has_rung_ = sleep_interruptibly(has_rung_ ? std::max(time, k_least_wait_after_ring) : time,
                                    run_.options.new_rows);
    polled_at_ = DatabaseClock::now();
    return true;
  }

  void interrupted(const model::Continuity& how) override {
    if (state_ == State::following) {
      continues_after(session_.pass(CursorBreak{how}), State::stopping);
    }
  }

  Result<void> listed(const model::LogGap& gap, StoreView& view) override {
    if (session_.gaps.state_of(gap) != GapState::unknown) {
      return {};
    }
    StoreProbe probe(run_.format, view);
    return session_.pass(NewListedGap{probe, gap});
  }

  void add(Finding finding) override {
    if (finding.code != model::k_recorded_gap) {  // listed() and interrupted() report those
      continues_after(session_.pass_finding(std::move(finding)), State::stopping);
    }
  }

  DatabaseSession& session_;
  DatabaseRun& run_ = session_.run;
  ArchiveKeeper& keeper_ = *run_.options.keeper;
  MissedTimes& missed_ = session_.missed;
  IndexBuilder indexes_{session_};
  LackingHistories lacking_histories_{session_.database, run_.layout, keeper_};
  DeactivatedWriters deactivated_writers_{session_.database, run_.layout};
  State state_ = State::following;
  Error reason_;  // why it left the state `following`
  model::Cursor stored_;
  model::Cursor reached_;  // after `pending_` and the news of the gaps
  bool is_before_own_time_ = stored_.time_us && stored_.time_us < missed_.read_us() &&
                             missed_.read_us() == session_.gaps.ahead_until_us();
  std::optional<FetchedRows> fetched_rows_;  // for the current batch
  PendingChanges pending_;
  PendingChanges repeated_;  // fetched records whose stored rows may be unchecked
  // When each last restated a record.
  std::map<std::string, DatabaseClock::time_point, std::less<>> resyncs_;
  DatabaseClock::time_point committed_at_ = DatabaseClock::now();
  DatabaseClock::time_point rejected_counted_at_ = committed_at_;
  DatabaseClock::time_point polled_at_ = DatabaseClock::now();
  DatabaseClock::time_point parent_search_at_;
  bool has_rung_ = false;       // during the last wait
  bool ends_in_resync_ = true;  // until a change shows otherwise
};

}  // namespace

Result<void> follow_changes(DatabaseSession& session, const model::Cursor& stored,
                            io::FileSystem& files) {
  return DatabaseFeed(session, stored).follow(files);
}

bool sleep_interruptibly(std::chrono::milliseconds time, base::Doorbell* bell) {
  for (; time.count() > 0; time -= base::k_interrupt_interval) {
    base::interruption_point();
    const auto step = std::min(time, base::k_interrupt_interval);
    if (bell == nullptr) {
      std::this_thread::sleep_for(step);
    } else if (bell->wait_for(step)) {
      return true;
    }
  }
  return false;
}

}  // namespace varve::database
