// SPDX-License-Identifier: MIT OR Apache-2.0
// The start of a session:
//
// 1. Check the existing tables against the command, and add the columns that they lack.
// 2. If anything is to be loaded, decide what the load may trust (load_plan.hpp).
// 3. Where a change of a table locks its readers out, commit. The new columns stay marked unfilled.
// 4. In one transaction, create and load the new tables, fill the new columns, reconcile, and add
//    the indexes for pages.
#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <set>
#include <utility>

#include "base/in_quotes.hpp"
#include "database/app_set_up.hpp"
#include "database/gaps/descriptions.hpp"
#include "database/load.hpp"
#include "database/load_plan.hpp"
#include "database/validity_changes.hpp"
#include "exports/export_target.hpp"

namespace varve::database {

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
      VARVE_TRY(prepare_load());
    } else {
      remember_losses(session_, reached_);
    }
    VARVE_TRY(miss_account_pause());
    if (options_.dry_run) {
      VARVE_TRY(database_.run("rollback"));
      VARVE_TRY(database_.run("begin"));  // it writes only temporary tables
      VARVE_TRY(load_.reconcile(needs_));
      VARVE_TRY(Result<void>(damage_));
      return reached_;
    }
    if (loads && place_ && !lacks_accounts_ && database_.dialect().changes_lock_readers) {
      VARVE_TRY(database_.run("commit"));
      report_app_columns(run_);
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
    for (const TablePlan& plan : plans_) {
      session_.unchecked_until_us.push_back(plan.entry.unchecked_until_us);
    }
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
      return exports::usage_error(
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
        return exports::usage_error(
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

  Result<void> prepare_load() {
    VARVE_ASSIGN(load_plan_, plan_load(load_, place_, needs_));
    reached_ = load_plan_.cursor;
    return {};
  }

  // Every table has kept the rows of the other accounts, including those that were deleted since.
  Result<void> miss_account_pause() {
    const auto pause = session_.missed ? options_.keeper->account_pause() : std::nullopt;
    if (!pause) {
      return {};
    }
    const std::string text = describe_account_pause(*pause);
    if (session_.missed->has(text)) {
      return {};  // or the part that has been fetched would open again
    }
    return session_.pass(MissedSpan{pause->since_us, pause->until_us, text});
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
    for (std::size_t at = 0; at < needs_.size() && damage_; ++at) {
      if (needs_[at] == Need::new_columns) {
        VARVE_TRY(mark_filled(at));
      }
    }
    return damage_;
  }

  // The rows whose records the archive lacked are left to a fetch of their time.
  Result<void> mark_filled(std::size_t at) {
    const DatabaseLayout::Table& table = layout_.tables[at];
    std::optional<std::int64_t>& until_us = plans_[at].entry.unchecked_until_us;
    until_us.reset();
    if (load_plan_.incomplete_until_us) {
      VARVE_ASSIGN(const std::int64_t rows, count_rows(database_, base::in_quotes(table.name)));
      if (rows > load_.refreshed_rows[at]) {
        until_us = load_plan_.incomplete_until_us;
      }
    }
    return layout_.mark_filled(database_, table, until_us);
  }

  void add(Finding finding) override {
    // The tables hold the state, although a load also reads the log, which warns of every gap.
    if (load_plan_.settles(finding)) {
      return;
    }
    if (auto passed = session_.pass_finding(std::move(finding), may_skip_damage_); damage_) {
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
  LoadPlan load_plan_;
  std::vector<TablePlan> plans_;  // by table
  std::vector<Need> needs_;       // likewise; what is left to do
  bool has_new_names_ = false;    // see renaming.hpp
  bool lacks_accounts_ = false;
  bool may_skip_damage_ = false;
};

}  // namespace

Result<std::optional<model::Cursor>> set_up(DatabaseSession& session) {
  return DatabaseSetUp(session).run();
}

Result<void> check_set_up(DatabaseSession& session) { return DatabaseSetUp(session).check(); }

}  // namespace varve::database
