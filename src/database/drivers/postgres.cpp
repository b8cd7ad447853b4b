// SPDX-License-Identifier: MIT OR Apache-2.0
// Rows travel by binary COPY: a bulk load straight into its table, and an upsert through a
// temporary one.
//
// The lock, the settings and the temporary tables belong to a session, which a pooler in
// transaction mode gives to another client after each commit. Behind a pooler, each transaction
// therefore starts the next one as it ends. The pooler then keeps the session for this client, and
// closes it with it.
//
// But a pooler can pause, and the server publishes the counts that start autovacuum, only outside a
// transaction. So every two seconds the exporter cleans the session, leaves it and takes one again.
// An exporter that gets the lock in that moment finds its owner waiting, and gives way. If both
// ever proceed, SqlDialect::row_version fails the commit of the one that is out of date.
#include <poll.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <chrono>
#include <cstdlib>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <thread>
#include <tuple>
#include <utility>

#include "base/checksum.hpp"
#include "base/format.hpp"
#include "base/in_quotes.hpp"
#include "base/interrupt.hpp"
#include "base/words.hpp"
#include "database/drivers/foreign_keys.hpp"
#include "database/drivers/postgres_catalog.hpp"
#include "database/drivers/postgres_copy.hpp"
#include "database/drivers/postgres_library.hpp"
#include "database/drivers/postgres_locks.hpp"

namespace varve::database {

namespace {

// SQLSTATEs and their classes. The first are about connections, locks and resources, and the second
// about the schema or the server. Any other is blamed on a row, since a trigger can invent its own.
constexpr std::string_view k_passing_states = "08 25 40 53 55P03 57 58";
constexpr std::string_view k_lasting_states = "0A 28 2B 2F005 39P01 3B 3D 3F 42 55 F0 XX";
constexpr std::string_view k_foreign_key_state = "23503";
constexpr std::string_view k_no_privilege_state = "42501";
constexpr std::string_view k_disk_full_state = "53100";
constexpr std::string_view k_setting_exceeded_state = "53400";  // such as temp_file_limit

// A statement that waits for a lock holds up the application's, so it is retried instead. The
// keepalives end the session of an exporter that has vanished, and with it the advisory lock. A
// first load would exceed transaction_timeout, which only PostgreSQL 17 and later have.
constexpr std::string_view k_apply_settings =
    "select set_config(name, value, {}) from (values ('client_min_messages', 'error'), "
    "('lock_timeout', '3s'), ('statement_timeout', '0'), ('transaction_timeout', '0'), "
    "('idle_in_transaction_session_timeout', '0'), ('tcp_keepalives_idle', '30'), "
    "('tcp_keepalives_interval', '10'), ('tcp_keepalives_count', '3')) wanted (name, value) "
    "where current_setting(name, true) is not null";
// For how long the exporter keeps a pooler's session.
constexpr std::chrono::seconds k_session_lease{2};

// A concurrent build waits for other transactions, but holds up none. Without the second setting,
// which PostgreSQL 14 has added, the server finishes a statement whose client has gone.
constexpr std::array<const char*, 2> k_background_settings{
    "set lock_timeout = 0", "set client_connection_check_interval = 1000"};

class PostgresDatabase final : public Database, public BackgroundStatement {
 public:
  explicit PostgresDatabase(const PostgresLibrary& pq) : pq_(pq), connection_(nullptr, pq.finish) {}

  Result<void> open(const std::string& url, const std::string& prefix, Access access) {
    url_ = url;
    prefix_ = prefix;
    VARVE_TRY(connect());
    if (access == Access::reader) {
      return {};
    }
    // A pooler invents the process id that the client sees. Chains need PostgreSQL 12.
    VARVE_ASSIGN(const Texts pid, run("select pg_backend_pid() where "
                                      "current_setting('server_version_num')::int >= 120000",
                                      {}));
    is_pooled_ = !pid.empty() && pid[0] != std::to_string(pq_.backend_pid(connection_.get()));
    VARVE_TRY(take_session());
    VARVE_ASSIGN(const Texts was_free, run(lock_call("pg_try_advisory_lock"), {prefix_}));
    if (was_free == Texts{"t"}) {
      return {};
    }
    VARVE_TRY(await_lock(k_second_exporter));
    return yield_to_owner();
  }

