// SPDX-License-Identifier: MIT OR Apache-2.0
// A log in constant use, compared with LMDB and SQLite: an outbox in which every append and every
// drop is durable, and the calls whose cost must not grow with the log.
#pragma once

#include <lmdb.h>
#include <sqlite3.h>

#include <array>
#include <format>
#include <random>

#include "base/bytes.hpp"
#include "bench/harness.hpp"
#include "varve/arena_reader.hpp"
#include "varve/log.hpp"

namespace varve::bench {

inline constexpr std::size_t k_outbox_record_bytes = 100;
// Between two attempts of a peer that waits for another process; the log's first pause is the same.
inline constexpr std::chrono::microseconds k_outbox_pause{100};

// It does not compress, so all contenders store the same bytes.
inline std::string outbox_record(std::size_t bytes = k_outbox_record_bytes) {
  std::string out(bytes, '\0');
  std::ranges::generate(
      out, [random = std::mt19937(1)]() mutable { return static_cast<char>(random()); });
  return out;
}

// Each of these stores appends, reads and drops the records [first, end).
class VarveOutbox {
 public:
  VarveOutbox(const std::string& path, bool lazy)
      : journal(arena::Journal::open_or_create(
                    io::posix_file_system(), path,
                    {.keep_valid_prefix = true, .lazy_drop = lazy, .without_holes = true})
                    .value()),
        reader(arena::LogReader::open(io::posix_file_system(), path, {"", true}).value()) {}

  void append(std::uint64_t first, std::uint64_t end) const {
    const std::vector<base::ByteSpan> records(end - first, base::as_bytes(record_));
    must(journal->append_numbered(records, arena::Durability::synced) == first, "append");
  }
  void read(std::uint64_t first, std::uint64_t end) const {
    while (first < end) {
      const auto batch = reader->read_batch(first, end - first);
      must(batch && !batch->empty(), "read");
      first += batch->size();
    }
  }
  void drop(std::uint64_t, std::uint64_t end) const {
    must(journal->drop_before_number(end).has_value(), "drop");
  }

  std::unique_ptr<arena::Journal> journal;
  std::unique_ptr<arena::LogReader> reader;

 private:
  std::string record_ = outbox_record();
};

class PlainLogOutbox {
 public:
  explicit PlainLogOutbox(const std::string& path, std::size_t record_bytes = k_outbox_record_bytes)
      : log(Log::open(path).value()), record_(outbox_record(record_bytes)) {}

  void append(std::uint64_t first, std::uint64_t end) {
    const std::vector<std::string_view> records(end - first, record_);
    must(log.append_batch(records, first).has_value(), "append");
  }
  void read(std::uint64_t first, std::uint64_t end) {
    const auto visit = [end](std::uint64_t number, std::string_view) { return number + 1 < end; };
    must(log.for_each(first, visit) == end - first, "read");
  }
  void drop(std::uint64_t, std::uint64_t end) { must(log.drop_before(end).has_value(), "drop"); }
  void truncate(std::uint64_t first, std::uint64_t) {
    must(log.truncate_from(first).has_value(), "truncate");
  }

  Log log;

 private:
  std::string record_;
};

class LmdbOutbox {
 public:
  explicit LmdbOutbox(const std::string& path, std::size_t record_bytes = k_outbox_record_bytes)
      : record_(outbox_record(record_bytes)) {
    must(mdb_env_create(&environment_) == 0 &&
             mdb_env_set_mapsize(environment_, std::size_t{8} << 30) == 0 &&
             mdb_env_open(environment_, path.c_str(), MDB_NOSUBDIR, 0600) == 0,
         "mdb_env_open");
    MDB_txn* const transaction = begin(0);
    must(mdb_dbi_open(transaction, nullptr, MDB_INTEGERKEY, &table_) == 0 &&
             mdb_txn_commit(transaction) == 0,
         "mdb_dbi_open");
  }
  ~LmdbOutbox() { mdb_env_close(environment_); }
  LmdbOutbox(const LmdbOutbox&) = delete;
  LmdbOutbox& operator=(const LmdbOutbox&) = delete;

