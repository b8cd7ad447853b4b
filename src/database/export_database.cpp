// SPDX-License-Identifier: MIT OR Apache-2.0
// Each connection is one session, which trusts only what the database has committed. set_up()
// creates and loads what is missing, up to the stored cursor, and follow_changes() continues there.
#include "database/export_database.hpp"

#include <algorithm>
#include <utility>

#include "base/ensure.hpp"
#include "base/interrupt.hpp"
#include "database/database_feed.hpp"
#include "database/schema/app_tables.hpp"
#include "database/schema/table_binding.hpp"
#include "database/session.hpp"
#include "exports/export_target.hpp"
#include "model/table_names.hpp"
#include "query/text_search.hpp"

namespace varve::database {

namespace {

constexpr std::chrono::milliseconds k_first_reconnect(100);
constexpr std::chrono::milliseconds k_longest_reconnect(5000);
// A run with --idle-exit gives up on its database after that time, but not before this one.
constexpr std::chrono::seconds k_least_patience(30);
// While the archive ends before the database's time.
constexpr std::chrono::milliseconds k_resume_interval(250);

Result<void> run_session(DatabaseRun& run, Database& database, io::FileSystem& files) {
  const auto began_at = DatabaseClock::now();
  for (;; sleep_interruptibly(k_resume_interval)) {
    DatabaseSession session{run, database};
    VARVE_ASSIGN(const auto stored, set_up(session));
    if (stored) {
      return follow_changes(session, *stored, files);
    }
    const auto& idle_exit = run.options.source.idle_exit;
    if (idle_exit && DatabaseClock::now() - began_at >= *idle_exit) {
      return {};
    }
    VARVE_TRY(database.share_session());
  }
}

// Holds a run from its first connection on, because the database decides what its tables contain.
class DatabaseExporter {
 public:
  DatabaseExporter(const Format& format, io::FileSystem& files, const DatabaseOptions& options,
                   DatabaseObserver& observer, DatabaseCounters& counters)
      : format_(format),
        files_(files),
        options_(options),
        observer_(observer),
        counters_(counters) {}

  // Reports a mistake in the command before a database is created or awaited.
  Result<void> check() {
    if (options_.prefix.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789_") !=
        std::string::npos) {
      return exports::usage_error("--prefix: expected lower-case letters, digits and underscores");
    }
    const bool is_file = !options_.sqlite_path.empty();
    Result<void> started = start(options_.choice);
    const bool may_depend_on_database =
        !started && started.error().code == ErrorCode::invalid_argument &&
        started.error().reason != "lexicon" && options_.source.open.options.contains("lexicon") &&
        (!is_file || files_.identity_of(options_.sqlite_path));
    return may_depend_on_database ? Result<void>() : started;
  }

  Result<std::unique_ptr<Database>> connect() const {
    if (options_.sqlite_path.empty()) {
      return open_postgres(options_.postgres_url, options_.prefix);
    }
    return open_sqlite(files_, options_.sqlite_path, options_.prefix);
  }

  Result<void> run(Database& database) {
    // The user may have renamed an application's tables since the last connection.
    if (!is_bound_ || is_app()) {
      VARVE_TRY(bind(database, [keeper = options_.keeper](std::string_view collection) {
        return keeper->records(collection);
      }));
      is_bound_ = true;
    }
    return run_session(*run_, database, files_);
  }

  Result<void> check_tables(Database& database, const RecordsCollection& records) {
    VARVE_TRY(bind(database, records));
    DatabaseSession session{*run_, database};
    return check_set_up(session);
  }

 private:
  bool is_app() const { return options_.source.open.options.contains(model::k_app_option); }

  Result<void> bind_app(Database& database) {
    VARVE_ASSIGN(AppTables app, bind_app_tables(format_, files_, options_, database));
    VARVE_TRY(app.layout.select_texts(options_.containing));
    if (run_) {
      run_->feed = std::move(app.feed);
    } else {
      run_ = std::make_unique<DatabaseRun>(
          DatabaseRun{format_, options_, observer_, counters_, std::move(app.feed)});
    }
    run_->layout = std::move(app.layout);
    run_->notes = std::move(app.notes);
    run_->renaming = std::move(app.renaming);
    return {};
  }

  Result<void> bind(Database& database, const RecordsCollection& records) {
    if (is_app()) {
      VARVE_TRY(bind_app(database));
      return check_recorded(records);
    }
    VARVE_ASSIGN(const BoundTables bound, bind_tables(format_, options_, options_.choice,
                                                      options_.source.open.options, database));
    if (!run_ || !bound.choice.sources.empty()) {
      VARVE_TRY(start(bound.choice));
    }
    return check_recorded(records);
  }

