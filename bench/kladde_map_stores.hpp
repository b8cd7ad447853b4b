// SPDX-License-Identifier: MIT OR Apache-2.0
// Three durable maps behind one interface, with integers, strings or structs. In each, a
// commit survives the death of the process, and sync() makes it survive a power failure. With
// Commits::synced, which is the default of Varve and LMDB, each commit does.
#pragma once

#include <lmdb.h>
#include <sqlite3.h>

#include <optional>

#include "base/checksum.hpp"
#include "bench/harness.hpp"
#include "varve/kladde_document.hpp"

namespace varve::bench {

enum class Commits : std::uint8_t { deferred, synced };

// A value of 48 bytes.
struct Account {
  std::uint64_t balance = 0;
  std::uint64_t credits = 0;
  std::uint64_t debits = 0;
  std::uint64_t owner = 0;
  std::uint64_t opened_us = 0;
  std::uint64_t changed_us = 0;
  VARVE_KLADDE_CHECKED_STRUCT(Account, balance, credits, debits, owner, opened_us, changed_us)
};

template <class Key, class Value>
class KladdeMap {
  using File = kladde::Document<std::unordered_map<Key, Value>>;

 public:
  explicit KladdeMap(const std::string& path, Commits commits = Commits::deferred)
      : file_(File::open_evolving(path, {}, {.defer_sync = commits == Commits::deferred})) {
    must(file_.has_value(), "open");
    map_.emplace(file_->root());
  }
  ~KladdeMap() { must(file_->close().has_value(), "close"); }
  KladdeMap(const KladdeMap&) = delete;
  KladdeMap& operator=(const KladdeMap&) = delete;

  template <class Body>
  void transact(bool keep, Body body) {
    const auto done = file_->transact([&]() -> Result<void> {
      body();
      return keep ? Result<void>() : fail(ErrorCode::invalid_argument, "", "");
    });
    must(done.has_value() == keep, "transact");
  }
  void put(const Key& key, const Value& value) { must(map_->put(key, value).has_value(), "put"); }
  void find(const Key& key) { must(map_->find(key).value_or(std::nullopt).has_value(), "find"); }
  void erase(const Key& key) { must(map_->erase(key).value_or(false), "erase"); }
  void sync() { must(file_->flush().has_value(), "flush"); }

 private:
  Result<File> file_;
  std::optional<kladde::Ref<std::unordered_map<Key, Value>>> map_;
};

// A vector that stands in for a map whose keys ascend and are erased oldest first.
template <class Key, class Value>
class KladdeQueue {
  using File = kladde::Document<std::vector<Value>>;

 public:
  explicit KladdeQueue(const std::string& path, Commits = Commits::deferred)
      : file_(File::open_evolving(path, {}, {.defer_sync = true}).value()), queue_(file_.root()) {}
  template <class Body>
  void transact(bool, Body body) {
    const auto done = file_.transact([&] {
      body();
      return Result<void>();
    });
    must(done.has_value(), "transact");
  }
  void put(const Key&, const Value& value) { must(queue_.push_back(value).has_value(), "push"); }
  void find(const Key&) { must(queue_.at(0).get().has_value(), "front"); }
  void erase(const Key&) { must(queue_.erase(0).has_value(), "erase"); }
  void sync() { must(file_.flush().has_value(), "flush"); }

 private:
  File file_;
  kladde::Ref<std::vector<Value>> queue_;
};

// Not a map, but the least that the format demands for large values. A commit checksums and writes
// its bytes. After 4 MiB, a flush checksums and writes them again, and syncs. A file that has
// content is written over as a ring.
class WrittenTwice {
 public:
  explicit WrittenTwice(const std::string& path, Commits = Commits::deferred)
      : file_(io::posix_file_system()
                  .open_file(path, std::filesystem::exists(path) ? io::OpenMode::read_write
                                                                 : io::OpenMode::create_exclusive)
                  .value()),
        ring_bytes_(std::filesystem::file_size(path)) {}

  template <class Body>
  void transact(bool, Body body) {
    const std::size_t before = journal_.size();
    body();
    write(std::string_view(journal_).substr(before));
    if (journal_.size() >= k_journal_bytes) {
      sync();
    }
  }
  void put(const std::string&, const std::string& value) { journal_ += value; }
  void find(const std::string&) {}
  void sync() {
    write(journal_);
    journal_.clear();
    must(file_->data_sync().has_value(), "sync");
  }

 private:
  static constexpr std::size_t k_journal_bytes = std::size_t{4} << 20;
  void write(std::string_view bytes) {
    offset_ = ring_bytes_ != 0 && offset_ + bytes.size() > ring_bytes_ ? 0 : offset_;
    keep(base::crc32c(base::as_bytes(bytes)));
    must(file_->write_at(base::as_bytes(bytes), offset_).has_value(), "write");
    offset_ += bytes.size();
  }

  std::unique_ptr<io::File> file_;
  std::uint64_t ring_bytes_;
  std::uint64_t offset_ = 0;
  std::string journal_;
};

template <class Key, class Value, unsigned Flags>
class LmdbMap {
 public:
  explicit LmdbMap(const std::string& path, Commits commits = Commits::deferred) {
    const unsigned sync_flag = commits == Commits::deferred ? unsigned{MDB_NOSYNC} : 0U;
    must(mdb_env_create(&environment_) == 0, "mdb_env_create");
    must(mdb_env_set_mapsize(environment_, std::size_t{1} << 30) == 0, "mdb_env_set_mapsize");
    must(mdb_env_open(environment_, path.c_str(), MDB_NOSUBDIR | sync_flag | Flags, 0600) == 0,
         "mdb_env_open");
    transact(true, [&] {
      const unsigned flags = std::is_integral_v<Key> ? unsigned{MDB_INTEGERKEY} : 0U;
      must(mdb_dbi_open(transaction_, nullptr, flags, &table_) == 0, "mdb_dbi_open");
    });
  }
  ~LmdbMap() { mdb_env_close(environment_); }
  LmdbMap(const LmdbMap&) = delete;
  LmdbMap& operator=(const LmdbMap&) = delete;