  const SqlDialect& dialect() const override { return postgres_dialect(); }
  std::uint64_t take_replaced() override { return std::exchange(encoder_.replaced, 0); }

  Result<void> begin() override {
    VARVE_TRY(run(is_pooled_ ? "commit" : k_begin, {}));
    foreign_keys_.reset();
    // A deferred constraint would otherwise fail the commit, where no row can be blamed.
    VARVE_TRY(run("set constraints all immediate", {}));
    return {};
  }

  Result<void> share_session() override {
    if (!is_pooled_ || std::chrono::steady_clock::now() - taken_at_ < k_session_lease) {
      return {};
    }
    dead_rows_.clear();
    VARVE_TRY(send("discard temp", {}));
    VARVE_TRY(send(lock_call("pg_advisory_unlock"), {prefix_}));
    VARVE_TRY(send("commit", {}));
    VARVE_TRY(take_session());
    VARVE_TRY(await_lock("lock"));  // the other exporter may yet give way or end
    return release_snapshot();
  }

  Result<Rows> query(const std::string& text, const Texts& parameters) override {
    if (std::exchange(copying_, false)) {
      VARVE_TRY(put(k_copy_end));
      pq_.put_copy_end(connection_.get(), nullptr);
      VARVE_TRY(results());
    }
    if (!is_pooled_ || (text != "commit" && text != "rollback")) {
      return changes_rows(text) ? name_trigger(send(text, parameters)) : send(text, parameters);
    }
    VARVE_TRY(send(text + " and chain", {}));
    VARVE_TRY(apply_settings());
    VARVE_TRY(release_snapshot());
    return Rows();
  }

  Result<Rows> query_keys(const std::string& text, std::span<const std::string> keys) override {
    return keys.empty() ? Rows() : query(text, {std::string(encoder_.array(keys))});
  }

  Result<Texts> for_row(const std::string& text, const SqlTable& table,
                        const SqlRow& row) override {
    violation_.reset();
    return first_column(name_trigger(send_values(text, encoder_.parameters(table, row))));
  }

  Result<std::optional<MissingParent>> missing_parent() override {
    if (!violation_) {
      return std::nullopt;
    }
    if (!foreign_keys_) {
      VARVE_ASSIGN(foreign_keys_, read_foreign_keys(*this));
    }
    return violation_->find_missing_parent(*this, *foreign_keys_);
  }

  Result<bool> is_observed(std::span<const std::string> tables) override {
    VARVE_ASSIGN(const Texts observers, for_keys(std::string(k_postgres_observers), tables));
    return !observers.empty();
  }

  Result<void> lock_for_change(const Texts& views, const Texts& tables) override {
    return lock_postgres_relations(*this, views, tables);
  }

  // Behind a pooler, a setting would reach other clients, and an answer may have to wait until this
  // connection has left its session.
  Result<std::unique_ptr<BackgroundStatement>> launch(const std::string& statement) override {
    auto other = std::make_unique<PostgresDatabase>(pq_);
    VARVE_TRY(other->open(url_, prefix_, Access::reader));
    if (!is_pooled_) {
      VARVE_TRY(other->apply_settings());
      for (const char* const setting : k_background_settings) {
        std::ignore = other->send(setting, {});  // a lost connection also fails the statement
      }
    }
    VARVE_TRY(other->submit(statement, {}));
    return other;
  }

  Result<bool> has_ended() override {
    if (pq_.consume_input(connection_.get()) == 0) {
      return connection_error();
    }
    if (pq_.is_busy(connection_.get()) != 0) {
      return false;
    }
    VARVE_TRY(results());
    return true;
  }

  Result<void> leave_out_unchanged(const SqlTable& table, std::vector<SqlRow>& rows,
                                   const std::string& differs) override {
    VARVE_ASSIGN(const Texts keys,
                 use_staged(table, rows, "select excluded." + table.columns[0].name, differs, ""));
    const std::set<std::string> changed(keys.begin(), keys.end());
    std::erase_if(rows, [&](const SqlRow& one) { return !changed.contains(one.key()); });
    return {};
  }

  Result<void> insert(const SqlTable& table, std::span<const SqlRow> rows,
                      const SqlConflict& conflict) override {
    if (conflict.clause.empty()) {
      return copy(base::in_quotes(table.name), table, rows);
    }
    VARVE_TRY(use_staged(table, rows,
                         base::format("insert into {} as t ({}) select *",
                                      base::in_quotes(table.name), table.column_list()),
                         conflict.differs, conflict.clause));
    return {};
  }

