// SPDX-License-Identifier: MIT OR Apache-2.0
#include "database/recheck.hpp"

#include <algorithm>
#include <chrono>
#include <deque>
#include <iterator>
#include <utility>
#include <vector>

#include "base/checksum.hpp"
#include "base/format.hpp"
#include "base/in_quotes.hpp"
#include "database/app_set_up.hpp"
#include "database/database_feed.hpp"
#include "database/validity_changes.hpp"

namespace varve::database {

namespace {

struct CheckPace {
  std::chrono::milliseconds transaction_time;
  std::size_t min_rows;
};
constexpr CheckPace k_pace_of_one_writer{std::chrono::milliseconds(100), 64};
// Only the rows are locked, and a distant server spends most of the time on round trips.
constexpr CheckPace k_pace_of_row_locks{std::chrono::milliseconds(250), 1024};
constexpr std::size_t k_max_rows_per_check = 16'384;
// A smaller check ends at once.
constexpr std::int64_t k_min_announced_rows = 10'000;

// SQLite has no queue of writers. One that has waited polls again after at most half of that time
// and a few milliseconds, or after 100 ms. A shorter pause could fall between two of its polls.
constexpr std::chrono::milliseconds k_min_pause_for_writers(15);
constexpr std::chrono::milliseconds k_max_pause_for_writers(115);

// The rows whose records the archive lacked are left to a fetch of their time.
void note_unchecked_rows(const LoadPlan& limits, bool has_unchecked_rows, TablePlan& plan) {
  plan.entry.unchecked_until_us = has_unchecked_rows ? limits.incomplete_until_us : std::nullopt;
}

class TableRecheck {
 public:
  TableRecheck(DatabaseLoad& load, const LoadPlan& limits, std::size_t table, TablePlan& plan)
      : load_(load), limits_(limits), at_(table), plan_(plan) {}

  // These are few, so an interrupted check begins again. The other rows stay as they are.
  Result<void> run_on_doubted_rows() {
    check_ = {"doubted"};
    VARVE_TRY(load_.read_live_rows(
        at_, false,
        [this](DatabaseLoad::Rows some) -> Result<void> {
          std::vector<SqlRow> doubted;
          std::ranges::copy_if(some, std::back_inserter(doubted), [this](const SqlRow& one) {
            return plan_.doubted_rows.contains(one.key());
          });
          if (!doubted.empty()) {
            return take(doubted);
          }
          return {};
        },
        0));
    VARVE_TRY(write_rest());
    VARVE_TRY(mark_checked());
    if (check_.shown != 0) {
      run_.observer.say(base::format("{} row(s) of {} are valid in this release, and {} shows them",
                                     check_.shown, table_.name, table_.view));
    }
    return {};
  }

  Result<void> run() {
    const std::string key = progress_key();
    const auto& stored = plan_.entry.check;
    check_ = stored && stored->key == key ? *stored : CheckProgress{key};
    VARVE_TRY(read([this]() -> Result<void> {
      VARVE_ASSIGN(rows_before_, count_rows(database_, base::in_quotes(table_.name)));
      return {};
    }));
    if (rows_before_ >= k_min_announced_rows) {
      run_.observer.say(base::format(
          "checking {} rows of {}; if that is interrupted, the next start continues it",
          rows_before_, table_.name));
    }
    VARVE_TRY(load_.read_live_rows(
        at_, false, [this](DatabaseLoad::Rows some) { return take(some); }, check_.through_seq));
    VARVE_TRY(write_rest());
    return finish();
  }

 private:
  Result<void> write_rest() {
    VARVE_TRY(Result<void>(load_.damage));
    while (!rows_.empty()) {
      VARVE_TRY(write_some());
    }
    return {};
  }

  Result<void> mark_checked() {
    VARVE_TRY(begin());
    VARVE_TRY(run_.layout.mark_filled(database_, table_, plan_));
    return session_.commit(limits_.cursor);
  }

  std::string progress_key() const {
    const std::string text =
        base::format("{} {} {} {}", base::join(table_.entry.lines(), ","), limits_.cursor.text(),
                     load_.guarded_seq.value_or(0), limits_.incomplete_until_us.value_or(0));
    return base::format("{:016x}", base::xxh3_64(base::as_bytes(text)));
  }

  // A transaction that locks out no writer.
  Result<void> read(const std::function<Result<void>()>& step) {
    VARVE_TRY(database_.run("begin"));
    VARVE_TRY(step());
    VARVE_TRY(database_.run("commit"));
    return {};
  }

  // No transaction stays open while the scan runs, which may take long between two batches.
  Result<void> take(DatabaseLoad::Rows some) {
    Batch& batch = batches_.emplace_back(*some.front().batch);
    batch.schema = &run_.feed.tables()[at_].decoder->schema();  // the scan's own ends with it
    const auto first = std::ssize(rows_);
    for (const SqlRow& one : some) {
      rows_.push_back({&batch, one.row});
    }
    std::ranges::sort(rows_.begin() + first, rows_.end(), {}, &SqlRow::seq);
    while (rows_.size() >= rows_per_transaction_) {
      VARVE_TRY(write_some());
    }
    return {};
  }

