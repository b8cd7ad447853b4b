// SPDX-License-Identifier: MIT OR Apache-2.0
#include <sqlite3.h>

#include <algorithm>
#include <cerrno>
#include <map>
#include <optional>
#include <set>
#include <system_error>
#include <tuple>
#include <type_traits>
#include <utility>

#include "base/allocated.hpp"
#include "base/format.hpp"
#include "base/in_quotes.hpp"
#include "base/interrupt.hpp"
#include "database/drivers/database.hpp"
#include "database/drivers/foreign_keys.hpp"
#include "database/drivers/sqlite_orphans.hpp"
#include "encoders/sqlite/sqlite_file.hpp"
#include "io/join.hpp"
#include "io/take_after.hpp"

namespace varve::database {

namespace {

std::string_view sqlite_type_name(SqlType type) {
  switch (type) {
    case SqlType::key:
    case SqlType::text:
    case SqlType::list:
    case SqlType::json:
      return "TEXT";
    case SqlType::integer:
    case SqlType::boolean:
    case SqlType::time:
      return "INTEGER";
  }
  std::unreachable();
}

constexpr SqlDialect k_sqlite_dialect{
    .type = sqlite_type_name,
    .is_key = "= $1",
    .each_key = "$1",
    .differs = "is not",
    .any_length = "",
    .repeated_texts = "",
    .parameter = "${0}",
    .foreign_keys =
        "select lower(c.name), k.id, lower(p.name), printf('\"%w\"', p.name), k.\"from\", "
        "lower(coalesce(k.\"to\", (select name from pragma_table_info(p.name) "
        "where pk = k.seq + 1))), 1 "
        "from sqlite_schema c, pragma_foreign_key_list(c.name) k, sqlite_schema p where c.type = "
        "'table' and p.type = 'table' and p.name = k.\"table\" collate nocase "
        "order by c.name, k.id, k.seq",
    .add_key = "create unique index {1} on {0} (uri)",
    .columns_of = "select lower(name) from pragma_table_xinfo($1)",
    .indexes_of = "select name from pragma_index_list($1)",
    .indexed_columns =
        "select lower(c.name) from pragma_index_list($1) i, pragma_index_info(i.name) c "
        "where not i.partial and c.seqno = 0",
    .table_of_index =
        "select lower(tbl_name) from sqlite_schema where type = 'index' and name = $1",
    .has_index = "select 1 from pragma_index_info($1)",
    .has_type = "select 1 from pragma_table_xinfo($1) where lower(name) = $2 and upper(type) = $3",
    .time_of = "{0}",
    .micros_of = "{0}",
    .notify = "",
    .schemas_with = "select $1 where 0",
    .lacks_identity = "select $1 where 0",
    .readers_of = "select $1 where 0",
    .row_version = "0",
    .has_one_writer = true,
    .sorts_bytewise = true};

class SqliteDatabase final : public Database {
 public:
  explicit SqliteDatabase(std::string path) : path_(std::move(path)) {}

  Result<void> open(io::FileSystem& files, const std::string& prefix, Access access) {
    sqlite3* opened = nullptr;
    const int creates = access != Access::reader ? SQLITE_OPEN_CREATE : 0;
    // With a directory, the name cannot be a URI or ":memory:".
    const int code =
        sqlite3_open_v2(((path_.starts_with('/') ? "" : "./") + path_).c_str(), &opened,
                        SQLITE_OPEN_READWRITE | creates | SQLITE_OPEN_NOMUTEX, nullptr);
    connection_.reset(opened);
    if (code != SQLITE_OK) {
      return error();
    }
    constexpr int k_busy_ms = 2000;
    constexpr int k_steps_between_polls = 100'000;
    sqlite3_busy_timeout(opened, k_busy_ms);
    sqlite3_progress_handler(opened, k_steps_between_polls, wants_stop, nullptr);
    if (access == Access::reader) {
      return {};
    }
    // A power cut may lose the last transactions, but each takes its cursor with it. A busy feed
    // changes 1,000 pages in each, so that SQLite's default would write all of them twice.
    for (const char* const setting :
         {"journal_mode = wal", "synchronous = normal", "foreign_keys = on", "cache_size = -65536",
          "wal_autocheckpoint = 4000", "journal_size_limit = 67108864"}) {
      VARVE_TRY(run(std::string("pragma ") + setting, {}));
    }
    // Not the database itself: closing any descriptor of it would release SQLite's locks.
    const std::string database = sqlite3_db_filename(opened, "main");
    const std::string lock = base::format("{}-{}varve", database, prefix);
    const io::SplitPath place = io::split_path(database);
    const auto home = files.open_directory(place.parent);
    if (const auto made = files.open_file(lock, io::OpenMode::create_exclusive); made && home) {
      std::ignore = io::take_after(**made, **home, place.name, io::MadeFor::writing);
    }
    VARVE_ASSIGN(lock_, files.open_file(lock, io::OpenMode::create));
    auto locked = lock_->lock(io::LockKind::exclusive);
    if (!locked && locked.error().code == ErrorCode::locked) {
      return fail(ErrorCode::locked, k_second_exporter, k_second_exporter_text, path_);
    }
    return locked;
  }

