// SPDX-License-Identifier: MIT OR Apache-2.0
// The start of a session:
//
// 1. Check the existing tables against the command, and add the columns that they lack.
// 2. If anything is to be loaded, judge each gap of the archive (gaps.hpp).
// 3. Where a change of a table locks its readers out, commit. The new columns stay marked unfilled.
// 4. In one transaction, create and load the new tables, fill the new columns, reconcile, and add
//    the indexes for pages.
#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <set>
#include <utility>

#include "base/json_writer.hpp"
#include "exports/database/app_set_up.hpp"
#include "exports/database/load.hpp"
#include "exports/database/validity_changes.hpp"
#include "exports/export_target.hpp"

namespace varve::exports {

namespace {

class DatabaseSetUp final : private FindingSink {
 public:
  explicit DatabaseSetUp(DatabaseSession& session) : session_(session) {}

  Result<std::optional<model::Cursor>> run() {
    VARVE_TRY(database_.begin());
    run_.counters.connected = 1;
    VARVE_ASSIGN(lacks_accounts_, layout_.prepare(database_));
    VARVE_TRY(read_place());
    VARVE_TRY(session_.gaps.read());
    VARVE_TRY(session_.writer.delivered.open());
    VARVE_TRY(session_.writer.waiting.open());
    if (options_.keeper != nullptr) {
      VARVE_ASSIGN(const bool has_place, resume_with_keeper(session_, place_));
      if (!has_place) {
        VARVE_TRY(database_.run("rollback"));
        return std::nullopt;
      }
      reached_ = place_.value_or(reached_);
    }
    return prepare_tables();
  }

  Result<void> check() {
    VARVE_TRY(database_.begin());
    VARVE_TRY(layout_.prepare(database_));
    VARVE_TRY(read_place());
    VARVE_TRY(prepare_existing_tables());
    VARVE_TRY(database_.run("rollback"));
    return {};
  }

 private:
  using Need = DatabaseLayout::Need;
  using Answer = model::Continuity::Kind;

  // The role that keeps a database of release 0.5 may no longer be allowed to create a table.
  Result<void> open_status_times() {
    Result<void> opened = session_.writer.status_times.open();
    if (opened || failure_of(opened.error()) != Failure::lasting) {
      return opened;
    }
    run_.observer.warn(
        "the table of status times cannot be created, so after damage to the archive an old "
        "takedown may replace a newer status: " +
        opened.error().message);
    return {};
  }

  Result<std::optional<model::Cursor>> prepare_tables() {
    VARVE_TRY(open_status_times());
    VARVE_TRY(prepare_existing_tables());
    VARVE_TRY(store_lexicons(session_));
    VARVE_TRY(report_tables());
    if (session_.writer.delivered.exists() && !options_.notes_deliveries &&
        run_.counters.transactions == 0) {
      run_.observer.say(
          "only `varve feed --history` asks the accounts for missing records; if you no longer use "
          "it, stop this command and drop the tables " +
          layout_.own(k_revisions_table) + " and " + layout_.own("varve_delivered"));
    }
    const bool loads = lacks_accounts_ || lacks_delivered() || run_.must_reconcile ||
                       std::ranges::count(needs_, Need::nothing) != std::ssize(needs_);
    if (loads) {
      run_.counters.loading = 1;
      VARVE_TRY(plan_load());
    } else {
      remember_losses(session_, reached_);
    }
    miss_account_pause();
    if (options_.dry_run) {
      VARVE_TRY(database_.run("rollback"));
      VARVE_TRY(database_.run("begin"));  // it writes only temporary tables
      VARVE_TRY(load_.reconcile(needs_));
      VARVE_TRY(Result<void>(damage_));
      return reached_;
    }
    if (loads && place_ && !lacks_accounts_ && database_.dialect().changes_lock_readers) {
      VARVE_TRY(database_.run("commit"));
      VARVE_TRY(database_.begin());
    }
    VARVE_TRY(session_.writer.begin());
    for (std::size_t at = 0; at < needs_.size(); ++at) {
      if (needs_[at] != Need::first_load) {
        VARVE_TRY(session_.writer.start(layout_.tables[at]));
      }
    }
    const auto load_if_needed = [&]() -> Result<void> {
      if (loads) {
        return load();
      }
      return {};
    };
    const std::vector<Need> needs = needs_;
    VARVE_ASSIGN(const auto rechecked, count_validity_changes(load_, needs_, load_if_needed));
    VARVE_ASSIGN(const InvalidTallies invalid, count_loaded_invalid(session_, plans_, needs));
    VARVE_TRY(add_page_indexes(session_, plans_));
    VARVE_TRY(session_.writer.authors.open(options_.authors, loads));
    using Search = WaitingRecords::Search;
    VARVE_TRY(session_.writer.retry(loads ? Search::all_tables : Search::all_keys));
    VARVE_TRY(database_.run("delete from " + place_table_));
    VARVE_ASSIGN(const auto version,
                 database_.run(fmt::format("insert into {} values ($1, $2, 1) returning {}",
                                           place_table_, database_.dialect().row_version),
                               {reached_.text(), filters()}));
    session_.place_version = version.empty() ? "" : version.front();
    VARVE_TRY(recall_last_events(session_, reached_));
    VARVE_TRY(session_.count_rejected());
    VARVE_TRY(session_.commit(reached_));
    for (const std::string& message : rechecked) {
      run_.observer.say(message);
    }
    report_app_tables(run_, invalid);
    if (run_.must_reconcile && session_.writer.deleted != 0) {
      run_.observer.warn(fmt::format("--reconcile deleted {} row(s)", session_.writer.deleted));
    }
    run_.counters.loading = 0;
    run_.must_reconcile = false;
    return reached_;
  }