  // A keeper chooses what it records without the database, where a short name may mean another
  // type.
  Result<void> check_recorded(const RecordsCollection& records) const {
    for (const DatabaseLayout::Table& table : run_->layout.tables) {
      if (!records(table.collection)) {
        return exports::usage_error(
            "the table " + table.name + " has records of " + table.collection +
            ", which this command does not record; name it as --table " + table.collection);
      }
    }
    return {};
  }

  Result<void> start(const store::TableChoice& choice) {
    run_.reset();
    VARVE_ASSIGN(auto feed, store::ChangeFeed::open(format_, files_, options_.source, choice));
    auto run = std::make_unique<DatabaseRun>(
        DatabaseRun{format_, options_, observer_, counters_, std::move(feed)});
    VARVE_TRY(run->layout.select_texts(options_.containing));
    run_ = std::move(run);
    return {};
  }

  const Format& format_;
  io::FileSystem& files_;
  const DatabaseOptions& options_;
  DatabaseObserver& observer_;
  DatabaseCounters& counters_;
  std::unique_ptr<DatabaseRun> run_;
  bool is_bound_ = false;
};

// The run that follows a check repeats its messages.
class SilentDatabaseObserver final : public DatabaseObserver {
 public:
  void add(Finding) override {}
  void warn(const std::string&) override {}
  void say(const std::string&) override {}
};

}  // namespace

Result<void> check_database(const Format& format, io::FileSystem& files,
                            const DatabaseOptions& options, const RecordsCollection& records) {
  SilentDatabaseObserver observer;
  DatabaseCounters counters;
  DatabaseExporter exporter(format, files, options, observer, counters);
  VARVE_TRY(exporter.check());
  VARVE_ASSIGN(const auto database, exporter.connect());
  return exporter.check_tables(*database, records);
}

Result<void> keep_database(const Format& format, io::FileSystem& files,
                           const DatabaseOptions& options, DatabaseObserver& observer,
                           DatabaseCounters& counters) {
  VARVE_ENSURE(options.keeper != nullptr);
  DatabaseExporter exporter(format, files, options, observer, counters);
  VARVE_TRY(exporter.check());
  for (const std::string& text : query::missing_spellings(options.containing)) {
    observer.warn(
        "phones and keyboards write different apostrophes; to keep both, add --containing \"" +
        text + '"');
  }
  auto failing_since = DatabaseClock::now();
  std::string said;
  bool has_connected = false;
  for (auto pause = k_first_reconnect;; pause = std::min(2 * pause, k_longest_reconnect)) {
    const std::int64_t transactions = counters.transactions;
    auto database = exporter.connect();
    // After a failure, only the feed's own progress shows that the database can be written.
    if (database && said.empty() && counters.health == DatabaseCounters::Health::waiting) {
      counters.health = DatabaseCounters::Health::writing;
    }
    auto done = database ? exporter.run(**database) : std::unexpected(database.error());
    if (done) {
      return done;
    }
    Error& error = done.error();
    // A server that has worked may refuse for a while, or still have this exporter's old session.
    const Failure failure = !database && has_connected ? Failure::unavailable : failure_of(error);
    if (database) {
      has_connected = true;
      database->reset();
    }
    counters.connected = counters.loading = 0;
    counters.writing_since = DatabaseClock::time_point();
    if (failure == Failure::lost_transaction) {
      continue;  // without the row that caused it
    }
    if (error.reason == k_new_names) {
      observer.say(error.message + "; continuing with the new names");
      continue;
    }
    counters.health = DatabaseCounters::Health::waiting;
    // Only a person repairs a trigger, so a caller who waits for the run learns of it at once.
    if (failure != Failure::unavailable ||
        (error.reason == k_broken_trigger && options.source.idle_exit)) {
      return std::unexpected(error);
    }
    if (counters.transactions > transactions + 1) {  // more than the set-up
      failing_since = DatabaseClock::now();
      pause = k_first_reconnect;
      said.clear();
    }
    const auto failing = DatabaseClock::now() - failing_since;
    const auto& idle_exit = options.source.idle_exit;
    if (idle_exit && failing > *idle_exit && failing > k_least_patience) {
      error.code = error.reason == k_database_full ? ErrorCode::locked : error.code;  // try later
      return std::unexpected(error);
    }
    ++counters.retries;
    if (std::exchange(said, error.text()) != error.text()) {
      observer.warn(said + "; trying again");
    }
    sleep_interruptibly(pause);
  }
}

}  // namespace varve::database