  const SqlDialect& dialect() const override { return k_sqlite_dialect; }

  Result<void> begin() override {
    int moved = 0;
    sqlite3_file_control(connection_.get(), "main", SQLITE_FCNTL_HAS_MOVED, &moved);
    if (moved != 0) {
      // SQLite leaves a moved database's log behind, and would apply it to the new file.
      const bool has_emptied_log =
          sqlite3_wal_checkpoint_v2(connection_.get(), "main", SQLITE_CHECKPOINT_TRUNCATE, nullptr,
                                    nullptr) == SQLITE_OK;
      return fail(ErrorCode::io, k_database_replaced,
                  std::string("the database was replaced or removed; run the command again") +
                      (has_emptied_log ? ""
                                       : ", but first stop its other users, remove its files -wal "
                                         "and -shm, and put the new database in place once more"),
                  path_);
    }
    // Another client may have broken a trigger, which only a new compilation reports as such.
    compiled_.clear();
    VARVE_TRY(run("begin immediate", {}));
    return {};
  }

  Result<Rows> query(const std::string& text, const Texts& parameters) override {
    return repeat(text, 1, [&](sqlite3_stmt* statement, std::size_t) {
      int failed = 0;
      for (int at = 0; const std::string& value : parameters) {
        failed |= bind_copy(statement, ++at, value);
      }
      return failed;
    });
  }

  Result<Rows> query_keys(const std::string& text, std::span<const std::string> keys) override {
    return repeat(text, keys.size(), [&](sqlite3_stmt* statement, std::size_t i) {
      return bind_copy(statement, 1, keys[i]);
    });
  }

  Result<Texts> for_keys_together(const std::string& text,
                                  std::span<const std::string> keys) override {
    if (keys.size() < 2 || foreign_keys_.empty()) {
      return for_keys(text, keys);
    }
    return with_deferred_keys([&] { return for_keys(text, keys); });
  }

  Result<void> insert(const SqlTable& table, std::span<const SqlRow> rows,
                      const SqlConflict& conflict) override {
    std::string text = base::format("insert into {} as t ({}) values (?",
                                    base::in_quotes(table.name), table.column_list());
    for (std::size_t i = 1; i < table.columns.size(); ++i) {
      text += ", ?";
    }
    VARVE_TRY(repeat(text + ") " + conflict.clause, rows.size(),
                     [&](sqlite3_stmt* statement, std::size_t i) {
                       return bind_row(statement, table, rows[i]);
                     }));
    return {};
  }

  Result<Texts> for_row(const std::string& text, const SqlTable& table,
                        const SqlRow& row) override {
    Result<Rows> written = repeat(text, 1, [&](sqlite3_stmt* statement, std::size_t) {
      return bind_row(statement, table, row);
    });
    const bool lacks_parent = !written && has_broken_key_;
    refused_ = lacks_parent ? std::optional<Refused>({text, &table, row}) : std::nullopt;
    return first_column(std::move(written));
  }

  // SQLite does not say which key has failed. So the statement runs again with deferred keys, and
  // the rows that it and its triggers have written are searched.
  Result<std::optional<MissingParent>> missing_parent() override {
    if (!refused_) {
      return std::nullopt;
    }
    const Refused refused = *refused_;
    VARVE_TRY(run("savepoint varve_search", {}));
    const auto parent = with_deferred_keys([&]() -> Result<std::optional<MissingParent>> {
      WrittenRows written;
      sqlite3_update_hook(connection_.get(), note_written_row, &written);
      const std::unique_ptr<sqlite3, void (*)(sqlite3*)> hook(
          connection_.get(), [](sqlite3* own) { sqlite3_update_hook(own, nullptr, nullptr); });
      const auto again = for_row(refused.statement, *refused.table, refused.row);
      // A trigger that the key had kept from running may end the transaction.
      if (!again && sqlite3_get_autocommit(connection_.get()) != 0) {
        return std::unexpected(again.error());
      }
      return refused_ ? find_sqlite_orphan(*this, foreign_keys_, written) : std::nullopt;
    });
    VARVE_TRY(Result<std::optional<MissingParent>>(parent));
    VARVE_TRY(run("rollback to varve_search", {}));
    VARVE_TRY(run("release varve_search", {}));
    return parent;
  }