  Result<void> report_tables() {
    if (!options_.report_tables) {
      return {};
    }
    std::vector<KeptTable> tables;
    for (const store::FeedTable& table : run_.feed.tables()) {
      tables.push_back(
          {stored_table_name("", table.name), table.source, table.decoder->collection()});
    }
    VARVE_ASSIGN(const bool has_dropped, layout_.forget_dropped_tables(database_));
    options_.report_tables(
        tables, has_dropped || std::ranges::count(needs_, Need::nothing) != std::ssize(needs_));
    return {};
  }

  std::string filters() const {
    std::set<std::string> terms;
    for (const FilterTerm& term : options_.source.scan.predicate.terms) {
      terms.insert(fmt::format("--{} {}", term.name, term.value));
    }
    for (const std::string& text : options_.containing) {
      terms.insert("--containing " + text);
    }
    return fmt::to_string(fmt::join(terms, " "));
  }

  Result<void> read_place() {
    VARVE_ASSIGN(
        const auto cursors,
        database_.run("select case when layout in (0, 1) then cursor end from " + place_table_));
    VARVE_ASSIGN(const auto layouts, database_.run("select layout from " + place_table_));
    has_new_names_ = layouts == Database::Texts{"0"};
    VARVE_ASSIGN(const auto earlier, database_.run("select filters from " + place_table_));
    if (cursors.empty()) {
      VARVE_ASSIGN(const auto schemas, layout_.other_schemas(database_));
      if (!schemas.empty()) {
        run_.observer.warn(fmt::format(
            "creating new tables, although the schema {} has such tables; to continue those, put "
            "it first in search_path",
            schemas.front()));
      }
      return {};
    }
    place_ = model::Cursor::parse(cursors.front());
    if (!place_) {
      return fail(
          ErrorCode::unsupported, "cursor",
          "the table " + place_table_ + " was changed, or written by a later release of Varve");
    }
    load_.has_other_filters = earlier.front() != filters();
    if (load_.has_other_filters && !run_.must_reconcile) {
      return usage_error(
          fmt::format("the tables were filled with other filters ({:.200}); repeat "
                      "those, or run this command once with --reconcile",
                      earlier.front().empty() ? "none" : earlier.front()));
    }
    reached_ = *place_;
    return {};
  }

  Result<void> prepare_existing_tables() {
    for (const DatabaseLayout::Table& table : layout_.tables) {
      VARVE_ASSIGN(const bool exists, DatabaseLayout::has(database_, table));
      plans_.emplace_back();
      if (exists && !place_ && !run_.must_reconcile) {
        return usage_error(
            "the database has lost its cursor; run this command once with --reconcile");
      }
      if (exists) {
        VARVE_ASSIGN(plans_.back(), layout_.prepare(database_, table));
      }
      // A waiting record has its values under the earlier names of the columns.
      const bool is_outdated = exists && has_new_names_ && session_.writer.waiting.exists();
      needs_.push_back(is_outdated ? Need::new_columns : plans_.back().need);
    }
    return {};
  }

