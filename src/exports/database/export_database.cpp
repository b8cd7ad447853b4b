// SPDX-License-Identifier: MIT OR Apache-2.0
// Each connection is one DatabaseSession, which trusts only what the database has committed:
//
// 1. One transaction creates and loads what is missing, up to the stored cursor.
// 2. The change feed continues there. Each batch commits together with its cursor.
// 3. Nothing marks the end of a resync. Once the log has been read to its end and an account has
//    restated nothing for a while, its unconfirmed rows are deleted.
#include "exports/database/export_database.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <set>
#include <thread>
#include <utility>

#include "base/ensure.hpp"
#include "base/interrupt.hpp"
#include "base/json_writer.hpp"
#include "exports/database/load.hpp"
#include "exports/export_target.hpp"

namespace varve::exports {

namespace {

using DatabaseClock = std::chrono::steady_clock;

// Without changes, the cursor is stored and the connection is tested this often.
constexpr std::chrono::seconds k_quiet_commit_interval(5);
constexpr std::chrono::milliseconds k_first_reconnect(100);
constexpr std::chrono::milliseconds k_longest_reconnect(5000);
// A run with --idle-exit gives up on its database after that time, but not before this one.
constexpr std::chrono::seconds k_least_patience(30);

void sleep_interruptibly(std::chrono::milliseconds time) {
  for (; time.count() > 0; time -= base::k_interrupt_interval) {
    base::interruption_point();
    std::this_thread::sleep_for(std::min(time, base::k_interrupt_interval));
  }
}

bool is_listed(const model::Gap& gap, const auto& descriptions) {
  const std::string range = model::Gap{gap.first, gap.last}.text();
  return std::ranges::any_of(descriptions, [&](const auto& one) { return one.starts_with(range); });
}

// What outlives a connection.
struct DatabaseRun {
  const Format& format;
  io::FileSystem& files;
  const DatabaseOptions& options;
  ExportObserver& observer;
  DatabaseCounters& counters;
  store::ChangeFeed& feed;
  DatabaseLayout layout;
  bool must_reconcile = false;
  FatalChanges fatal = {};
  Verdict verdict = Verdict::clean;
};

class DatabaseSession final : private store::FollowOutput, private FindingSink {
 public:
  DatabaseSession(DatabaseRun& run, Database& database)
      : run_(run), database_(database), writer_(database, run.layout, run.fatal) {}

  Result<void> keep_current() {
    VARVE_TRY(set_up());
    store::FollowRequest request = source_;
    request.cursor = reached_;
    request.allow_gap = true;  // interrupted() decides
    request.convert = [this](const Batch& log, std::string&, FindingSink&) {
      return outcome_ ? run_.feed.decode(log, std::bind_front(&DatabaseSession::take, this))
                      : outcome_;
    };
    const auto followed = store::follow(run_.format, run_.files, request, *this, *this);
    VARVE_TRY(Result<void>(outcome_));
    VARVE_TRY(followed);
    const std::int64_t recent_us = io::system_environment().now_us() -
                                   std::chrono::microseconds(run_.options.resync_wait).count();
    if (ends_in_resync_ && !resyncs_.empty() && run_.options.resync_wait.count() != 0 &&
        reached_.time_us > recent_us) {
      run_.observer.warn(
          "the archive ends in a recent resync, which may continue; a later run deletes "
          "the rows that it did not send again, or pass --resync-wait 0");
      return commit({});
    }
    return commit(take_resyncs({}));
  }

 private:
  std::string filters() const {
    std::set<std::string> terms;
    for (const FilterTerm& term : source_.scan.predicate.terms) {
      terms.insert(fmt::format("--{} {}", term.name, term.value));
    }
    for (const std::string& text : run_.options.containing) {
      terms.insert("--containing " + text);
    }
    return fmt::to_string(fmt::join(terms, " "));
  }

  // Nullopt for a new database.
  Result<std::optional<model::Cursor>> read_place() {
    VARVE_ASSIGN(const auto cursors,
                 database_.run("select case layout when 1 then cursor end from " + place_));
    VARVE_ASSIGN(const auto earlier, database_.run("select filters from " + place_));
    if (cursors.empty()) {
      return std::nullopt;
    }
    const auto cursor = model::Cursor::parse(cursors.front());
    if (!cursor) {
      return fail(ErrorCode::unsupported, "cursor",
                  "the table " + place_ + " was changed, or written by a later release of Varve");
    }
    if (earlier.front() != filters() && !run_.must_reconcile) {
      return usage_error(
          fmt::format("the tables were filled with other filters ({:.200}); repeat "
                      "those, or run this command once with --reconcile",
                      earlier.front().empty() ? "none" : earlier.front()));
    }
    return cursor;
  }