  Result<bool> is_observed(std::span<const std::string> tables) override {
    VARVE_TRY(read_schema());
    return std::ranges::any_of(tables, [&](const auto& name) { return observed_.contains(name); });
  }

 private:
  using Statement = std::unique_ptr<sqlite3_stmt, int (*)(sqlite3_stmt*)>;
  struct Refused {
    std::string statement;
    const SqlTable* table = nullptr;
    SqlRow row;
  };
  static constexpr std::size_t k_max_compiled = 128;

  Result<void> read_schema() {
    VARVE_ASSIGN(Texts version, run("select schema_version from pragma_schema_version", {}));
    if (version == schema_version_) {
      return {};
    }
    VARVE_ASSIGN(foreign_keys_, read_foreign_keys(*this));
    VARVE_ASSIGN(const Texts triggered,
                 run("select lower(tbl_name) from sqlite_schema where type = 'trigger'", {}));
    observed_ = {triggered.begin(), triggered.end()};
    for (const ForeignKey& key : foreign_keys_) {
      observed_.insert({key.child, key.parent});
    }
    schema_version_ = std::move(version);
    return {};
  }

  static void note_written_row(void* rows, int action, const char* /*database*/, const char* table,
                               sqlite3_int64 rowid) {
    if (action != SQLITE_DELETE) {
      base::best_effort([&] { (*static_cast<WrittenRows*>(rows))[table].push_back(rowid); });
    }
  }

  template <class Step>
  std::invoke_result_t<Step> with_deferred_keys(const Step& step) {
    VARVE_TRY(run("pragma defer_foreign_keys = on", {}));
    auto done = step();
    VARVE_TRY(run("pragma defer_foreign_keys = off", {}));  // the caller rolls a violation back
    return done;
  }

  // A statement compiles its triggers too, and the error names none of them. They are therefore
  // dropped one by one, on trial, until the error changes. Those on the statement's table come
  // last, since they may only fire the broken one.
  std::unexpected<Error> compile_error(const std::string& text) {
    auto failure = error();
    if (!changes_rows(text) || sqlite3_errcode(connection_.get()) != SQLITE_ERROR ||
        sqlite3_get_autocommit(connection_.get()) != 0) {
      return failure;
    }
    const std::string message = sqlite3_errmsg(connection_.get());
    if (has_key_without_column()) {
      failure.error().message += "; name the key's column, as in `references posts (uri)`";
    }
    const auto names = query(
        "select name, tbl_name from sqlite_schema where type = 'trigger' "
        "order by instr($1, '\"' || lower(tbl_name) || '\"') <> 0",
        {text});
    if (!names || !run("savepoint varve_trial", {})) {
      return failure;
    }
    for (const Texts& trigger : *names) {
      const std::string& name = trigger[0];
      if (!run("drop trigger " + base::in_quotes(name), {})) {
        break;
      }
      if (compile(text) || message != sqlite3_errmsg(connection_.get())) {
        blame_trigger(failure.error(), name + " on " + trigger[1]);
        break;
      }
    }
    if (!run("rollback to varve_trial", {})) {
      std::ignore = run("rollback", {});
    }
    return failure;
  }

  // Such a key means the parent's primary key, and a table of records has only a unique index.
  bool has_key_without_column() {
    const auto keys = read_foreign_keys(*this);
    return keys && std::ranges::any_of(*keys, [](const ForeignKey& key) {
             return std::ranges::count(key.parent_columns, "") != 0;
           });
  }

  // Null after an error.
  Statement compile(const std::string& text) {
    sqlite3_stmt* statement = nullptr;
    sqlite3_prepare_v2(connection_.get(), text.c_str(), -1, &statement, nullptr);
    return {statement, sqlite3_finalize};
  }

  static int bind_row(sqlite3_stmt* statement, const SqlTable& table, const SqlRow& one) {
    const auto& [batch, row] = one;
    std::string scratch;
    int failed = 0;
    for (int at = 0; const SqlColumn& column : table.columns) {
      const Column& values = batch->columns[column.field];
      ++at;
      failed |= column.type == SqlType::key
                    ? bind_copy(statement, at, stored_key(values.bytes(row), scratch))
                    : output::bind_sqlite_value(
                          statement, at, batch->schema->fields[column.field].type, values, row);
    }
    return failed;
  }

  // error() throws the interruption again, outside SQLite.
  static int wants_stop(void*) { return base::is_interrupted() ? 1 : 0; }

  static int bind_copy(sqlite3_stmt* statement, int at, std::string_view text) {
    return sqlite3_bind_text64(statement, at, text.empty() ? "" : text.data(), text.size(),
                               SQLITE_TRANSIENT, SQLITE_UTF8);
  }

