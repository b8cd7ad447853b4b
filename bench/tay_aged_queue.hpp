// SPDX-License-Identifier: MIT OR Apache-2.0
// For tay_queue.cpp: a served queue that has kept a week of one job per second. Its searches are
// compared with SQLite's scan of the same rows in memory, and a producer is timed meanwhile.
#pragma once

#include <sqlite3.h>

#include <chrono>
#include <thread>

#include "base/format.hpp"
#include "bench/harness.hpp"
#include "tay/payload/job_options.hpp"
#include "tay/queue/server/job_client.hpp"
#include "varve/tay.hpp"

namespace varve::bench {

class AgedQueue {
 public:
  static constexpr std::size_t k_batch_jobs = 1000;
  static constexpr std::size_t k_failed_in_batch = 10;
  static constexpr const char* k_error = "ConnectionError: the mail server refused the connection";

  AgedQueue(const std::string& directory, std::size_t jobs) : path_(directory + "/aged") {
    must(sqlite3_open(":memory:", &database_) == SQLITE_OK, "sqlite3_open");
    query("create table jobs(id integer primary key, queue, worker, args, state, error)");
    tay::JobStoreOptions options;
    options.durability = tay::Durability::write;
    store_ = tay::JobStore::create(io::posix_file_system(), path_, options).value();
    for (std::size_t first = 0; first < jobs; first += k_batch_jobs) {
      add_ended_batch(first);
    }
    must(store_->compact().has_value(), "compact");
    store_.reset();
    store_ = tay::JobStore::open(io::posix_file_system(), path_).value();
    tay::ListenOptions listening;
    listening.socket_path = path_ + ".sock";
    must(store_->listen(listening).has_value(), "listen");
  }
  AgedQueue(const AgedQueue&) = delete;
  AgedQueue& operator=(const AgedQueue&) = delete;
  ~AgedQueue() { sqlite3_close(database_); }

  // On a connection of its own, as `varve job` does.
  base::Bytes ask(const char* type, Json fields) const {
    return tay::ask_owner(io::posix_file_system(), path_, type, std::move(fields),
                          std::chrono::minutes(1))
        .value();
  }
  void find_nothing(const char* member) const {
    const base::Bytes reply =
        ask("jobs", Json::object().set(member, "Timeout").set("newest", true).set("limit", 100));
    tay::MapFields in(reply);
    must(in.list("jobs").empty() && !tay::is_given(in, "next"), "the search");
  }
  void query(const std::string& text) const {
    must(sqlite3_exec(database_, text.c_str(), nullptr, nullptr, nullptr) == SQLITE_OK,
         text.c_str());
  }

  // Each of the enqueues is synced. Another thread repeats `work` meanwhile.
  double slowest_enqueue_ms(int enqueues, const std::function<void()>& work) const {
    const std::jthread other([&work](const std::stop_token& stop) {
      while (work && !stop.stop_requested()) {
        work();
      }
    });
    std::chrono::duration<double, std::milli> slowest(0);
    for (int i = 0; i < enqueues; ++i) {
      const auto began = std::chrono::steady_clock::now();
      ask("enqueue", tay::job_request_json(mail(0), std::nullopt));
      slowest = std::max<decltype(slowest)>(slowest, std::chrono::steady_clock::now() - began);
    }
    return slowest.count();
  }

 private:
  static tay::JobDefinition mail(std::size_t order) {
    tay::JobDefinition out;
    out.worker_key = "mail.send";
    out.args_json = base::format(R"({{"order":{},"to":"ada@example.org"}})", order);
    out.max_attempts = 1;
    return out;
  }
  void add_ended_batch(std::size_t first) {
    std::vector<tay::JobStore::Submission> jobs;
    std::string rows;
    for (std::size_t i = 0; i < k_batch_jobs; ++i) {
      jobs.push_back({store_->new_id(), mail(first + i)});
      rows += base::format("{}(null, 'default', 'mail.send', '{}', {})", i == 0 ? "" : ",",
                           jobs.back().definition.args_json,
                           i < k_failed_in_batch ? base::format("5, '{}'", k_error) : "4, null");
    }
    query("insert into jobs values" + rows);
    must(store_->insert_all(jobs).has_value(), "insert_all");
    const std::string traceback(1000, 'x');
    for (const tay::JobInfo& job : store_->start_many("default", k_failed_in_batch).value()) {
      must(store_->finish_with_error(job.id, *job.execution, k_error, traceback).has_value(),
           "finish_with_error");
    }
    std::vector<tay::JobStore::Completion> ends;
    for (const tay::JobInfo& job : store_->start_many("default", k_batch_jobs).value()) {
      ends.push_back({job.id, *job.execution});
    }
    must(store_->finish_all(ends).has_value(), "finish_all");
  }

  std::string path_;
  sqlite3* database_ = nullptr;
  std::unique_ptr<tay::JobStore> store_;
};

inline void compare_aged_queue(Runner& runner, const std::string& directory) {
  if (!runner.wants("aged queue")) {
    return;
  }
  const std::size_t jobs = runner.quick() ? 20'000 : 600'000;
  const AgedQueue queue(directory, jobs);
  const auto compare = [&](const std::string& work, const std::function<void()>& ours,
                           const std::string& sql) {
    const std::string name = "aged queue, " + work;
    const auto rates = runner.compare(
        {name, "jobs", jobs},
        {{"job server", k_ours, ours}, {"SQLite in memory", k_peer, [&] { queue.query(sql); }}});
    runner.note(name + ", time", 1000 * static_cast<double>(jobs) / rates.at(0), "ms");
    runner.note(name + ", SQLite's time", 1000 * static_cast<double>(jobs) / rates.at(1), "ms");
    runner.note(name + ", time over SQLite's", rates.at(1) / rates.at(0), "times");
  };
  const auto search_errors = [&] { queue.find_nothing("error"); };
  const auto search_arguments = [&] { queue.find_nothing("search"); };
  const auto count = [&] {
    const base::Bytes reply =
        queue.ask("cancel_jobs", Json::object().set("task", "mail.send").set("dry_run", true));
    must(tay::MapFields(reply).integer("cancelled") == jobs, "the count");
  };
  compare("search of errors", search_errors,
          "select * from jobs where error like '%Timeout%' order by id desc limit 100");
  compare("count", count, "select count(*) from jobs where worker = 'mail.send'");
  compare("search of arguments", search_arguments,
          "select * from jobs where error like '%Timeout%' or args like '%Timeout%' "
          "order by id desc limit 100");

  const int enqueues = runner.quick() ? 20 : 1000;
  runner.note("aged queue, slowest enqueue without a search",
              queue.slowest_enqueue_ms(enqueues, {}), "ms");
  runner.note("aged queue, slowest enqueue during searches of errors",
              queue.slowest_enqueue_ms(enqueues, search_errors), "ms");
  runner.note("aged queue, slowest enqueue during searches of arguments",
              queue.slowest_enqueue_ms(enqueues, search_arguments), "ms");
}

}  // namespace varve::bench