  // Whether the cursor's row lies in a hole, and the row before that hole is of a later time.
  Result<bool> hole_hides_restore(const model::LogExtent& extent, StoreView& log) const {
    const std::uint64_t last = reached_.last.value_or(0);
    const auto has_it = [last](const model::Gap& hole) { return hole.overlaps(last, last); };
    if (!run_.must_reconcile || !reached_.fingerprint ||
        std::ranges::none_of(extent.holes, has_it)) {
      return false;
    }
    VARVE_ASSIGN(const auto before, model::cursor_up_to(last, extent, run_.format, log));
    return before && before->time_us > reached_.time_us;
  }

  // Decides what the load reads, and where the feed continues.
  Result<void> plan_load() {
    VARVE_ASSIGN(const auto log, run_.feed.view(load_.snapshot));
    VARVE_ASSIGN(const model::LogExtent extent, model::read_extent(*log));
    VARVE_ASSIGN(const model::Continuity how,
                 model::check_cursor(reached_, extent, run_.format, *log));
    const bool is_restored = how.kind == Answer::went_back || how.kind == Answer::another_store;
    read_seq_ = place_ && !is_restored ? place_->last.value_or(0) : UINT64_MAX;
    VARVE_ASSIGN(const bool may_be_restored, hole_hides_restore(extent, *log));
    if ((is_restored || may_be_restored) && reached_.time_us < INT64_MAX && reached_.time_us) {
      Predicate later;
      later.since_us = *reached_.time_us + 1;
      VARVE_ASSIGN(const auto unread, model::cursor_of_first(later, run_.format, *log));
      read_seq_ = unread.value_or(model::Cursor()).last.value_or(UINT64_MAX) - 1;
    }
    if (extent.first > 1 && std::ranges::count(needs_, Need::first_load) != 0) {
      warn_of_lost_start(*log);
      VARVE_TRY(miss_expired_history(extent, *log));
    }
    miss_pauses();
    const bool takes_all = !place_ || run_.must_reconcile;
    if (takes_all) {
      VARVE_ASSIGN(const auto end, model::cursor_up_to(UINT64_MAX, extent, run_.format, *log));
      reached_ = end.value_or(model::cursor_before(0, extent));
    } else {
      load_.rows.seq_last = reached_.last.value_or(0);  // the feed brings the later rows
    }
    std::optional<std::int64_t> end_us = reached_.time_us;
    VARVE_ASSIGN(const auto gaps, model::list_gaps(*log));
    std::vector<std::pair<model::LogGap, GapState>> passed;
    for (const model::LogGap& gap : gaps) {
      if (gap.state != model::Gap::State::open) {
        settled_gaps_.insert(model::recorded_gap_finding(gap, "").message);
      }
      VARVE_ASSIGN(const model::GapPlace at, model::place_gap(gap, run_.format, *log));
      VARVE_ASSIGN(GapState state, judge(gap, at, how.kind, *log));
      if (state == GapState::missed && !session_.missed) {
        VARVE_ASSIGN(const bool is_recorded, has_events_of(gap, run_.format, *log));
        state = is_recorded ? GapState::kept : state;
      }
      // A gap stays listed when the rows before it are cut off, and does not account for those.
      const bool follows_place = place_ && gap.since_us && gap.since_us >= place_->time_us;
      if (!follows_place && at.until_us > end_us.value_or(INT64_MIN)) {
        end_us = at.until_us.value_or(0) - 1;  // the event after the gap is still to come
      }
      if (gap.origin == model::GapOrigin::source ? !model::awaits_recorder(gap, at)
                                                 : takes_all || at.after < reached_.last) {
        passed.emplace_back(gap, state);
      }
      if (takes_all && gap.origin == model::GapOrigin::own_loss && gap.last > reached_.last) {
        reached_ = model::cursor_before(gap.last.value_or(0) + 1, extent);
      }
    }
    const bool undoes = run_.must_reconcile && is_restored && place_ && end_us < place_->time_us;
    if (undoes) {
      VARVE_TRY(meet_earlier_end(how, place_->time_us.value_or(0)));
    }
    const auto ahead_us = guard_later_changes(is_restored, undoes);
    if (!takes_all && !session_.missed && options_.trust != Trust::archive &&
        std::ranges::count(needs_, Need::new_columns) != 0) {
      VARVE_TRY(guard_remembered_gaps(*log));
    }
    VARVE_TRY(note_gaps(passed, *log));
    if (ahead_us) {
      session_.gaps.note_ahead_until(*ahead_us);
    }
    if (how.kind != Answer::continues && takes_all) {
      const bool has_recorder = place_ && options_.keeper == nullptr;
      const std::string advice =
          refetch_advice(how, has_recorder ? place_->time_us.value_or(0) : 0);
      session_.warn_of_gap(how.text(), advice.empty() ? "" : advice + ", unless you have done so");
    } else if (how.kind != Answer::continues) {
      return session_.pass(how);
    }
    return {};
  }

