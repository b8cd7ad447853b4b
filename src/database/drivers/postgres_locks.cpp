// SPDX-License-Identifier: MIT OR Apache-2.0
#include "database/drivers/postgres_locks.hpp"

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <thread>
#include <vector>

#include "base/format.hpp"
#include "base/in_quotes.hpp"
#include "base/interrupt.hpp"

namespace varve::database {

namespace {

// A transaction that lasts longer than this is worth no attempt.
constexpr std::chrono::milliseconds k_max_watch_time(2000);
constexpr std::chrono::milliseconds k_lock_watch_interval(25);
// Of one attempt, for all of its locks together. The default of deadlock_timeout is a second.
constexpr std::chrono::milliseconds k_min_attempt_time(100);
constexpr std::chrono::milliseconds k_max_attempt_time(800);
constexpr std::string_view k_lock_timeout_state = "55P03";
constexpr std::size_t k_max_named_sessions = 3;

class RelationLocker {
 public:
  RelationLocker(Database& database, const Database::Texts& views, const Database::Texts& tables)
      : database_(database), views_(views), tables_(tables) {
    std::vector<std::string> relations;
    for (const auto* const names : {&views, &tables}) {
      for (const std::string& name : *names) {
        relations.push_back(base::in_quotes(base::in_quotes(name), '\'') + "::regclass");
      }
    }
    others_locks_ = base::format(
        "from pg_locks where granted and relation in ({}) and pid is distinct from "
        "pg_backend_pid() "
        "and database = (select oid from pg_database where datname = current_database())",
        base::join(relations, ", "));
  }

  Result<void> run() {
    VARVE_TRY(database_.run("savepoint varve_locks"));
    const Result<bool> locked = lock_all();
    if (!locked && locked.error().reason != k_lock_timeout_state) {
      return std::unexpected(locked.error());
    }
    if (locked && *locked) {
      VARVE_TRY(database_.run("release varve_locks"));
      return {};
    }
    VARVE_TRY(database_.run("rollback to varve_locks"));
    return refusal();
  }

 private:
  using Clock = std::chrono::steady_clock;

  // False if it has made no attempt.
  Result<bool> lock_all() {
    for (const std::string& table : tables_) {
      VARVE_TRY(database_.run(
          base::format("lock table {} in share update exclusive mode", base::in_quotes(table))));
    }
    const auto began_at = Clock::now();
    VARVE_TRY(watch_users(began_at + k_max_watch_time));
    if (!lasting_.empty()) {
      return false;
    }
    // The present users probably need as long as those before them.
    const auto watched = Clock::now() - began_at;
    VARVE_TRY(
        attempt(std::min<Clock::duration>(k_min_attempt_time + 2 * watched, k_max_attempt_time)));
    return true;
  }

  Result<void> watch_users(Clock::time_point deadline) {
    const std::string users = "select distinct virtualtransaction " + others_locks_;
    VARVE_ASSIGN(lasting_, database_.run(users));
    while (!lasting_.empty() && Clock::now() < deadline) {
      base::interruption_point();
      std::this_thread::sleep_for(k_lock_watch_interval);
      VARVE_ASSIGN(const auto present, database_.run(users));
      std::erase_if(lasting_,
                    [&](const std::string& one) { return std::ranges::count(present, one) == 0; });
    }
    return {};
  }

  // Fails unless this role may change the view.
  Result<std::string> owner_of(const std::string& view) {
    VARVE_ASSIGN(
        const auto rows,
        database_.query(
            "select relowner::regrole, pg_has_role(relowner, 'usage'), quote_ident(current_user) "
            "from pg_class where oid = quote_ident($1)::regclass",
            {view}));
    const Database::Texts& row = rows.at(0);
    if (row[1] == "t") {
      return row[0];
    }
    auto refusal =
        fail(ErrorCode::io, "view-owner",
             base::format(
                 "the view {0} must change, but belongs to the role {1}; run `grant {1} to {2}`",
                 view, row[0], row[2]),
             "PostgreSQL");
    refusal.error().system_errno = EACCES;
    return refusal;
  }

  Result<void> attempt(Clock::duration time) {
    Database::Texts statements;
    for (const std::string& view : views_) {
      // This changes nothing. `lock table` would also lock each table that the view reads.
      VARVE_ASSIGN(const std::string owner, owner_of(view));
      statements.push_back(
          base::format("alter table {} owner to {}", base::in_quotes(view), owner));
    }
    for (const std::string& table : tables_) {
      statements.push_back(
          base::format("lock table {} in access exclusive mode", base::in_quotes(table)));
    }
    VARVE_ASSIGN(const auto usual, database_.run("show lock_timeout"));
    const std::string limit = "select set_config('lock_timeout', $1, true)";
    const auto deadline = Clock::now() + time;
    for (const std::string& statement : statements) {
      const auto left = std::chrono::ceil<std::chrono::milliseconds>(deadline - Clock::now());
      VARVE_TRY(database_.run(limit, {std::to_string(std::max<std::int64_t>(left.count(), 1))}));
      VARVE_TRY(database_.run(statement));
    }
    VARVE_TRY(database_.run(limit, usual));
    return {};
  }

  Result<void> refusal() {
    const std::string only_lasting =
        lasting_.empty()
            ? ""
            : base::format(" and virtualtransaction in ('{}')", base::join(lasting_, "', '"));
    VARVE_ASSIGN(
        const std::string users,
        describe_postgres_sessions(database_, "select pid " + others_locks_ + only_lasting, {}));
    return fail(ErrorCode::locked, "lock",
                base::format("a change of {} {} {}; the tables fall behind meanwhile",
                             base::join(tables_.empty() ? views_ : tables_, ", "),
                             lasting_.empty() ? "gave way to" : "waits for the transaction of",
                             users.empty() ? "another client" : users),
                "PostgreSQL");
  }

  Database& database_;
  const Database::Texts& views_;
  const Database::Texts& tables_;
  std::string others_locks_;  // the end of a query
  Database::Texts lasting_;   // the transactions that have outlasted the watch
};

}  // namespace

Result<void> lock_postgres_relations(Database& database, const Database::Texts& views,
                                     const Database::Texts& tables) {
  if (views.empty() && tables.empty()) {
    return {};
  }
  return RelationLocker(database, views, tables).run();
}

Result<std::string> describe_postgres_sessions(Database& database, const std::string& pids,
                                               const Database::Texts& parameters) {
  VARVE_ASSIGN(
      const auto sessions,
      database.query(base::format("select pid, concat_ws(', ', nullif(application_name, ''), "
                                  "coalesce('role ' || usename, backend_type)) from "
                                  "pg_stat_activity where pid in ({}) order by pid limit {}",
                                  pids, k_max_named_sessions),
                     parameters));
  std::vector<std::string> named;
  for (const Database::Texts& session : sessions) {
    named.push_back(session[1].empty() ? "process " + session[0]
                                       : base::format("process {} ({})", session[0], session[1]));
  }
  return base::join(named, " and ");
}

}  // namespace varve::database