 private:
  // Runs "`start` from ROWS excluded `end`" for those of the rows that are new or differ.
  Result<Texts> use_staged(const SqlTable& table, std::span<const SqlRow> rows,
                           const std::string& start, const std::string& differs,
                           const std::string& end) {
    const std::string staging =
        base::format("pg_temp.varve_{:x}", base::xxh3_64(base::as_bytes(table.name)));
    std::string columns;
    for (const SqlColumn& column : table.columns) {
      columns += base::format("{}{} {}", columns.empty() ? "" : ", ", base::in_quotes(column.name),
                              dialect().type(column.type));
    }
    VARVE_TRY(
        run(base::format("create temporary table if not exists {} ({})", staging, columns), {}));
    VARVE_TRY(copy(staging, table, rows));
    // A scalar subquery always uses the key's index. A join might scan the table for each batch.
    const std::string filter =
        differs.empty()
            ? ""
            : base::format("where (select {0} from {1} t where t.{2} = excluded.{2}) is not false",
                           differs, base::in_quotes(table.name), table.columns[0].name);
    VARVE_ASSIGN(Texts found, run(base::format("with staged as (delete from {} returning *) "
                                               "{} from staged excluded {} {}",
                                               staging, start, filter, end),
                                  {}));
    // Nothing vacuums a temporary table, and truncating it each time would bloat the catalogue.
    constexpr std::size_t k_max_dead_rows = 10'000;
    if (std::size_t& dead = dead_rows_[staging]; (dead += rows.size()) > k_max_dead_rows) {
      dead = 0;
      VARVE_TRY(run("truncate " + staging, {}));
    }
    return found;
  }

  // An error with a context has failed the transaction, which ends here. The catalogue then shows
  // whether that context has a trigger's function.
  Result<Rows> name_trigger(Result<Rows> done) {
    if (done || failure_of(done.error()) != Failure::lasting || context_.empty()) {
      return done;
    }
    const std::string context = context_;
    VARVE_TRY(run("rollback", {}));
    VARVE_ASSIGN(const std::string triggers, find_triggers_in(*this, context));
    if (!triggers.empty()) {
      blame_trigger(done.error(), triggers);
    }
    return done;
  }

  template <class Object>
  using Owned = std::unique_ptr<Object, void (*)(Object*)>;
  static constexpr const char* k_shown_as = "PostgreSQL";
  static constexpr std::chrono::seconds k_ping_interval{30};
  static constexpr const char* k_begin = "begin isolation level read committed";

  Result<Rows> send(const std::string& statement, const Texts& parameters) {
    return send_values(statement, {parameters.begin(), parameters.end()});
  }

  Result<Rows> send_values(const std::string& statement,
                           const std::vector<std::string_view>& parameters) {
    VARVE_TRY(submit(statement, parameters));
    return results();
  }

  // A view without data is null.
  Result<void> submit(const std::string& statement,
                      const std::vector<std::string_view>& parameters) {
    std::vector<const char*> values;
    std::vector<int> lengths;
    for (const std::string_view parameter : parameters) {
      values.push_back(parameter.data());
      lengths.push_back(static_cast<int>(parameter.size()));
    }
    const std::vector<int> binary(values.size(), 1);
    if (pq_.send(connection_.get(), statement.c_str(), static_cast<int>(values.size()), nullptr,
                 values.data(), lengths.data(), binary.data(), 0) == 0) {
      return connection_error();
    }
    return {};
  }

  // Behind a pooler they end with the transaction, so they reach no other client.
  Result<void> apply_settings() {
    VARVE_TRY(send(base::format(k_apply_settings, is_pooled_), {}));
    return {};
  }

  // In an open transaction, the last query keeps its snapshot until the next statement, and so
  // holds back a vacuum. A `set` takes none.
  Result<void> release_snapshot() {
    VARVE_TRY(send("set local client_min_messages = error", {}));
    return {};
  }

  Result<void> take_session() {
    if (is_pooled_) {
      VARVE_TRY(send(k_begin, {}));
    }
    taken_at_ = std::chrono::steady_clock::now();
    return apply_settings();
  }