  static Texts current_row(sqlite3_stmt* statement) {
    Texts values;
    for (int column = 0; column < sqlite3_column_count(statement); ++column) {
      const bool is_null = sqlite3_column_type(statement, column) == SQLITE_NULL;
      const auto* const value =
          reinterpret_cast<const char*>(sqlite3_column_text(statement, column));
      values.emplace_back(is_null ? "" : base::allocated(value));
    }
    return values;
  }

  // Runs the statement `times` times. `bind` returns 0 if it succeeded.
  template <class Bind>
  Result<Rows> repeat(const std::string& text, std::size_t times, const Bind& bind) {
    if (times == 0) {
      return Rows();
    }
    has_broken_key_ = false;
    auto known = compiled_.extract(text);
    Statement owner = known ? std::move(known.mapped()) : compile(text);
    if (!owner) {
      return compile_error(text);
    }
    sqlite3_stmt* const statement = owner.get();
    Rows found;
    for (std::size_t i = 0; i < times; ++i, sqlite3_reset(statement)) {
      int code = bind(statement, i) == 0 ? sqlite3_step(statement) : SQLITE_TOOBIG;
      for (; code == SQLITE_ROW; code = sqlite3_step(statement)) {
        found.push_back(current_row(statement));
      }
      if (code != SQLITE_DONE) {
        auto failure = error();
        has_broken_key_ =
            sqlite3_extended_errcode(connection_.get()) == SQLITE_CONSTRAINT_FOREIGNKEY;
        // A statement that compiled has a plain error only from an expression, such as json().
        if (code == SQLITE_CONSTRAINT || code == SQLITE_TOOBIG || code == SQLITE_MISMATCH ||
            code == SQLITE_ERROR) {
          failure.error().reason = k_rejected_row;
          failure.error().offset = i;
        }
        return failure;
      }
    }
    // Only statements with parameters come again, and a pragma may act as it is compiled.
    if (sqlite3_bind_parameter_count(statement) != 0 && compiled_.size() < k_max_compiled) {
      sqlite3_clear_bindings(statement);
      compiled_.emplace(text, std::move(owner));
    }
    // A deferred foreign key would otherwise fail the commit, where no row can be blamed.
    int violated = 0;
    int unused = 0;
    sqlite3_db_status(connection_.get(), SQLITE_DBSTATUS_DEFERRED_FKS, &violated, &unused, 0);
    if (violated != 0 && sqlite3_stmt_readonly(statement) == 0) {
      has_broken_key_ = true;
      return fail(ErrorCode::io, k_rejected_row, "FOREIGN KEY constraint failed", path_);
    }
    return found;
  }

  std::unexpected<Error> error() const {
    base::interruption_point();
    const int code = sqlite3_errcode(connection_.get());
    const bool passes = code == SQLITE_BUSY || code == SQLITE_PROTOCOL;
    auto failure = fail(passes ? ErrorCode::locked : ErrorCode::io,
                        code == SQLITE_FULL ? k_database_full : "sqlite",
                        sqlite3_errmsg(connection_.get()), path_);
    failure.error().system_errno = code == SQLITE_READONLY                            ? EACCES
                                   : code == SQLITE_NOTADB || code == SQLITE_CANTOPEN ? EEXIST
                                                                                      : 0;
    if (const int cause = code == SQLITE_IOERR ? sqlite3_system_errno(connection_.get()) : 0) {
      failure.error().message += " (" + std::generic_category().message(cause) + ')';
    }
    if (code == SQLITE_CORRUPT) {
      failure.error().message += "; restore the database from its backup, and it will catch up";
    }
    if (code == SQLITE_NOTADB) {
      failure.error().message +=
          "; if this was Varve's database, restore it from its backup, and it will catch up; "
          "otherwise choose another file with -o";
    }
    return failure;
  }

  std::string path_;
  std::unique_ptr<io::File> lock_;
  std::unique_ptr<sqlite3, int (*)(sqlite3*)> connection_{nullptr, sqlite3_close_v2};
  std::map<std::string, Statement> compiled_;  // in this transaction
  bool has_broken_key_ = false;                // the last statement has failed on a foreign key
  std::optional<Refused> refused_;             // the last for_row(), if a foreign key has failed
  Texts schema_version_;                       // of the next two
  std::vector<ForeignKey> foreign_keys_;
  std::set<std::string> observed_;  // tables
};

}  // namespace

Result<std::unique_ptr<Database>> open_sqlite(io::FileSystem& files, const std::string& path,
                                              const std::string& prefix, Access access) {
  auto database = std::make_unique<SqliteDatabase>(path);
  VARVE_TRY(database->open(files, prefix, access));
  return database;
}

}  // namespace varve::database