  // A gap that has left the archive's list is closed only if its rows are back.
  Result<void> guard_remembered_gaps(StoreView& log) {
    for (const model::Gap& gap : session_.gaps.possibly_read()) {
      // The numbers of a gap with times are those of its source.
      const model::Gap bounds = gap.since_us ? model::Gap{.since_us = gap.since_us} : gap;
      if (bounds.first && bounds.last) {
        VARVE_ASSIGN(const auto row, model::cursor_of_first({bounds.first, bounds.last, {}, {}, {}},
                                                            run_.format, log));
        if (row) {
          continue;
        }
      }
      VARVE_ASSIGN(const model::GapPlace at, model::place_gap(bounds, run_.format, log));
      load_.guarded_seq = std::max(load_.guarded_seq.value_or(0), std::min(at.after, read_seq_));
    }
    return {};
  }

  Result<void> miss_expired_history(const model::LogExtent& extent, StoreView& log) {
    if (options_.notes_deliveries && extent.first_segment.value_or(0) != 0) {
      VARVE_ASSIGN(const auto first, model::cursor_of_first({}, run_.format, log));
      session_.miss(INT64_MIN, first.value_or(model::Cursor()).time_us,
                    "a new table lacks the records that the archive no longer has");
    }
    return {};
  }

  // A new table gets the records from before a pause, including those that were deleted in it.
  void miss_pauses() {
    for (std::size_t at = 0; at < needs_.size(); ++at) {
      if (options_.keeper == nullptr || needs_[at] != Need::first_load) {
        continue;
      }
      const std::string& collection = layout_.tables[at].collection;
      if (const auto pause = options_.keeper->pause_of(collection)) {
        std::string text = "the archive did not record " + collection + " for a time after ";
        base::append_rfc3339(text, pause->since_us);
        session_.miss(pause->since_us, pause->until_us, text);
      }
    }
  }

  // Every table has kept the rows of the other accounts, including those that were deleted since.
  void miss_account_pause() {
    const auto pause = session_.missed ? options_.keeper->account_pause() : std::nullopt;
    if (!pause) {
      return;
    }
    std::string text = "the archive recorded only some accounts from ";
    base::append_rfc3339(text, pause->since_us);
    text += " to ";
    base::append_rfc3339(text, pause->until_us);
    if (!session_.missed->has(text)) {  // or the part that has been fetched would open again
      session_.miss(pause->since_us, pause->until_us, text);
    }
  }

  // A scan cannot distinguish that loss from retention. The load reports any other fault.
  void warn_of_lost_start(StoreView& log) {
    if (options_.keeper != nullptr) {
      return;  // it fetches those rows, or reports an open gap
    }
    VerifyRequest quick;
    quick.quick = true;
    FindingList findings;
    if (log.verify(quick, findings) &&
        std::ranges::count(findings.findings(), "missing-start", &Finding::code) != 0) {
      run_.observer.warn(
          "the archive has lost its first segments, so new tables lack their rows; run `varve "
          "repair`");
    }
  }

  // Protects what an earlier reconcile has kept. Returns the next GapLedger::ahead_until_us().
  std::optional<std::int64_t> guard_later_changes(bool is_restored, bool undoes) {
    const auto ahead_us = session_.gaps.ahead_until_us();
    if (options_.trust == Trust::archive || (undoes && !load_.guarded_seq)) {
      return run_.must_reconcile ? std::nullopt : ahead_us;
    }
    if (!undoes && reached_.time_us < ahead_us) {
      load_.guarded_seq = std::max<std::optional<std::uint64_t>>(
          load_.guarded_seq, std::min(reached_.last.value_or(0), read_seq_));
    }
    if (ahead_us && !load_.has_other_filters) {
      load_.removes_absent_rows = false;
    }
    const bool keeps = load_.guarded_seq || !load_.removes_absent_rows;
    return run_.must_reconcile && is_restored && place_ && keeps
               ? std::max(ahead_us, place_->time_us)
               : ahead_us;
  }

