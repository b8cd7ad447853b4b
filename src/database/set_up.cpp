// SPDX-License-Identifier: MIT OR Apache-2.0
// The start of a session:
//
// 1. Plan the changes of the existing tables, or refuse the command.
// 2. If anything is to be loaded, decide what the load may trust (load_plan.hpp).
// 3. Change the existing tables. Where that locks their readers out, wait for a turn, and commit.
// 4. In one transaction, create and load the new tables, reconcile, hide what the labels hide, and
//    store the cursor.
// 5. In short transactions, fill the new columns and apply the new rules (recheck.hpp).
// 6. Add the indexes for pages of existing rows, or leave them to the feed (index_builder.hpp).

#include <algorithm>
#include <set>
#include <utility>

#include "base/format.hpp"
#include "database/app_set_up.hpp"
#include "database/gaps/descriptions.hpp"
#include "database/load.hpp"
#include "database/load_plan.hpp"
#include "database/recheck.hpp"
#include "database/schema/other_prefixes.hpp"
#include "database/schema/views.hpp"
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
    VARVE_TRY(session_.open_changes());
    VARVE_ASSIGN(const bool has_place, resume(session_, place_));
    if (!has_place) {
      VARVE_TRY(database_.run("rollback"));
      return std::nullopt;
    }
    reached_ = place_.value_or(reached_);
    return prepare_tables();
  }

  Result<void> check() {
    VARVE_TRY(database_.begin());
    VARVE_TRY(layout_.prepare(database_));
    VARVE_TRY(read_place());
    VARVE_TRY(refuse_abandoned_prefix(database_, options_));
    VARVE_TRY(plan_existing_tables());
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
    VARVE_TRY(refuse_abandoned_prefix(database_, options_));
    VARVE_TRY(open_status_times());
    VARVE_TRY(plan_existing_tables());
    VARVE_TRY(store_lexicons(session_));
    VARVE_TRY(report_tables());
    VARVE_TRY(mark_archive(database_, options_));
    if (session_.writer.delivered.exists() && !options_.notes_deliveries &&
        run_.counters.transactions == 0) {
      run_.observer.say(
          "only `varve feed --history` asks the accounts for missing records; if you no longer use "
          "it, stop this command and drop the tables " +
          layout_.own(k_revisions_table) + " and " + layout_.own("varve_delivered"));
    }
    loads_all_ = lacks_accounts_ || lacks_delivered() || run_.must_reconcile;
    if (loads_all_ || has_need(Need::first_load) || has_need(Need::new_columns)) {
      run_.counters.loading = 1;
      VARVE_TRY(prepare_load());
    }
    VARVE_TRY(miss_account_pause());
    VARVE_TRY(change_existing_tables());
    VARVE_TRY(load_and_commit());
    VARVE_TRY(recheck_tables());
    VARVE_TRY(index_existing_tables());
    for (const TablePlan& plan : plans_) {
      session_.unchecked_until_us.push_back(plan.entry.unchecked_until_us);
    }
    run_.counters.loading = 0;
    return reached_;
  }

  bool has_need(Need need) const { return std::ranges::count(needs_, need) != 0; }

  // Each transaction locks one table or one view. Some clients use a table before its view, and
  // others after it, so whoever holds one while waiting for the other blocks those that it awaits.
  Result<void> change_existing_tables() {
    for (std::size_t at = 0; at < plans_.size(); ++at) {
      if (needs_[at] != Need::first_load) {
        VARVE_TRY(layout_.begin_plan(database_, layout_.tables[at], plans_[at]));
      }
    }
    for (std::size_t at = 0; at < plans_.size(); ++at) {
      const DatabaseLayout::Table& table = layout_.tables[at];
      if (plans_[at].has(SchemaStep::Kind::add_column)) {
        VARVE_TRY(database_.lock_for_change({}, {table.name}));
        VARVE_TRY(DatabaseLayout::add_columns(database_, table, plans_[at]));
        VARVE_TRY(release_readers());
      }
      if (plans_[at].has(SchemaStep::Kind::create_view)) {
        VARVE_TRY(update_view(table, plans_[at]));
        VARVE_TRY(release_readers());
      }
      if (needs_[at] != Need::first_load) {
        VARVE_ASSIGN(const bool has_locked, make_view_consult_labels(table));
        if (has_locked) {
          VARVE_TRY(release_readers());
        }
      }
    }
    return {};
  }

  // False if the view does so already.
  Result<bool> make_view_consult_labels(const DatabaseLayout::Table& table) {
    VARVE_ASSIGN(const bool is_needed, ignores_labels(database_, layout_, table.view));
    if (!is_needed) {
      return false;
    }
    VARVE_TRY(database_.lock_for_change({table.view}, {}));
    VARVE_ASSIGN(const std::string warning,
                 add_label_condition(database_, layout_, table.view, table.name));
    if (!warning.empty() && run_.counters.said.insert(warning).second) {
      run_.observer.warn(warning);
    }
    return true;
  }

  Result<void> update_view(const DatabaseLayout::Table& table, const TablePlan& plan) {
    VARVE_ASSIGN(const auto shown, stored_columns(database_, table.view));
    if (!shown.empty()) {
      VARVE_TRY(database_.lock_for_change({table.view}, {}));
    }
    VARVE_ASSIGN(const std::string warning, layout_.update_view(database_, table, plan));
    if (!warning.empty()) {
      run_.observer.warn(warning);
    }
    return {};
  }

  // An empty table of accounts would pass for a complete one, and show what is taken down.
  Result<void> release_readers() {
    if (!place_ || lacks_accounts_ || !database_.dialect().changes_lock_readers) {
      return {};
    }
    VARVE_TRY(database_.run("commit"));
    report_app_columns(run_);
    return database_.begin();
  }

  Result<void> load_and_commit() {
    VARVE_TRY(session_.writer.begin());
    std::vector<const DatabaseLayout::Table*> loaded;
    for (std::size_t at = 0; at < needs_.size(); ++at) {
      const DatabaseLayout::Table& table = layout_.tables[at];
      if (needs_[at] != Need::first_load) {
        VARVE_TRY(session_.writer.start(table));
      } else {
        session_.writer.changes.see_new_table(table);
      }
      if (needs_[at] == Need::first_load || run_.must_reconcile) {
        loaded.push_back(&table);
      }
    }
    VARVE_ASSIGN(const LabelState label_state, session_.labels.open());
    VARVE_TRY(session_.followed.open(label_state));
    const bool loads = loads_all_ || has_need(Need::first_load);
    if (loads) {
      VARVE_TRY(load());
    }
    VARVE_ASSIGN(const InvalidTallies invalid, count_loaded_invalid(session_, plans_));
    VARVE_TRY(open_authors());
    VARVE_TRY(session_.unlisted.open(label_state, loaded));
    VARVE_TRY(session_.followed.see_loaded(loaded));
    VARVE_TRY(session_.write_labels({}));
    // A waiting record may have an outdated verdict, which the check replaces first.
    if (!has_need(Need::new_columns)) {
      using Search = WaitingRecords::Search;
      VARVE_TRY(session_.writer.retry(loads ? Search::all_tables : Search::all_keys));
    }
    VARVE_TRY(database_.run("delete from " + place_table_));
    VARVE_ASSIGN(const auto version,
                 database_.run(base::format("insert into {} values ($1, $2, 1) returning {}",
                                            place_table_, database_.dialect().row_version),
                               {reached_.text(), filters()}));
    session_.place_version = version.empty() ? "" : version.front();
    VARVE_TRY(recall_last_events(session_, reached_));
    VARVE_TRY(session_.count_rejected());
    VARVE_TRY(session_.commit(reached_));
    for (const std::string& message : checked_) {
      run_.observer.say(message);
    }
    report_invalid_rows(run_, invalid);
    report_app_tables(run_);
    if (run_.must_reconcile && session_.writer.deleted != 0) {
      run_.observer.warn(base::format("--reconcile deleted {} row(s)", session_.writer.deleted));
    }
    run_.must_reconcile = false;
    return {};
  }

  Result<void> open_authors() {
    VARVE_TRY(session_.writer.authors.open(options_.authors, loads_all_));
    for (std::size_t at = 0; at < plans_.size() && !loads_all_; ++at) {
      if (plans_[at].need == Need::first_load) {
        VARVE_TRY(session_.writer.authors.see_loaded_table(layout_.tables[at]));
      }
    }
    return {};
  }

  Result<void> recheck_tables() {
    if (!has_need(Need::new_columns)) {
      return {};
    }
    for (std::size_t at = 0; at < needs_.size(); ++at) {
      if (needs_[at] == Need::new_columns) {
        VARVE_TRY(recheck_table(load_, load_plan_, at, plans_[at]));
      }
    }
    VARVE_TRY(session_.begin(reached_, reached_));
    VARVE_TRY(session_.writer.retry(WaitingRecords::Search::all_tables));
    VARVE_TRY(session_.count_rejected());
    return session_.commit(reached_);
  }

  Result<void> index_existing_tables() {
    for (std::size_t at = 0; at < plans_.size(); ++at) {
      const std::string& table = layout_.tables[at].name;
      const auto columns = plans_[at].columns_of(SchemaStep::Kind::add_index);
      if (plans_[at].need == Need::first_load || columns.empty()) {
        continue;
      }
      if (!database_.dialect().has_one_writer) {
        for (const std::string& column : columns) {
          session_.missing_indexes.push_back({table, column});
        }
        continue;
      }
      run_.counters.loading = 1;
      run_.observer.say(
          base::format("indexing {} by {}; other clients cannot write until that ends", table,
                       base::join(columns, " and ")));
      VARVE_TRY(session_.begin(reached_, reached_));
      VARVE_TRY(add_page_indexes(session_, at, plans_[at]));
      VARVE_TRY(session_.commit(reached_));
    }
    return {};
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
      terms.insert(base::format("--{} {}", term.name, term.value));
    }
    for (const std::string& text : options_.containing) {
      terms.insert("--containing " + text);
    }
    return base::join(terms, " ");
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
        run_.observer.warn(base::format(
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
          base::format("the tables were filled with other filters ({:.200}); repeat "
                       "those, or run this command once with --reconcile, which brings back the "
                       "rows that you have deleted",
                       earlier.front().empty() ? "none" : earlier.front()));
    }
    reached_ = *place_;
    return {};
  }

  Result<void> plan_existing_tables() {
    for (const DatabaseLayout::Table& table : layout_.tables) {
      VARVE_ASSIGN(const bool exists, DatabaseLayout::has(database_, table));
      plans_.emplace_back();
      if (exists && !place_ && !run_.must_reconcile) {
        return exports::usage_error(
            "the database has lost its cursor; run this command once with --reconcile");
      }
      if (exists) {
        VARVE_ASSIGN(plans_.back(), layout_.plan(database_, table));
      }
      // A waiting record has its values under the earlier names of the columns.
      if (exists && has_new_names_ && session_.writer.waiting.exists()) {
        plans_.back().need = Need::new_columns;
        plans_.back().doubted_rows.clear();
        plans_.back().entry.forget_rules();  // so that the need outlasts a crash
      }
      needs_.push_back(plans_.back().need);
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
    const auto pause = options_.keeper->account_pause();
    if (!pause) {
      return {};
    }
    const std::string text = describe_account_pause(*pause);
    if (session_.missed.has(text)) {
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
    const std::int64_t loaded_before = run_.counters.loaded;
    Database::Texts new_collections;
    for (std::size_t at = 0; at < needs_.size() && damage_; ++at) {
      if (needs_[at] == Need::first_load) {
        VARVE_TRY(create_table(at));
        new_collections.push_back(layout_.tables[at].collection);
      }
    }
    if (damage_ && run_.must_reconcile) {
      run_.counters.loaded = loaded_before;  // it reads the rows of the new tables again
      VARVE_TRY(reconcile());
    } else if (damage_ && lacks_accounts_) {
      VARVE_TRY(load_.fill_accounts());
    }
    if (damage_ && session_.writer.delivered.exists()) {
      VARVE_TRY(load_.recall_revisions(loads_all_ ? Database::Texts() : new_collections));
    }
    return damage_;
  }

  Result<void> create_table(std::size_t at) {
    VARVE_ASSIGN(plans_[at], layout_.plan(database_, layout_.tables[at]));
    VARVE_TRY(layout_.begin_plan(database_, layout_.tables[at], plans_[at]));
    VARVE_TRY(layout_.update_view(database_, layout_.tables[at], plans_[at]));
    VARVE_TRY(make_view_consult_labels(layout_.tables[at]));  // SQLite's outlives its table
    VARVE_TRY(load_.fill(at));
    needs_[at] = Need::nothing;
    return add_page_indexes(session_, at, plans_[at]);
  }

  // It puts every record, and so also checks the rows again.
  Result<void> reconcile() {
    for (std::size_t at = 0; at < needs_.size(); ++at) {
      if (needs_[at] == Need::new_columns) {
        load_.checks[at] = {};
      }
    }
    if (place_) {
      VARVE_TRY(load_.see_unread_events(*place_));
    }
    VARVE_TRY(load_.reconcile(needs_));
    VARVE_TRY(Result<void>(damage_));
    for (const auto& [at, check] : load_.checks) {
      VARVE_ASSIGN(std::string message, finish_reconciled_check(load_, load_plan_, at, plans_[at]));
      if (!message.empty()) {
        checked_.push_back(std::move(message));
      }
      needs_[at] = Need::nothing;
    }
    return {};
  }

  void add(Finding finding) override {
    if (finding.code != model::k_recorded_gap) {
      pass(std::move(finding));
      return;
    }
    // A scan of the log also warns of the gaps that were refetched or accepted, which the tables do
    // not lack. A finding has no bounds, so the plan says which ones to report.
    for (const model::Gap& gap : load_plan_.open_gaps) {
      pass(model::recorded_gap_finding(gap, finding.file));
    }
  }

  void pass(Finding finding) {
    if (auto passed = session_.pass_finding(std::move(finding)); damage_) {
      damage_ = std::move(passed);
    }
  }

  DatabaseSession& session_;
  DatabaseRun& run_ = session_.run;
  Database& database_ = session_.database;
  const DatabaseOptions& options_ = run_.options;
  const DatabaseLayout& layout_ = run_.layout;
  const std::string place_table_ = layout_.own("varve_place");
  Result<void> damage_;  // the first that the load has met
  DatabaseLoad load_{session_, *this, damage_};
  std::optional<model::Cursor> place_;  // absent in a new database
  model::Cursor reached_;
  LoadPlan load_plan_;
  std::vector<TablePlan> plans_;  // by table
  std::vector<Need> needs_;       // likewise; what is left to do
  bool has_new_names_ = false;    // see renaming.hpp
  Database::Texts checked_;       // the messages about the checks of a reconcile
  // Otherwise a new table costs nothing for the rows of the others, during which SQLite is locked.
  bool loads_all_ = false;
  bool lacks_accounts_ = false;
};

}  // namespace

Result<std::optional<model::Cursor>> set_up(DatabaseSession& session) {
  return DatabaseSetUp(session).run();
}

Result<void> check_set_up(DatabaseSession& session) { return DatabaseSetUp(session).check(); }

}  // namespace varve::database