  static std::string lock_call(std::string_view function) {
    return base::format("select {}(hashtext('varve'), hashtext(current_schema || '.' || $1))",
                        function);
  }

  std::unexpected<Error> other_exporter(const char* reason) const {
    return fail(ErrorCode::locked, reason,
                std::string(k_second_exporter_text) +
                    (is_pooled_ ? ", or the connection pooler has kept the lock of an earlier "
                                  "one; in that case, restart the pooler"
                                : ""),
                k_shown_as);
  }

  // `reason`: that of the error if the lock stays taken.
  Result<void> await_lock(const char* reason) {
    const auto locked = send(lock_call("pg_advisory_lock"), {prefix_});
    if (!locked && locked.error().reason == "55P03") {
      return other_exporter(reason);
    }
    VARVE_TRY(locked);
    return {};
  }

  // After a wait for the lock, whose owner has either ended or is about to ask for it again.
  Result<void> yield_to_owner() {
    const auto deadline = std::chrono::steady_clock::now() + k_session_lease;
    while (std::chrono::steady_clock::now() < deadline) {
      VARVE_ASSIGN(const Rows waiting,
                   send("select 1 from pg_locks own join pg_locks other using (locktype, database, "
                        "classid, objid, objsubid) where locktype = 'advisory' and "
                        "own.pid = pg_backend_pid() and not other.granted",
                        {}));
      if (!waiting.empty()) {
        return other_exporter(k_second_exporter);
      }
      base::interruption_point();
      std::this_thread::sleep_for(base::k_interrupt_interval);
    }
    return {};
  }

  Result<void> connect() {
    // The address overrides the settings before it. An empty value leaves one to libpq.
    const char* const timeout_s = std::getenv("PGCONNECT_TIMEOUT") == nullptr ? "10" : "";
    // A vanished host is noticed after 30 s: by keepalives while waiting for an answer, and while
    // sending by a setting that libpq has had since version 12.
    const char* const unacknowledged_ms = pq_.version() >= 120'000 ? "30000" : "";
    const std::array<const char*, 9> names{"fallback_application_name",
                                           "connect_timeout",
                                           "keepalives_idle",
                                           "keepalives_interval",
                                           "keepalives_count",
                                           "tcp_user_timeout",
                                           "dbname",
                                           "client_encoding",
                                           nullptr};
    const std::array<const char*, 9> values{"varve",           timeout_s,    "15",   "5",    "3",
                                            unacknowledged_ms, url_.c_str(), "UTF8", nullptr};
    ping_ = [this, names, values] { return pq_.ping(names.data(), values.data(), 1); };
    // A server that is up and still refuses has a reason that waiting does not remove. It may have
    // started just after the first attempt.
    for (int attempt = 0; attempt < 2; ++attempt) {
      connection_.reset(pq_.connect(names.data(), values.data(), 1));
      if (pq_.status(connection_.get()) == CONNECTION_OK) {
        return {};
      }
      const PGPing answer = ping_();
      if (answer == PQPING_NO_ATTEMPT) {  // libpq's message would quote it
        return fail(ErrorCode::invalid_argument, "url",
                    "-o: libpq rejects the address or one of its settings; expected "
                    "postgresql://[USER@][HOST][:PORT]/DATABASE[?SETTING=VALUE]");
      }
      if (answer != PQPING_OK) {
        return connection_error();
      }
    }
    auto refusal = connection_error();
    refusal.error().code = ErrorCode::io;
    return refusal;
  }

  // The COPY stays open until the next run(), so that the server works while rows are prepared.
  Result<void> copy(const std::string& target, const SqlTable& table,
                    std::span<const SqlRow> rows) {
    if (!copying_) {
      VARVE_TRY(
          run(base::format("copy {} ({}) from stdin (format binary)", target, table.column_list()),
              {}));
      copying_ = true;
      VARVE_TRY(put(k_copy_start));
    }
    return put(encoder_.rows(table, rows));
  }

  Result<void> put(std::string_view data) {
    constexpr std::size_t k_piece_bytes = 64 << 10;
    for (std::size_t at = 0; at < data.size(); at += k_piece_bytes) {
      const auto size = static_cast<int>(std::min(k_piece_bytes, data.size() - at));
      if (pq_.put_copy_data(connection_.get(), &data[at], size) != 1) {
        return connection_error();
      }
    }
    return {};
  }