  template <class Body>
  void transact(bool keep, Body body) {
    must(mdb_txn_begin(environment_, nullptr, 0, &transaction_) == 0, "mdb_txn_begin");
    body();
    if (keep) {
      must(mdb_txn_commit(transaction_) == 0, "mdb_txn_commit");
    } else {
      mdb_txn_abort(transaction_);
    }
  }
  void put(const Key& key, const Value& value) {
    MDB_val name = bytes_of(key);
    MDB_val data = bytes_of(value);
    must(mdb_put(transaction_, table_, &name, &data, 0) == 0, "mdb_put");
  }
  void find(const Key& key) {
    MDB_val name = bytes_of(key);
    MDB_val data{};
    must(mdb_get(transaction_, table_, &name, &data) == 0, "mdb_get");
    keep(*static_cast<const char*>(data.mv_data));
  }
  void erase(const Key& key) {
    MDB_val name = bytes_of(key);
    must(mdb_del(transaction_, table_, &name, nullptr) == 0, "mdb_del");
  }
  void sync() { must(mdb_env_sync(environment_, 1) == 0, "mdb_env_sync"); }

 private:
  template <class T>
  static MDB_val bytes_of(const T& value) {
    if constexpr (std::is_trivially_copyable_v<T>) {
      return {sizeof value, const_cast<T*>(&value)};
    } else {
      return {value.size(), const_cast<char*>(value.data())};
    }
  }

  MDB_env* environment_ = nullptr;
  MDB_txn* transaction_ = nullptr;
  MDB_dbi table_ = 0;
};

template <class Key, class Value>
class SqliteMap {
 public:
  explicit SqliteMap(const std::string& path, Commits commits = Commits::deferred) {
    must(sqlite3_open(path.c_str(), &db_) == SQLITE_OK, "sqlite3_open");
    run("PRAGMA journal_mode=WAL; PRAGMA synchronous=OFF; PRAGMA cache_size=-1048576");
    run(std::is_integral_v<Key> ? "CREATE TABLE IF NOT EXISTS m(k INTEGER PRIMARY KEY, v)"
                                : "CREATE TABLE IF NOT EXISTS m(k PRIMARY KEY, v) WITHOUT ROWID");
    if (commits == Commits::synced) {
      run("PRAGMA synchronous=FULL");
    }
    put_ = prepare("INSERT INTO m VALUES(?,?) ON CONFLICT DO UPDATE SET v=excluded.v");
    find_ = prepare("SELECT v FROM m WHERE k=?");
    erase_ = prepare("DELETE FROM m WHERE k=?");
    begin_ = prepare("BEGIN IMMEDIATE");
    commit_ = prepare("COMMIT");
    roll_back_ = prepare("ROLLBACK");
  }
  ~SqliteMap() {
    for (sqlite3_stmt* statement : {put_, find_, erase_, begin_, commit_, roll_back_}) {
      sqlite3_finalize(statement);
    }
    sqlite3_close(db_);
  }
  SqliteMap(const SqliteMap&) = delete;
  SqliteMap& operator=(const SqliteMap&) = delete;

  template <class Body>
  void transact(bool keep, Body body) {
    step(begin_);
    body();
    step(keep ? commit_ : roll_back_);
  }
  void put(const Key& key, const Value& value) { step(bind(bind(put_, 1, key), 2, value)); }
  void find(const Key& key) { step(bind(find_, 1, key), SQLITE_ROW); }
  void erase(const Key& key) { step(bind(erase_, 1, key)); }
  void sync() { run("PRAGMA synchronous=FULL; PRAGMA wal_checkpoint(FULL)"); }

 private:
  void run(const char* sql) {
    must(sqlite3_exec(db_, sql, nullptr, nullptr, nullptr) == SQLITE_OK, sql);
  }
  sqlite3_stmt* prepare(const char* sql) {
    sqlite3_stmt* out = nullptr;
    must(sqlite3_prepare_v2(db_, sql, -1, &out, nullptr) == SQLITE_OK, sql);
    return out;
  }
  template <class T>
  static sqlite3_stmt* bind(sqlite3_stmt* statement, int position, const T& value) {
    if constexpr (std::is_integral_v<T>) {
      sqlite3_bind_int64(statement, position, static_cast<sqlite3_int64>(value));
    } else if constexpr (std::is_trivially_copyable_v<T>) {
      sqlite3_bind_blob(statement, position, &value, sizeof value, SQLITE_STATIC);
    } else {
      sqlite3_bind_text(statement, position, value.data(), static_cast<int>(value.size()),
                        SQLITE_STATIC);
    }
    return statement;
  }
  static void step(sqlite3_stmt* statement, int expected = SQLITE_DONE) {
    must(sqlite3_step(statement) == expected, "sqlite3_step");
    sqlite3_reset(statement);
  }

  sqlite3* db_ = nullptr;
  sqlite3_stmt* put_ = nullptr;
  sqlite3_stmt* find_ = nullptr;
  sqlite3_stmt* erase_ = nullptr;
  sqlite3_stmt* begin_ = nullptr;
  sqlite3_stmt* commit_ = nullptr;
  sqlite3_stmt* roll_back_ = nullptr;
};

}  // namespace varve::bench
