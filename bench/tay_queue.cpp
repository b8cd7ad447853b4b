// SPDX-License-Identifier: MIT OR Apache-2.0
// The job queue on a Store v2, on the file system that holds TMPDIR (or /tmp): eight workers
// and unsynced inserts compared with a queue in SQLite, compaction compared with a copy of the same
// bytes, and the memory of a filled queue compared with the same queue reopened.
// `--only "aged queue"` measures the searches of tay_aged_queue.hpp alone.
#include <fcntl.h>
#include <sqlite3.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#include <mutex>
#include <thread>

#include "bench/harness.hpp"
#include "bench/tay_aged_queue.hpp"
#include "varve/tay.hpp"

namespace {

using namespace varve;
using bench::must;
namespace fs = std::filesystem;

constexpr int k_workers = 8;
constexpr int k_jobs_per_worker = 50;  // in one call of a contender
constexpr std::size_t k_compacted_jobs = 10'000;
constexpr std::size_t k_batch_jobs = 1000;

tay::JobDefinition mail_job() {
  tay::JobDefinition out;
  out.worker_key = "mail.send";
  out.args_json = R"({"text":")" + std::string(60, 'x') + "\"}";
  return out;
}

std::unique_ptr<tay::JobStore> new_queue(const std::string& path) {
  tay::JobStoreOptions options;
  options.format_version = 2;
  options.retention = std::chrono::hours(24);
  auto store = tay::JobStore::create(io::posix_file_system(), path, options);
  must(store.has_value(), "create");
  return *std::move(store);
}