  Result<Rows> results() {
    Result<Rows> found;
    auto heard_at = std::chrono::steady_clock::now();
    for (;;) {
      while (pq_.is_busy(connection_.get()) != 0) {
        base::interruption_point();
        // A proxy answers the keepalives for a server that has vanished.
        if (std::chrono::steady_clock::now() - heard_at > k_ping_interval) {
          if (ping_() == PQPING_NO_RESPONSE && ping_() == PQPING_NO_RESPONSE) {
            return fail(ErrorCode::locked, "connection", "the server does not respond", k_shown_as);
          }
          heard_at = std::chrono::steady_clock::now();
        }
        pollfd readable{pq_.socket(connection_.get()), POLLIN, 0};
        ::poll(&readable, 1, static_cast<int>(base::k_interrupt_interval.count()));
        if (pq_.consume_input(connection_.get()) == 0) {
          return connection_error();
        }
      }
      const Owned<PGresult> result(pq_.get_result(connection_.get()), pq_.clear);
      if (!result || pq_.result_status(result.get()) == PGRES_COPY_IN) {
        return found;
      }
      if (pq_.result_status(result.get()) > PGRES_COPY_IN) {  // the higher ones are errors
        found = statement_error(result.get());
      }
      for (int row = 0; found && row < pq_.row_count(result.get()); ++row) {
        Texts& values = found->emplace_back();
        for (int column = 0; column < pq_.column_count(result.get()); ++column) {
          values.emplace_back(pq_.value(result.get(), row, column));
        }
      }
    }
  }

  std::unexpected<Error> connection_error() const {
    const std::string text = pq_.error_message(connection_.get());
    return fail(ErrorCode::locked, "connection", text.substr(0, text.find('\n')), k_shown_as);
  }

  std::unexpected<Error> statement_error(const PGresult* result) {
    const char* const state = pq_.error_field(result, 'C');
    const char* const message = pq_.error_field(result, 'M');
    if (state == nullptr || message == nullptr) {
      return connection_error();
    }
    const auto field = [&](char code) {
      const char* const text = pq_.error_field(result, code);
      return std::string(text != nullptr ? text : "");
    };
    context_ = field('W');
    if (state == k_foreign_key_state) {
      violation_ = {field('t'), field('n'), field('D')};
    }
    const auto is_among = [code = std::string_view(state)](std::string_view states) {
      return base::lists_word(states, code) || base::lists_word(states, code.substr(0, 2));
    };
    if (state == k_disk_full_state) {
      return fail(ErrorCode::io, k_database_full, message, k_shown_as);
    }
    if (state == k_setting_exceeded_state) {
      return fail(ErrorCode::io, state,
                  std::string(message) + "; raise that setting for the feed's role", k_shown_as);
    }
    const bool passes = is_among(k_passing_states);
    auto failure =
        fail(passes ? ErrorCode::locked : ErrorCode::io,
             passes || is_among(k_lasting_states) ? state : k_rejected_row, message, k_shown_as);
    failure.error().system_errno = state == k_no_privilege_state ? EACCES : 0;
    return failure;
  }

  const PostgresLibrary& pq_;
  std::string url_;
  std::string prefix_;
  std::function<PGPing()> ping_;
  Owned<PGconn> connection_;
  PostgresEncoder encoder_;
  bool copying_ = false;
  bool is_pooled_ = false;
  std::chrono::steady_clock::time_point taken_at_;       // the session
  std::map<std::string, std::size_t> dead_rows_;         // by temporary table
  std::string context_;                                  // the calls that led to the last error
  std::optional<PostgresViolation> violation_;           // of the last for_row()
  std::optional<std::vector<ForeignKey>> foreign_keys_;  // as of this transaction
};

}  // namespace

Result<std::unique_ptr<Database>> open_postgres(const std::string& url, const std::string& prefix,
                                                Access access) {
  const PostgresLibrary* const pq = PostgresLibrary::get();
  if (pq == nullptr) {
    return fail(ErrorCode::unsupported, "libpq",
                "PostgreSQL needs libpq.so.5; install it (on Debian and Ubuntu: libpq5)");
  }
  auto database = std::make_unique<PostgresDatabase>(*pq);
  VARVE_TRY(database->open(url, prefix, access));
  return database;
}

}  // namespace varve::database