  Result<void> begin() {
    VARVE_TRY(database_.share_session());
    sleep_interruptibly(
        std::chrono::ceil<std::chrono::milliseconds>(free_until_ - DatabaseClock::now()));
    return session_.begin(limits_.cursor, limits_.cursor);
  }

  Result<void> write_some() {
    const std::size_t count = std::min(rows_.size(), rows_per_transaction_);
    const DatabaseLoad::Rows some(rows_.data(), count);
    VARVE_TRY(begin());
    const auto began_at = DatabaseClock::now();
    VARVE_TRY(load_.refresh(at_, some));
    check_.through_seq = some.back().seq();
    VARVE_TRY(run_.layout.store_progress(database_, table_, check_));
    VARVE_TRY(session_.commit(limits_.cursor));
    adjust_pace(count, DatabaseClock::now() - began_at);
    rows_.erase(rows_.begin(), rows_.begin() + static_cast<std::ptrdiff_t>(count));
    while (!batches_.empty() && (rows_.empty() || rows_.front().batch != &batches_.front())) {
      batches_.pop_front();
    }
    return {};
  }

  void adjust_pace(std::size_t rows, DatabaseClock::duration taken) {
    constexpr double k_max_growth = 2;
    const double factor = std::chrono::duration<double>(pace_.transaction_time) /
                          std::max(taken, DatabaseClock::duration(1));
    rows_per_transaction_ = std::clamp(
        static_cast<std::size_t>(static_cast<double>(rows) * std::min(factor, k_max_growth)),
        pace_.min_rows, k_max_rows_per_check);
    if (database_.dialect().has_one_writer) {
      free_until_ =
          DatabaseClock::now() + std::min<DatabaseClock::duration>(
                                     k_min_pause_for_writers + taken / 2, k_max_pause_for_writers);
    }
  }

  // It counts before the last commit, because no later run would report the check.
  Result<void> finish() {
    std::int64_t rows = 0;
    CheckOutcome outcome;
    VARVE_TRY(read([&]() -> Result<void> {
      VARVE_ASSIGN(rows, count_rows(database_, base::in_quotes(table_.name)));
      if (table_.validation.hides) {
        VARVE_ASSIGN(outcome, describe_check(load_, at_, rows));
      }
      return {};
    }));
    // The application may have deleted checked rows meanwhile.
    note_unchecked_rows(limits_, std::max(rows, rows_before_) > check_.checked, plan_);
    VARVE_TRY(mark_checked());
    if (table_.validation.hides) {
      run_.observer.say(outcome.message);
      report_invalid_rows(run_, {{table_.name, outcome.invalid}});
    }
    return {};
  }

  DatabaseLoad& load_;
  const LoadPlan& limits_;
  const std::size_t at_;
  TablePlan& plan_;
  DatabaseSession& session_ = load_.session;
  DatabaseRun& run_ = session_.run;
  Database& database_ = session_.database;
  const DatabaseLayout::Table& table_ = run_.layout.tables[at_];
  CheckProgress& check_ = load_.checks[at_];
  const CheckPace pace_ =
      database_.dialect().has_one_writer ? k_pace_of_one_writer : k_pace_of_row_locks;

  std::deque<Batch> batches_;  // of the next
  std::vector<SqlRow> rows_;   // that were read, but not yet written
  std::size_t rows_per_transaction_ = pace_.min_rows;
  DatabaseClock::time_point free_until_;  // for the application's writes
  std::int64_t rows_before_ = 0;          // in the table
};

}  // namespace

Result<void> recheck_table(DatabaseLoad& load, const LoadPlan& limits, std::size_t table,
                           TablePlan& plan) {
  TableRecheck check(load, limits, table, plan);
  return plan.doubted_rows.empty() ? check.run() : check.run_on_doubted_rows();
}

Result<std::string> finish_reconciled_check(DatabaseLoad& load, const LoadPlan& limits,
                                            std::size_t table, TablePlan& plan) {
  Database& database = load.session.database;
  const DatabaseLayout& layout = load.session.run.layout;
  const DatabaseLayout::Table& target = layout.tables[table];
  VARVE_ASSIGN(const std::int64_t rows, count_rows(database, base::in_quotes(target.name)));
  note_unchecked_rows(limits, rows > load.checks.at(table).checked, plan);
  VARVE_TRY(layout.mark_filled(database, target, plan));
  if (!target.validation.hides) {
    return "";
  }
  VARVE_ASSIGN(CheckOutcome outcome, describe_check(load, table, rows));
  return std::move(outcome.message);
}

}  // namespace varve::database