  Result<void> set_up() {
    using enum DatabaseLayout::Need;
    const DatabaseLayout& layout = run_.layout;
    VARVE_TRY(database_.begin());
    run_.counters.connected = 1;
    VARVE_ASSIGN(const bool lacks_accounts, layout.prepare(database_));
    VARVE_ASSIGN(const auto place, read_place());
    std::vector<DatabaseLayout::Need> needs;
    for (const DatabaseLayout::Table& table : layout.tables) {
      VARVE_ASSIGN(needs.emplace_back(), layout.prepare(database_, table));
      VARVE_TRY(layout.add_view(database_, table, needs.back() != nothing));
      if (!place && needs.back() != first_load && !run_.must_reconcile) {
        return usage_error(
            "the database has lost its cursor; run this command once with --reconcile");
      }
    }
    VARVE_TRY(writer_.start());
    reached_ = place.value_or(model::Cursor());
    if (lacks_accounts || run_.must_reconcile ||
        std::ranges::count(needs, nothing) != std::ssize(needs)) {
      run_.counters.loading = 1;
      is_refreshing_ = std::ranges::count(needs, new_columns) != 0;
      VARVE_TRY(load(needs, lacks_accounts, place.has_value()));
      is_refreshing_ = false;
    }
    VARVE_ASSIGN(const auto unconfirmed, writer_.unconfirmed_accounts());
    for (const std::string& did : unconfirmed) {
      resyncs_[did] = DatabaseClock::now();
    }
    VARVE_TRY(database_.run("delete from " + place_));
    VARVE_TRY(database_.run("insert into " + place_ + " values ($1, $2, 1)",
                            {reached_.text(), filters()}));
    VARVE_TRY(end_transaction());
    if (run_.must_reconcile && writer_.deleted != 0) {
      run_.observer.warn(fmt::format("--reconcile deleted {} row(s)", writer_.deleted));
    }
    run_.counters.loading = 0;
    run_.must_reconcile = false;
    return {};
  }

  // Where the archive has lost changes that the database has read, a load would undo them.
  Result<void> refuse_later_gaps(const model::LogExtent& extent) {
    VARVE_ASSIGN(const auto passed,
                 database_.run("select description from " + run_.layout.own("varve_gaps")));
    for (const model::Gap& gap : extent.holes) {
      if (gap.recorded && gap.first && gap.first <= reached_.last && !is_listed(gap, passed)) {
        Error error = model::Continuity{model::Continuity::Kind::missing, gap}.error(source_.path);
        error.message +=
            "; the database has read them, so loading from this archive could undo edits and "
            "deletions. Restore the archive, or run `varve record --refetch all` and then pass "
            "--trust-archive to this command. The exporter's earlier command needs neither";
        return std::unexpected(std::move(error));
      }
    }
    return {};
  }

  Result<void> load(const std::vector<DatabaseLayout::Need>& needs, bool lacks_accounts,
                    bool has_place) {
    DatabaseLoad loader{run_.feed,     run_.layout,           database_, writer_, *this,
                        run_.counters, source_.scan.predicate};
    VARVE_ASSIGN(const auto log, run_.feed.view(loader.snapshot));
    VARVE_ASSIGN(const model::LogExtent extent, model::read_extent(*log));
    VARVE_ASSIGN(const model::Continuity how,
                 model::check_cursor(reached_, extent, run_.format, *log));
    if (!run_.options.trust_archive && how.kind != model::Continuity::Kind::another_store) {
      VARVE_TRY(refuse_later_gaps(extent));
    }
    if (has_place && !run_.must_reconcile) {
      // The feed brings the later rows, to every table.
      loader.rows.seq_last = reached_.last.value_or(0);
      if (how.kind != model::Continuity::Kind::continues) {
        interrupted(how);
      }
    } else {
      if (how.kind != model::Continuity::Kind::continues) {
        note_gap(how.text());
      }
      VARVE_ASSIGN(const auto end, model::cursor_up_to(UINT64_MAX, extent, run_.format, *log));
      reached_ = end.value_or(model::cursor_before(0, extent));
    }
    for (std::size_t table = 0; table < needs.size() && outcome_; ++table) {
      if (needs[table] == DatabaseLayout::Need::first_load) {
        VARVE_TRY(loader.fill(table));
      } else if (needs[table] == DatabaseLayout::Need::new_columns && !run_.must_reconcile) {
        VARVE_TRY(loader.refresh(table));
      }
    }
    if (outcome_ && run_.must_reconcile) {
      VARVE_TRY(loader.reconcile());
    } else if (outcome_ && lacks_accounts) {
      VARVE_TRY(loader.replay(false));
    }
    // The archive's own list, which the load has reported, may give a gap other bounds.
    for (const model::Gap& gap : extent.holes) {
      if (gap.recorded && gap.first <= reached_.last && !is_listed(gap, gaps_)) {
        gaps_.insert(gap.text());
      }
    }
    return outcome_;
  }