// One table with a partial index, in WAL mode with synchronous=FULL: each statement is a durable
// transaction, as each call of JobStore is.
class SqliteQueue {
 public:
  explicit SqliteQueue(const std::string& path) {
    must(sqlite3_open(path.c_str(), &database_) == SQLITE_OK, "sqlite3_open");
    sqlite3_busy_timeout(database_, 60'000);
    must(sqlite3_exec(database_,
                      "pragma journal_mode=wal; pragma synchronous=full;"
                      "create table if not exists jobs(id integer primary key, queue, worker, args,"
                      " state, attempt);"
                      "create index if not exists ready on jobs(queue, id) where state = 0",
                      nullptr, nullptr, nullptr) == SQLITE_OK,
         "schema");
    insert_ = prepare("insert into jobs values(null, 'default', 'mail.send', ?, 0, 0)");
    start_ = prepare(
        "update jobs set state = 1, attempt = attempt + 1 where id = (select id from jobs where "
        "queue = 'default' and state = 0 order by id limit 1) returning id, args");
    finish_ = prepare("update jobs set state = 2 where id = ?");
  }
  SqliteQueue(const SqliteQueue&) = delete;
  SqliteQueue& operator=(const SqliteQueue&) = delete;
  ~SqliteQueue() {
    for (sqlite3_stmt* statement : {insert_, start_, finish_}) {
      sqlite3_finalize(statement);
    }
    sqlite3_close(database_);
  }

  void execute(const char* text) {
    must(sqlite3_exec(database_, text, nullptr, nullptr, nullptr) == SQLITE_OK, text);
  }
  void insert(const std::string& args) {
    run(insert_, [&] { sqlite3_bind_text(insert_, 1, args.c_str(), -1, nullptr); });
  }
  // Threads that share the connection take turns statement by statement.
  void pass_job(const std::string& args) {
    std::int64_t id = 0;
    insert(args);
    run(start_, [&] {
      must(sqlite3_step(start_) == SQLITE_ROW, "start");
      id = sqlite3_column_int64(start_, 0);
    });
    run(finish_, [&] { sqlite3_bind_int64(finish_, 1, id); });
  }

 private:
  sqlite3_stmt* prepare(const char* text) {
    sqlite3_stmt* statement = nullptr;
    must(sqlite3_prepare_v2(database_, text, -1, &statement, nullptr) == SQLITE_OK, text);
    return statement;
  }
  template <class Begin>
  void run(sqlite3_stmt* statement, Begin begin) {
    const std::scoped_lock lock(mutex_);
    begin();
    must(sqlite3_step(statement) == SQLITE_DONE, sqlite3_sql(statement));
    sqlite3_reset(statement);
  }

  sqlite3* database_ = nullptr;
  sqlite3_stmt* insert_ = nullptr;
  sqlite3_stmt* start_ = nullptr;
  sqlite3_stmt* finish_ = nullptr;
  std::mutex mutex_;
};

template <class PassJob>
void run_workers(PassJob pass_job) {
  std::vector<std::jthread> workers;
  workers.reserve(k_workers);
  for (std::size_t worker = 0; worker < k_workers; ++worker) {
    workers.emplace_back([&pass_job, worker] {
      for (int i = 0; i < k_jobs_per_worker; ++i) {
        pass_job(worker);
      }
    });
  }
}

void compare_queues(bench::Runner& runner, const std::string& directory) {
  const tay::JobDefinition mail = mail_job();
  const auto store = new_queue(directory + "/queue");
  const auto pass_job = [&](std::size_t) {
    must(store->insert(store->new_id(), mail).has_value(), "insert");
    const auto job = store->start_next("default");
    must(job && *job, "start_next");
    must(store->finish((*job)->id, *(*job)->execution, tay::Outcome::success).has_value(),
         "finish");
  };
  SqliteQueue shared(directory + "/shared.db");
  std::vector<std::unique_ptr<SqliteQueue>> own(k_workers);
  for (auto& connection : own) {
    connection = std::make_unique<SqliteQueue>(directory + "/own.db");
  }
  runner.compare(
      {"enqueue, start and complete, 8 workers", "jobs",
       std::uint64_t{k_workers} * k_jobs_per_worker},
      {{"JobStore", bench::k_ours, [&] { run_workers(pass_job); }},
       {"SQLite WAL, one connection", bench::k_peer,
        [&] { run_workers([&](std::size_t) { shared.pass_job(mail.args_json); }); }},
       {"SQLite WAL, a connection per worker", bench::k_peer,
        [&] { run_workers([&](std::size_t worker) { own[worker]->pass_job(mail.args_json); }); }}});
}

// No job expires, so no compaction runs on a thread whose time would not be counted.
std::unique_ptr<tay::JobStore> unsynced_queue(const std::string& path) {
  tay::JobStoreOptions options;
  options.format_version = 2;
  options.durability = tay::Durability::write;
  options.budgets.backlog_bytes = tay::k_no_limit;
  return tay::JobStore::open_or_create(io::posix_file_system(), path, options).value();
}

void insert_jobs(tay::JobStore& store, std::size_t count, std::size_t batch) {
  std::vector<tay::JobStore::Submission> jobs(batch, {tay::JobId(), mail_job()});
  for (std::size_t done = 0; done < count; done += batch) {
    for (auto& job : jobs) {
      job.id = store.new_id();
    }
    must(batch == 1 ? store.insert(jobs[0].id, jobs[0].definition).has_value()
                    : store.insert_all(jobs).value().back().has_value(),
         "insert");
  }
}

// Each run fills a new store, `batch` jobs per commit.
void compare_inserts(bench::Runner& runner, const std::string& directory, const std::string& name,
                     std::size_t count, std::size_t batch) {
  const std::string scratch = directory + "/inserts";
  const std::string args = mail_job().args_json;
  std::unique_ptr<tay::JobStore> store;
  std::optional<SqliteQueue> database;
  const auto renew = [&] {
    store.reset();
    database.reset();
    fs::remove_all(scratch);
    store = unsynced_queue(scratch + "/queue");
    database.emplace(scratch + "/queue.db").execute("pragma synchronous=off");
  };
  const auto insert_rows = [&] {
    for (std::size_t done = 0; done < count; done += batch) {
      if (batch == 1) {
        database->insert(args);
        continue;
      }
      database->execute("begin");
      for (std::size_t i = 0; i < batch; ++i) {
        database->insert(args);
      }
      database->execute("commit");
    }
  };
  const auto rates = runner.compare(
      {name, "jobs", count, bench::Timing::cpu},
      {{"JobStore", bench::k_ours, [&] { insert_jobs(*store, count, batch); }, 1, renew},
       {"SQLite WAL", bench::k_peer, insert_rows, 1, renew}});
  if (!rates.empty()) {
    runner.note(name + ", processor time over SQLite's", rates[1] / rates[0], "times");
  }
}

// The peak resident memory of a child process that does `work`.
template <class Work>
double peak_mebibytes(Work work) {
  const pid_t child = ::fork();
  if (child == 0) {
    work();
    std::_Exit(0);
  }
  int status = 0;
  rusage usage{};
  must(child > 0 && ::wait4(child, &status, 0, &usage) == child && status == 0, "the child");
  return static_cast<double>(usage.ru_maxrss) / 1024;
}

// It runs first, while this process is small and has no threads.
void compare_memory(bench::Runner& runner, const std::string& directory) {
  const std::string name = "memory of a queue filled by insert_all";
  if (!runner.wants(name)) {
    return;
  }
  const std::string path = directory + "/filled";
  const std::size_t count = runner.quick() ? 200'000 : 1'100'000;
  const double filled =
      peak_mebibytes([&] { insert_jobs(*unsynced_queue(path), count, k_batch_jobs); });
  const double reopened = peak_mebibytes([&] { unsynced_queue(path); });
  fs::remove_all(path);
  runner.note(name + ", at its peak", filled, "MiB");
  runner.note(name + ", over the same queue reopened", filled / reopened, "times");
}

// Half of the jobs are completed and half available. None expires.
std::unique_ptr<tay::JobStore> filled_queue(const std::string& path) {
  auto store = new_queue(path);
  std::vector<tay::JobStore::Submission> jobs(k_compacted_jobs / 10, {tay::JobId(), mail_job()});
  for (int batch = 0; batch < 10; ++batch) {
    for (auto& job : jobs) {
      job.id = store->new_id();
    }
    must(store->insert_all(jobs).has_value(), "insert_all");
    const auto started = store->start_many("default", jobs.size() / 2);
    must(started.has_value(), "start_many");
    std::vector<tay::JobStore::Completion> ends;
    for (const tay::JobInfo& job : *started) {
      ends.push_back({job.id, *job.execution, tay::Outcome::success, {}});
    }
    must(store->finish_all(ends).has_value(), "finish_all");
  }
  return store;
}

void sync_path(const fs::path& path) {
  const int file = ::open(path.c_str(), O_RDONLY | O_CLOEXEC);
  must(file >= 0 && ::fsync(file) == 0, "fsync");
  ::close(file);
}

// What `cp -r` and a `sync` of each file and directory do.
void copy_and_sync(const fs::path& from, const fs::path& to) {
  fs::copy(from, to, fs::copy_options::recursive);
  for (const auto& entry : fs::recursive_directory_iterator(to)) {
    sync_path(entry);
  }
  sync_path(to);
  sync_path(to.parent_path());
}

// Each compaction starts from the same uncompacted store, and that store is what is copied.
void compare_compaction(bench::Runner& runner, const std::string& directory) {
  const std::string name = "compact 10,000 jobs";
  if (!runner.wants(name)) {
    return;
  }
  const std::string source = directory + "/source";
  const std::string scratch = directory + "/scratch";
  filled_queue(source);
  std::unique_ptr<tay::JobStore> store;
  const auto clear = [&] {
    store.reset();
    fs::remove_all(scratch);
    sync_path(directory);
  };
  const auto restore = [&] {
    clear();
    copy_and_sync(source, scratch);
  };
  const auto restore_and_open = [&] {
    restore();
    store = tay::JobStore::open(io::posix_file_system(), scratch).value();
  };
  const auto compact_open = [&] { must(store->compact().has_value(), "compact"); };
  const auto compact_closed = [&] {
    WriteRequest request;
    request.threads = 1;
    must(find_format("tay")->compact(io::posix_file_system(), scratch, request).has_value(),
         "varve compact");
  };
  runner.compare(
      {name, "jobs", k_compacted_jobs},
      {{"copy and sync", bench::k_limit, [&] { copy_and_sync(source, scratch); }, 1, clear},
       {"JobStore::compact", bench::k_ours, compact_open, 1, restore_and_open},
       {"varve compact, with recovery", bench::k_ours, compact_closed, 1, restore}});
}

}  // namespace

int main(int argc, char** argv) {
  bench::Runner runner("tay_queue", argc, argv);
  const std::string directory = bench::scratch_directory();
  compare_memory(runner, directory);
  compare_inserts(runner, directory, "insert without a sync, singly", 10'000, 1);
  compare_inserts(runner, directory, "insert without a sync, batched", 50'000, k_batch_jobs);
  compare_queues(runner, directory);
  compare_compaction(runner, directory);
  bench::compare_aged_queue(runner, directory);
  fs::remove_all(directory);
  return runner.finish();
}