  void append(std::uint64_t first, std::uint64_t end) {
    each(0, first, end, [this](MDB_txn* transaction, MDB_val* key) {
      MDB_val value{record_.size(), record_.data()};
      return mdb_put(transaction, table_, key, &value, MDB_APPEND);
    });
  }
  void read(std::uint64_t first, std::uint64_t end) {
    each(MDB_RDONLY, first, end, [this](MDB_txn* transaction, MDB_val* key) {
      MDB_val value{};
      const int found = mdb_get(transaction, table_, key, &value);
      return found != 0 ? found : std::memcmp(value.mv_data, record_.data(), record_.size());
    });
  }
  bool read_if_present(std::uint64_t first, std::uint64_t end) {
    MDB_txn* const transaction = begin(MDB_RDONLY);
    MDB_val key{sizeof first, &first};
    MDB_val value{};
    const bool is_present = mdb_get(transaction, table_, &key, &value) == 0;
    mdb_txn_abort(transaction);
    if (is_present) {
      read(first, end);
    }
    return is_present;
  }
  void drop(std::uint64_t first, std::uint64_t end) {
    each(0, first, end, [this](MDB_txn* transaction, MDB_val* key) {
      return mdb_del(transaction, table_, key, nullptr);
    });
  }
  void truncate(std::uint64_t first, std::uint64_t end) { drop(first, end); }

 private:
  MDB_txn* begin(unsigned flags) {
    MDB_txn* out = nullptr;
    must(mdb_txn_begin(environment_, nullptr, flags, &out) == 0, "mdb_txn_begin");
    return out;
  }
  template <class Call>
  void each(unsigned flags, std::uint64_t number, std::uint64_t end, Call call) {
    MDB_txn* const transaction = begin(flags);
    for (; number < end; ++number) {
      MDB_val key{sizeof number, &number};
      must(call(transaction, &key) == 0, "LMDB");
    }
    must(mdb_txn_commit(transaction) == 0, "mdb_txn_commit");
  }

  MDB_env* environment_ = nullptr;
  MDB_dbi table_ = 0;
  std::string record_;
};

class SqliteOutbox {
 public:
  explicit SqliteOutbox(const std::string& path, std::size_t record_bytes = k_outbox_record_bytes)
      : record_(outbox_record(record_bytes)) {
    const auto pause = [](void*, int) {  // SQLite's own handler would sleep for milliseconds
      std::this_thread::sleep_for(k_outbox_pause);
      return 1;
    };
    must(sqlite3_open(path.c_str(), &db_) == SQLITE_OK &&
             sqlite3_busy_handler(db_, pause, nullptr) == SQLITE_OK &&
             sqlite3_exec(db_,
                          "PRAGMA journal_mode=WAL; PRAGMA synchronous=FULL; CREATE TABLE IF NOT "
                          "EXISTS v(id INTEGER PRIMARY KEY, bytes BLOB)",
                          nullptr, nullptr, nullptr) == SQLITE_OK,
         "sqlite3_open");
    constexpr std::array k_texts{"BEGIN IMMEDIATE",
                                 "INSERT INTO v VALUES(?, ?)",
                                 "COMMIT",
                                 "SELECT bytes FROM v WHERE id < ?",
                                 "DELETE FROM v WHERE id < ?",
                                 "SELECT bytes FROM v WHERE id >= ? AND id < ?",
                                 "DELETE FROM v WHERE id >= ?"};
    for (const char* const text : k_texts) {
      must(sqlite3_prepare_v2(db_, text, -1, &statements_.emplace_back(), nullptr) == SQLITE_OK,
           text);
    }
    sqlite3_bind_blob(statements_[k_insert], 2, record_.data(), static_cast<int>(record_.size()),
                      SQLITE_STATIC);
  }
  ~SqliteOutbox() {
    std::ranges::for_each(statements_, sqlite3_finalize);
    sqlite3_close(db_);
  }
  SqliteOutbox(const SqliteOutbox&) = delete;
  SqliteOutbox& operator=(const SqliteOutbox&) = delete;