  // The feed has every collection, so a resync stays open while it restates records of other ones.
  Result<void> take(const model::Change& change, const store::FeedRow& row) {
    using Kind = model::Change::Kind;
    pending_.add(change, row);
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

  // Forgets and returns the accounts that have restated nothing for so long.
  Database::Texts take_resyncs(DatabaseClock::duration quiet) {
    Database::Texts ended;
    const auto limit = DatabaseClock::now() - quiet;
    std::erase_if(resyncs_, [&](const auto& resync) {
      if (resync.second <= limit) {
        ended.push_back(resync.first);
      }
      return resync.second <= limit;
    });
    return ended;
  }

  Result<void> commit(const Database::Texts& ended_resyncs) {
    VARVE_ENSURE(!in_transaction_);
    in_transaction_ = true;
    VARVE_TRY(database_.begin());
    VARVE_ASSIGN(
        const auto moved,
        database_.run("update " + place_ + " set cursor = $1 where cursor = $2 returning cursor",
                      {reached_.text(), stored_.text()}));
    if (moved.empty()) {
      return fail(ErrorCode::locked, "cursor",
                  "the database's cursor has changed, as by a restore");
    }
    VARVE_TRY(writer_.apply(pending_));
    VARVE_TRY(writer_.sweep(ended_resyncs));
    return end_transaction();
  }

  Result<void> end_transaction() {
    std::string now;
    base::append_rfc3339(now, io::system_environment().now_us());
    for (const std::string& gap : gaps_) {
      VARVE_TRY(database_.run(fmt::format("insert into {} values ($1, $2) on conflict do nothing",
                                          run_.layout.own("varve_gaps")),
                              {now, gap}));
    }
    VARVE_TRY(database_.run("commit"));
    in_transaction_ = false;
    stored_ = reached_;
    committed_at_ = DatabaseClock::now();
    if (pending_.count != 0) {
      run_.fatal.clear();
    }
    report_commit();
    return {};
  }

  void report_commit() {
    DatabaseCounters& counters = run_.counters;
    if (writer_.rejected != 0) {
      run_.observer.warn(
          fmt::format("the database rejected {} change(s), which {} lists; the last was {}",
                      writer_.rejected, run_.layout.own("varve_rejected"), writer_.last_rejection));
    }
    const auto replaced = static_cast<std::int64_t>(database_.take_replaced());
    if (counters.replaced.fetch_add(replaced) == 0 && replaced != 0) {
      run_.observer.warn("PostgreSQL cannot store U+0000, so text has U+FFFD in its place");
    }
    ++counters.transactions;
    counters.rejected += static_cast<std::int64_t>(std::exchange(writer_.rejected, 0));
    counters.changes += static_cast<std::int64_t>(std::exchange(pending_, {}).count);
    counters.gaps += std::ssize(std::exchange(gaps_, {}));
    counters.open_resyncs = std::ssize(resyncs_);
    counters.last_seq = static_cast<std::int64_t>(stored_.last.value_or(0));
    counters.last_time_us = stored_.time_us.value_or(0);
  }

  // Keeps the first failure, after which nothing more is taken from the log.
  bool settle(Result<void> done) {
    if (outcome_) {
      outcome_ = std::move(done);
    }
    return outcome_.has_value();
  }

  void note_gap(const std::string& text) {
    if (gaps_.insert(text).second) {
      run_.observer.warn(text + "; rows from before that may have missed a deletion or a takedown");
    }
  }

  Result<bool> write(std::string_view) override { return true; }

  Result<bool> reached(const model::Cursor& cursor) override {
    if (!outcome_) {
      return false;
    }
    reached_ = cursor;
    return !pending_.is_full() || settle(commit({}));
  }

  // Also stores the changes before a gap.
  bool flush() override {
    const bool is_due =
        pending_.count != 0 || !gaps_.empty() || reached_.segment != stored_.segment;
    return settle(is_due && !in_transaction_ ? commit({}) : Result<void>());
  }

  bool wait(std::chrono::milliseconds time) override {
    // The time since the last poll began does not count: its rows have not been read yet.
    const auto now = DatabaseClock::now();
    const Database::Texts ended = take_resyncs(run_.options.resync_wait + (now - polled_at_));
    if ((!ended.empty() || now - committed_at_ >= k_quiet_commit_interval) &&
        !settle(commit(ended))) {
      return false;
    }
    sleep_interruptibly(time);
    polled_at_ = DatabaseClock::now();
    return true;
  }

  void interrupted(const model::Continuity& how) override {
    using enum model::Continuity::Kind;
    const bool is_gap = how.kind == missing || how.kind == hole;
    if (is_gap && source_.allow_gap) {
      return note_gap(how.text());
    }
    Error error = how.error(source_.path);
    error.message +=
        how.kind == hole && !how.gap.recorded
            ? "; restore the segment, or pass --allow-gap to continue without it"
        : how.kind == hole
            ? "; pass --allow-gap to continue, and `varve record --refetch all` can then repair "
              "the rows"
            : "; let the recorder catch up, then run this command once with --reconcile, which "
              "undoes the changes that the archive lacks";
    settle(std::unexpected(std::move(error)));
  }

  void add(Finding finding) override {
    if (finding.verdict == Verdict::torn ||
        !reported_.insert(fmt::format("{} {} {}", finding.file, finding.offset, finding.message))
             .second) {
      return;  // the end of a growing log, or what another pass of a load has met
    }
    // Rewriting rows would undo the changes that the damage hides.
    const bool may_skip = !run_.must_reconcile && !is_refreshing_;
    if (finding.severity == Severity::error && source_.allow_gap && may_skip) {
      run_.verdict = worse(run_.verdict, finding.verdict);
      note_gap(fmt::format("{} is unreadable at offset {}", finding.file, finding.offset));
    } else if (finding.severity == Severity::error) {
      settle(fail(error_code(finding.verdict), finding.code,
                  std::string("the export stopped before the damage; repair the archive") +
                      (may_skip ? ", or pass --allow-gap to skip the damaged rows" : ""),
                  source_.path));
    } else if (finding.code == model::k_recorded_gap && run_.counters.loading != 0) {
      gaps_.insert(finding.message);
    }
    run_.observer.add(std::move(finding));
  }

  DatabaseRun& run_;
  Database& database_;
  DatabaseWriter writer_;
  const store::FollowRequest& source_ = run_.options.source;
  const std::string place_ = run_.layout.own("varve_place");
  model::Cursor stored_;
  model::Cursor reached_;  // after `pending_` and `gaps_`
  PendingChanges pending_;
  std::set<std::string> gaps_;
  std::set<std::string> reported_;
  std::map<std::string, DatabaseClock::time_point> resyncs_;  // when each last restated a record
  DatabaseClock::time_point committed_at_;
  DatabaseClock::time_point polled_at_ = DatabaseClock::now();
  bool ends_in_resync_ = true;   // until a change shows otherwise
  bool in_transaction_ = false;  // it stays set if one fails
  bool is_refreshing_ = false;   // a load is adding columns to existing rows
  Result<void> outcome_;
};

}  // namespace

Result<Verdict> keep_database(const Format& format, io::FileSystem& files,
                              const DatabaseOptions& options, ExportObserver& observer,
                              DatabaseCounters& counters) {
  if (options.prefix.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789_") !=
      std::string::npos) {
    return usage_error("--prefix: expected lower-case letters, digits and underscores");
  }
  VARVE_ASSIGN(auto feed, store::ChangeFeed::open(format, files, options.source, options.choice));
  DatabaseRun run{
      format, files, options, observer, counters, feed, {feed, options.prefix}, options.reconcile};
  VARVE_TRY(run.layout.select_texts(options.containing));
  auto failing_since = DatabaseClock::now();
  std::string said;
  for (auto pause = k_first_reconnect;; pause = std::min(2 * pause, k_longest_reconnect)) {
    const std::int64_t transactions = counters.transactions;
    auto database = options.sqlite_path.empty()
                        ? open_postgres(options.postgres_url, options.prefix)
                        : open_sqlite(files, options.sqlite_path, options.prefix);
    const auto done = database ? DatabaseSession(run, **database).keep_current()
                               : std::unexpected(database.error());
    if (done) {
      return run.verdict;
    }
    const Error& error = done.error();
    // A server that has worked may refuse for a while, or still have this exporter's old session.
    const bool may_pass = (!database && transactions != 0) ||
                          (error.code == ErrorCode::locked && error.reason != k_second_exporter);
    if (database) {
      database->reset();
    }
    counters.connected = counters.loading = 0;
    if (may_pass && error.reason == k_rejected_row) {
      continue;  // without that row
    }
    if (counters.transactions > transactions + 1) {  // more than the set-up
      failing_since = DatabaseClock::now();
      pause = k_first_reconnect;
      said.clear();
    }
    const auto failing = DatabaseClock::now() - failing_since;
    const auto& idle_exit = options.source.idle_exit;
    if (!may_pass || (idle_exit && failing > *idle_exit && failing > k_least_patience)) {
      return std::unexpected(error);
    }
    ++counters.retries;
    if (std::exchange(said, error.text()) != error.text()) {
      observer.warn(said + "; trying again");
    }
    sleep_interruptibly(pause);
  }
}

}  // namespace varve::exports
