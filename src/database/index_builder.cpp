// SPDX-License-Identifier: MIT OR Apache-2.0
#include "database/index_builder.hpp"

#include <algorithm>
#include <utility>

#include "base/format.hpp"
#include "base/in_quotes.hpp"
#include "database/drivers/postgres_locks.hpp"

namespace varve::database {

namespace {

constexpr std::chrono::minutes k_index_retry_interval(10);
// How often it asks whom a running step waits for.
constexpr std::chrono::seconds k_index_watch_interval(5);
// And whether the step of another run has ended.
constexpr std::chrono::milliseconds k_other_build_interval(250);

constexpr const char* k_page_index_query =
    "select i.relname, t.relname, a.attname, x.indisvalid, m.amname from pg_class i "
    "join pg_namespace n on n.oid = i.relnamespace left join pg_am m on m.oid = i.relam "
    "left join pg_index x on x.indexrelid = i.oid and x.indnatts = 1 and x.indpred is null and "
    "not x.indisunique left join pg_attribute a on a.attrelid = x.indrelid and "
    "a.attnum = x.indkey[0] left join pg_class t on t.oid = a.attrelid "
    "where n.nspname = current_schema and i.relname ~ '^varve_(page|next)_' order by 1";

// The server may still run a step of a feed that was killed. Two of them would deadlock.
constexpr const char* k_running_steps_query =
    "select pid from pg_stat_activity where state = 'active' and datname = current_database() and "
    "query ~ '^(create|drop) index concurrently .varve_(page|next)_'";

}  // namespace

IndexBuilder::IndexBuilder(DatabaseSession& session) : session_(session) {
  // Only the tables of --app have such indexes.
  if (database_.dialect().has_one_writer || layout_.lexicons.empty()) {
    state_ = State::done;
  }
}

Result<std::vector<PageIndex>> IndexBuilder::read_indexes() {
  VARVE_ASSIGN(const auto rows, database_.query(k_page_index_query));
  std::vector<PageIndex> indexes;
  for (const Database::Texts& row : rows) {
    const bool is_kept = std::ranges::count(layout_.tables, row[1], &SqlTable::name) != 0;
    indexes.push_back({row[0], is_kept ? IndexedColumn{row[1], row[2]} : IndexedColumn(),
                       row[3] == "t", row[4] == "hash"});
  }
  return indexes;
}

// From then on, an index that the user drops stays dropped.
Result<void> IndexBuilder::note_built(const std::vector<PageIndex>& indexes) {
  for (const PageIndex& index : indexes) {
    if (index.is_valid && std::erase(session_.missing_indexes, index.target) != 0) {
      const auto table = std::ranges::find(layout_.tables, index.target.table, &SqlTable::name);
      VARVE_TRY(layout_.mark_indexed(database_, *table, index.target.column));
    }
  }
  return {};
}

std::string IndexBuilder::statement_of(const IndexStep& step) const {
  const std::string name = base::in_quotes(step.name);
  switch (step.kind) {
    case IndexStep::Kind::build: {
      const auto table = std::ranges::find(layout_.tables, step.target.table, &SqlTable::name);
      return base::format("create index concurrently {} {}", name,
                          page_index_target(database_.dialect(), *table, step.target.column));
    }
    case IndexStep::Kind::drop:
      return "drop index concurrently " + name;
    case IndexStep::Kind::rename:
      return base::format("alter index {} rename to {}", name, base::in_quotes(step.new_name));
  }
  std::unreachable();
}

void IndexBuilder::say_once(const std::string& text) {
  if (session_.run.counters.said.insert(text).second) {
    session_.run.observer.say(text);
  }
}

void IndexBuilder::give_up(const Error& error) {
  running_.reset();
  state_ = State::failed;
  due_at_ = Clock::now() + k_index_retry_interval;
  const std::string warning = base::format(
      "{} cannot be created: {}; the feed tries again later, and at its next "
      "start, unless you run: {}",
      subject_, error.message, statement_);
  if (session_.run.counters.said.insert(warning).second) {
    session_.run.observer.warn(warning);
  }
}

Result<void> IndexBuilder::start_next_step() {
  VARVE_TRY(database_.begin());
  VARVE_ASSIGN(const std::string others,
               describe_postgres_sessions(database_, k_running_steps_query, {}));
  VARVE_ASSIGN(const auto indexes, read_indexes());
  VARVE_TRY(note_built(indexes));
  VARVE_TRY(database_.run("commit"));
  const std::optional<IndexStep> step = next_index_step(indexes, session_.missing_indexes);
  state_ = step ? State::working : State::done;
  if (!step) {
    return {};
  }
  subject_ = base::format("the index of {}.{}", step->target.table, step->target.column);
  if (!others.empty()) {
    say_once(base::format("{} waits for the earlier build of {}", subject_, others));
    due_at_ = Clock::now() + k_other_build_interval;
    return {};
  }
  if (step->kind == IndexStep::Kind::build) {
    say_once(base::format("building {} in the background", subject_));
  }
  statement_ = statement_of(*step);
  due_at_ = Clock::now() + k_index_watch_interval;
  if (auto launched = database_.launch(statement_)) {
    running_ = *std::move(launched);
  } else {
    give_up(launched.error());
  }
  return {};
}

Result<void> IndexBuilder::watch_step() {
  const Result<bool> has_ended = running_->has_ended();
  if (!has_ended) {
    give_up(has_ended.error());
    return {};
  }
  if (*has_ended) {
    running_.reset();
    return start_next_step();
  }
  if (Clock::now() < due_at_) {
    return {};
  }
  due_at_ = Clock::now() + k_index_watch_interval;
  VARVE_TRY(database_.begin());
  VARVE_ASSIGN(const std::string blockers,
               describe_postgres_sessions(
                   database_,
                   "select unnest(array_remove(pg_blocking_pids(pid), pg_backend_pid())) "
                   "from pg_stat_activity where query = $1",
                   {statement_}));
  VARVE_TRY(database_.run("commit"));
  if (!blockers.empty()) {
    say_once(base::format("{} waits for the transaction of {}", subject_, blockers));
  }
  return {};
}

Result<void> IndexBuilder::advance() {
  if (running_) {
    return watch_step();
  }
  if (state_ == State::done || Clock::now() < due_at_) {
    return {};
  }
  return start_next_step();
}

}  // namespace varve::database