  void append(std::uint64_t first, std::uint64_t end) {
    run(k_begin);
    for (; first < end; ++first) {
      run(k_insert, first);
    }
    run(k_commit);
  }
  bool read_if_present(std::uint64_t first, std::uint64_t end) {
    return run(k_select, end) == end - first;
  }
  void read(std::uint64_t first, std::uint64_t end) { must(read_if_present(first, end), "read"); }
  void drop(std::uint64_t, std::uint64_t end) { run(k_delete, end); }
  void read_range(std::uint64_t first, std::uint64_t end) {
    sqlite3_bind_int64(statements_[k_select_range], 2, static_cast<sqlite3_int64>(end));
    must(run(k_select_range, first) == end - first, "read");
  }
  void truncate(std::uint64_t first, std::uint64_t) { run(k_truncate, first); }
  std::string path() const { return sqlite3_db_filename(db_, "main"); }

 private:
  enum Statement : std::uint8_t {
    k_begin,
    k_insert,
    k_commit,
    k_select,
    k_delete,
    k_select_range,
    k_truncate
  };

  // Returns the number of rows.
  std::uint64_t run(Statement which, std::optional<std::uint64_t> id = {}) {
    sqlite3_stmt* const statement = statements_[which];
    if (id) {
      sqlite3_bind_int64(statement, 1, static_cast<sqlite3_int64>(*id));
    }
    std::uint64_t rows = 0;
    for (; sqlite3_step(statement) == SQLITE_ROW; ++rows) {
      keep(sqlite3_column_blob(statement, 0));
    }
    must(sqlite3_reset(statement) == SQLITE_OK, "sqlite3_step");
    return rows;
  }