  // Applies the gap's rule to the load, and returns the gap's state after it.
  Result<GapState> judge(const model::LogGap& gap, const model::GapPlace& at, Answer cursor,
                         StoreView& log) {
    // A database without a cursor may have read anything. After a restore, numbers can be reused.
    bool is_behind = std::ranges::count(needs_, Need::first_load) != std::ssize(needs_);
    const bool has_bounds = gap.first || gap.since_us || gap.until_us;
    if (place_ && has_bounds) {
      is_behind = cursor != Answer::continues && at.since_us && place_->time_us
                      ? at.since_us < place_->time_us ||
                            (at.since_us == place_->time_us && at.after < place_->last)
                      : at.after < place_->last;
    }
    const GapState known = session_.gaps.state_of(gap);
    // A reconcile may have moved the cursor back.
    is_behind = is_behind || known == GapState::kept ||
                (at.since_us && at.since_us < session_.gaps.ahead_until_us());
    // Nobody is there to choose for a keeper, and a fetch never needs the archive to be trusted.
    const Trust trust =
        session_.missed && options_.trust == Trust::neither ? Trust::database : options_.trust;
    const GapRule rule = judge_gap({gap.origin, known, is_behind, cursor, trust});
    if (rule == GapRule::refuse) {
      Error error = model::Continuity{Answer::missing, gap}.error(options_.source.path);
      error.message +=
          "; the database has read them, so loading from this archive could undo edits and "
          "deletions. Restore the archive, or pass --trust-database to keep the rows from before "
          "the gap as they are; `varve record --refetch gaps` repairs the archive. The exporter's "
          "earlier command needs neither";
      return std::unexpected(std::move(error));
    }
    if (rule == GapRule::guard) {
      // A fill may have brought back only the first rows of the gap.
      VARVE_ASSIGN(const bool has_rows, has_events_of(gap, run_.format, log));
      const std::uint64_t last = has_rows ? std::max(at.after, gap.last.value_or(0)) : at.after;
      load_.guarded_seq = std::max(load_.guarded_seq.value_or(0), std::min(last, read_seq_));
    }
    // A compaction may have dropped a row because of a later version, which the gap then took.
    if (gap.origin == model::GapOrigin::own_loss && !load_.has_other_filters &&
        options_.trust != Trust::archive) {
      load_.removes_absent_rows = false;
    }
    const bool stays_ahead = is_behind && known != GapState::missed &&
                             options_.trust == Trust::archive && !run_.must_reconcile;
    return rule == GapRule::guard || stays_ahead ? GapState::kept : GapState::missed;
  }

  using PassedGaps = std::vector<std::pair<model::LogGap, GapState>>;

  // A load that moves the cursor passes gaps in place of the feed.
  Result<void> miss_gaps(const PassedGaps& passed, StoreView& log,
                         std::optional<std::int64_t> read_us) {
    if (place_ && !run_.must_reconcile) {
      return {};
    }
    VARVE_ASSIGN(const auto first, model::cursor_of_first({}, run_.format, log));
    const std::int64_t since_us =
        read_us.value_or(first.value_or(model::Cursor()).time_us.value_or(INT64_MIN));
    for (const auto& [gap, state] : passed) {
      VARVE_ASSIGN(const model::GapPlace at, model::place_gap(gap, run_.format, log));
      const GapState now = session_.miss(gap, at, since_us);
      session_.gaps.note(gap, now == GapState::missed ? now : state);
    }
    return {};
  }

  Result<void> note_gaps(const PassedGaps& passed, StoreView& log) {
    if (session_.missed) {
      return miss_gaps(passed, log, session_.missed->read_us());
    }
    GapLedger& ledger = session_.gaps;
    for (const auto& [gap, state] : passed) {
      // A refetch cannot end the rows that only the database still has.
      const bool may_leave_rows =
          gap.state == model::Gap::State::open || (place_ && state == GapState::missed);
      if (gap.recorded && may_leave_rows && ledger.state_of(gap) == GapState::unknown) {
        ledger.list(model::recorded_gap_finding(gap, "").message);
      }
    }
    ledger.forget_states();
    for (const auto& [gap, state] : passed) {
      ledger.note(gap, state);
    }
    return {};
  }