  sqlite3* db_ = nullptr;
  std::vector<sqlite3_stmt*> statements_;
  std::string record_;
};

template <class Store>
void fill_outbox(Store& store, std::uint64_t records) {
  constexpr std::uint64_t k_step = 100'000;
  for (std::uint64_t first = 0; first < records; first += k_step) {
    store.append(first, std::min(first + k_step, records));
  }
}

inline void outbox(Runner& runner, const std::string& directory, std::uint64_t batch,
                   std::uint64_t backlog) {
  // With batches of 100, each run fills and removes a segment, and includes SQLite's checkpoints.
  constexpr std::uint64_t k_rounds = 400;
  const Measurement measurement{std::format("outbox, batches of {}, {} waiting", batch, backlog),
                                "records", k_rounds * batch};
  if (!runner.wants(measurement.name)) {
    return;
  }
  const std::string path = std::format("{}/outbox-{}-{}-", directory, batch, backlog);
  LmdbOutbox lmdb(path + "lmdb");
  SqliteOutbox sqlite(path + "sqlite");
  VarveOutbox lazy(path + "lazy", true);
  PlainLogOutbox plain(path + "plain");
  VarveOutbox eager(path + "eager", false);
  const auto contender = [&](const char* name, Role role, auto& store, std::uint64_t rounds) {
    fill_outbox(store, backlog);
    const auto deliver = [&store, batch, backlog, rounds, first = std::uint64_t{0}]() mutable {
      for (std::uint64_t round = 0; round < rounds; ++round, first += batch) {
        store.append(first + backlog, first + backlog + batch);
        store.read(first, first + batch);
        store.drop(first, first + batch);
      }
    };
    return Contender{name, role, deliver, static_cast<double>(rounds) / k_rounds};
  };
  runner.compare(measurement, {contender("SQLite, WAL", k_limit, sqlite, k_rounds),
                               contender("LMDB", k_peer, lmdb, k_rounds),
                               contender("log, lazy drop", k_ours, lazy, k_rounds),
                               contender("varve::Log", k_ours, plain, k_rounds),
                               contender("log", k_ours, eager, k_rounds / 40)});
}

// What `work` adds to a counter of /proc/self/io.
inline double io_count(std::string_view counter, const std::function<void()>& work) {
  const auto read = [counter] {
    std::ifstream in("/proc/self/io");
    double value = 0;
    for (std::string name; in >> name >> value && name != counter;) {
    }
    return value;
  };
  const double before = read();
  work();
  return read() - before;
}

inline void long_log(Runner& runner, const std::string& directory, const std::string& size,
                     std::uint64_t bytes) {
  const std::string name = "log of " + size + ": ";
  if (!runner.wants(name)) {
    return;
  }
  const std::uint64_t records = bytes / (k_outbox_record_bytes + 16);
  const std::string home = directory + "/long";
  const std::string path = home + "/log";
  std::optional<VarveOutbox> log(std::in_place, path, false);
  const VarveOutbox small(home + "/small", false);
  LmdbOutbox lmdb(home + "/lmdb");
  fill_outbox(*log, records - 1);
  fill_outbox(small, 10);
  fill_outbox(lmdb, records);
  runner.note(name + "read to open and append",
              io_count("rchar:", [&] { log.emplace(path, false).append(records - 1, records); }),
              "bytes");
  runner.note(name + "read by a consumer that resumes",
              io_count("rchar:", [&] { log->read(records - 1, records); }), "bytes");
  runner.note(name + "read by info",
              io_count("rchar:",
                       [&] { must(open_store(path).value()->info()->records == records, "info"); }),
              "bytes");

  const auto poll = [](const VarveOutbox& store, std::uint64_t end) {
    return [&store, end] { must(!store.reader->read_number(end).value(), "poll"); };
  };
  runner.compare(
      {name + "an empty poll", "polls", 1, Timing::cpu},
      {{"in 10 records", k_limit, poll(small, 10)}, {"read_number", k_ours, poll(*log, records)}});

  constexpr std::uint64_t k_reads = 20'000;
  const auto verify_all = [&] {
    FindingList findings;
    VerifyRequest request;
    request.threads = 1;
    must(open_store(path).value()->verify(request, findings)->intact_records == records, "verify");
  };
  const auto singly = [&] {
    for (std::uint64_t number = 0; number < k_reads; ++number) {
      log->read(number, number + 1);
    }
  };
  runner.compare({name + "replay", "records", records, Timing::cpu},
                 {{"verify, 1 thread", k_limit, verify_all},
                  {"read_batch", k_ours, [&] { log->read(0, records); }},
                  {"read_number", k_ours, singly, k_reads / static_cast<double>(records)}});

  std::mt19937_64 random(1);
  const auto at_random = [&](auto& store) {
    return [&random, &store, records] {
      for (std::uint64_t i = 0; i < k_reads; ++i) {
        const std::uint64_t number = random() % records;
        store.read(number, number + 1);
      }
    };
  };
  for (int warming = 0; warming < 10;
       ++warming) {  // maps LMDB's pages, and counts the log's frames
    at_random(lmdb)();
    at_random (*log)();
  }
  runner.compare({name + "a random read by number", "reads", k_reads, Timing::cpu},
                 {{"LMDB", k_limit, at_random(lmdb)}, {"read_number", k_ours, at_random(*log)}});

  const std::uint64_t first = records / 2;  // where the segments have their full size
  runner.note(name + "dropping half", io_count("syscr:", [&] { log->drop(0, first); }), "reads");
  runner.note(name + "dropping 100", io_count("syscr:", [&] { log->drop(0, first + 100); }),
              "reads");
  log.emplace(path, true).drop(0, first + 200);
  runner.note(name + "written by a lazy drop of 100",
              io_count("wchar:", [&] { log->drop(0, first + 300); }), "bytes");
  std::filesystem::remove_all(home);
}

}  // namespace varve::bench