  // A restored archive may only be waiting for its recorder.
  Result<void> meet_earlier_end(const model::Continuity& how, std::int64_t place_us) {
    std::string text = "the archive ends before the database's last event, which is from ";
    base::append_rfc3339(text, place_us);
    if (options_.trust == Trust::database) {
      Error error = how.error(options_.source.path);
      error.message =
          text + "; nothing was changed. Let the recorder catch up, and repeat this command";
      return std::unexpected(std::move(error));
    }
    run_.observer.warn(text +
                       ", so --reconcile undoes the later changes; --trust-database would wait "
                       "for a recorder to catch up");
    return {};
  }

  bool lacks_delivered() const {
    return options_.notes_deliveries && !session_.writer.delivered.exists();
  }

  Result<void> create_delivered() {
    VARVE_TRY(session_.writer.delivered.create());
    for (std::size_t at = 0; at < needs_.size(); ++at) {
      if (needs_[at] != Need::first_load) {
        VARVE_TRY(load_.recall_delivered(at));
      }
    }
    return {};
  }

  Result<void> load() {
    if (lacks_delivered()) {
      VARVE_TRY(create_delivered());
    }
    // Rewriting rows would undo the changes that the damage hides.
    may_skip_damage_ = !run_.must_reconcile && std::ranges::count(needs_, Need::new_columns) == 0;
    const std::int64_t loaded_before = run_.counters.loaded;
    for (std::size_t at = 0; at < needs_.size() && damage_; ++at) {
      if (needs_[at] == Need::first_load) {
        VARVE_ASSIGN(plans_[at], layout_.prepare(database_, layout_.tables[at]));
        VARVE_TRY(load_.fill(at));
        needs_[at] = Need::nothing;
      } else if (needs_[at] == Need::new_columns) {
        VARVE_TRY(run_.must_reconcile ? Result<void>() : load_.refresh(at));
        VARVE_TRY(layout_.mark_filled(database_, layout_.tables[at]));
      }
    }
    if (damage_ && run_.must_reconcile) {
      run_.counters.loaded = loaded_before;  // it reads the rows of the new tables again
      VARVE_TRY(load_.reconcile(needs_));
    } else if (damage_ && lacks_accounts_) {
      VARVE_TRY(load_.fill_accounts());
    }
    if (damage_ && session_.writer.delivered.exists()) {
      VARVE_TRY(load_.recall_revisions());
    }
    return damage_;
  }

  void add(Finding finding) override {
    // The tables hold the state, although a load also reads the log, which warns of every gap.
    if (finding.code == model::k_recorded_gap && settled_gaps_.contains(finding.message)) {
      return;
    }
    if (auto passed = session_.pass(std::move(finding), may_skip_damage_); damage_) {
      damage_ = std::move(passed);
    }
  }

  DatabaseSession& session_;
  DatabaseRun& run_ = session_.run;
  Database& database_ = session_.database;
  const DatabaseOptions& options_ = run_.options;
  const DatabaseLayout& layout_ = run_.layout;
  const std::string place_table_ = layout_.own("varve_place");
  Result<void> damage_;  // the first that the load may not skip
  DatabaseLoad load_{session_, *this, damage_};
  std::optional<model::Cursor> place_;  // absent in a new database
  model::Cursor reached_;
  std::uint64_t read_seq_ = 0;    // the database has not read the archive's later rows
  std::vector<TablePlan> plans_;  // by table
  std::vector<Need> needs_;       // likewise; what is left to do
  bool has_new_names_ = false;    // see renaming.hpp
  // The warnings of the gaps that are refetched or accepted.
  std::set<std::string> settled_gaps_;
  bool lacks_accounts_ = false;
  bool may_skip_damage_ = false;
};

}  // namespace

Result<std::optional<model::Cursor>> set_up(DatabaseSession& session) {
  return DatabaseSetUp(session).run();
}

Result<void> check_set_up(DatabaseSession& session) { return DatabaseSetUp(session).check(); }

}  // namespace varve::exports
