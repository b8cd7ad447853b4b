// SPDX-License-Identifier: MIT OR Apache-2.0
// The requests on many jobs: what they cost, and what happens while their pass is under way.
#include <gtest/gtest.h>

#include <ranges>
#include <set>

#include "tay/payload/job_options.hpp"
#include "tay/queue/files/policy_file.hpp"
#include "tay/queue/open_engine.hpp"
#include "tests/life/queue/server.hpp"
#include "tests/sim/call_count.hpp"
#include "tests/tay/crash_checks.hpp"
#include "tests/tay/queue_fixtures.hpp"

namespace varve::tay::test::queues {
namespace {

using varve::test::CallCount;
using varve::test::QueueServer;

// Each job is a millisecond newer than the one before it, and its argument `n` is its number.
class SearchedQueue {
 public:
  SearchedQueue() {
    JobStoreOptions options = queue_options(environment);
    options.retention = std::chrono::hours(1);
    JobStore::open_or_create(files, k_root, options).value();
    engine.emplace(open_engine(files, k_root, options).value().engine);
    protocol.emplace(*engine, scheduler.emplace(*engine), "s", false, ListenOptions());
    client.greeted = client.is_varve = true;
  }

  // Unless `error` is empty, they fail with it, and are discarded.
  void add(int count, const std::string& error = "Timeout") {
    for (int i = 0; i < count; ++i) {
      environment.advance_ns(1'000'000);
      const Bytes definition = encode_job_definition(work(added_++, 1)).value();
      const auto index = engine->insert(engine->prepare(engine->new_id(), definition)).value().job;
      if (!error.empty()) {
        fail_run(index, error);
      }
    }
    engine->writer().commit().value();
  }
  void fail_run(JobEngine::Index index, const std::string& error) {
    engine->start(index).value();
    engine
        ->finish(index, engine->shown(index).execution, Outcome::worker_failure,
                 Failure::returned_error)
        .value();
    engine->errors().put(engine->job(index), {error, "", 1, engine->now_ms()}).value();
  }
  void send(JobPeer& peer, std::string_view type, Json fields) {
    std::string request;
    append_frame(request, type, "request", std::move(fields));
    protocol->handle(peer, std::string_view(request).substr(4)).value();
  }
  void round() {
    protocol->dispatch(std::array{&client, &worker});
    engine->writer().commit().value();
  }
  Bytes reply() {
    while (client.awaits_reply()) {
      round();
    }
    const auto replies = QueueServer::messages_in(std::exchange(client.output, {}));
    EXPECT_EQ(replies.size(), 1U);
    EXPECT_NE(replies.at(0).type, "error");
    return replies.at(0).value;
  }
  Bytes ask(std::string_view type, Json fields) {
    send(client, type, std::move(fields));
    return reply();
  }
  Bytes page_after(const Bytes& previous, std::string_view type, Json fields) {
    return ask(type, std::move(fields.set("after", MapFields(previous).text("next"))));
  }
  // Follows `next` to the end.
  std::vector<Bytes> pages(std::string_view type, const Json& fields) {
    std::vector<Bytes> out = {ask(type, fields)};
    while (!MapFields(out.back()).is_nil("next")) {
      out.push_back(page_after(out.back(), type, fields));
    }
    return out;
  }
  std::size_t reads_of(const std::function<void()>& work) {
    files.set_trace(true);
    work();
    const auto reads = std::ranges::count(files.trace(), io::CallKind::read, &io::Call::kind);
    files.set_trace(false);
    return static_cast<std::size_t>(reads);
  }

  io::SimulatedFileSystem files;
  io::FixedEnvironment environment;
  std::optional<JobEngine> engine;
  std::optional<Scheduler> scheduler;
  std::optional<JobProtocol> protocol;
  JobPeer client;
  JobPeer worker;

 private:
  int added_ = 0;
};

Json newest_with(const char* member, const char* text) {
  return Json::object().set("newest", true).set(member, text);
}

std::vector<int> listed_numbers(const std::vector<Bytes>& pages) {
  std::vector<int> out;
  for (const Bytes& page : pages) {
    for (const ByteSpan job : MapFields(page).list("jobs")) {
      out.push_back(static_cast<int>(MapFields(MapFields(job).map("args")).integer("n")));
    }
  }
  return out;
}

std::vector<int> descending(int first, int last) {
  return std::views::iota(last, first + 1) | std::views::reverse | std::ranges::to<std::vector>();
}

std::uint64_t total_of(const char* member, const std::vector<Bytes>& pages) {
  std::uint64_t out = 0;
  for (const Bytes& page : pages) {
    out += MapFields(page).integer(member);
  }
  return out;
}

TEST(JobSearchTest, ASearchThatFindsNothingReadsEachErrorOnceAndHasOnePage) {
  for (const int failed : {300, 1200}) {
    SearchedQueue queue;
    queue.add(failed);
    queue.add(failed, "");
    std::vector<Bytes> pages;
    EXPECT_EQ(queue.reads_of([&] { pages = queue.pages("jobs", newest_with("error", "Key")); }),
              static_cast<std::size_t>(failed));
    EXPECT_EQ(pages.size(), 1U);
    EXPECT_TRUE(listed_numbers(pages).empty());
  }
}

TEST(JobSearchTest, AFirstPageReadsTheSameAmongMoreMatches) {
  const auto reads_among = [](int jobs) {
    SearchedQueue queue;
    queue.add(jobs);
    return queue.reads_of([&] {
      EXPECT_EQ(listed_numbers({queue.ask("jobs", newest_with("error", "TIME").set("limit", 10))}),
                descending(jobs - 1, jobs - 10));
    });
  };
  EXPECT_EQ(reads_among(100), reads_among(1000));
}

TEST(JobSearchTest, LaterPagesMakeNoFurtherPass) {
  for (const int jobs : {2100, 6100}) {
    SearchedQueue queue;
    queue.add(jobs);
    const auto count = static_cast<std::size_t>(jobs);
    // Of each job, a listing reads the error in the pass, and again when it is taken. Then it reads
    // the error and the definition for the reply. The first page has a short pass of its own.
    EXPECT_LE(queue.reads_of([&] {
      EXPECT_EQ(listed_numbers(queue.pages("jobs", newest_with("error", "Timeout"))),
                descending(jobs - 1, 0));
    }),
              5 * count + 1000);
    const Json filter = Json::object().set("error", "Timeout");
    EXPECT_EQ(queue.reads_of([&] {
      const auto pages = queue.pages("retry_jobs", Json(filter).set("dry_run", true));
      EXPECT_EQ(pages.size(), 1U);
      EXPECT_EQ(total_of("retried", pages), count);
    }),
              count);
    EXPECT_LE(queue.reads_of([&] {
      EXPECT_EQ(total_of("retried", queue.pages("retry_jobs", filter)), count);
    }),
              2 * count + 100);
    EXPECT_EQ(queue.engine->shown_states()[std::to_underlying(JobState::available)], count);
  }
}

TEST(JobSearchTest, JobsAreAddedAndStartedDuringAPass) {
  SearchedQueue queue;
  queue.add(2000);
  queue.send(queue.client, "jobs", newest_with("search", "\"n\": 0}"));
  queue.send(queue.worker, "hello",
             Json::object().set("mode", "worker").set("runtime_id", "w").set("max_concurrency", 1));
  queue.send(queue.worker, "register_tasks", Json::object().set("tasks", Json::Array{"mail"}));
  queue.send(queue.worker, "enqueue", job_request_json(work(0), numbered(1)));
  EXPECT_LT(queue.reads_of([&] { queue.round(); }), 500U);
  EXPECT_EQ(QueueServer::messages_in(queue.worker.output).back().type, "execute");
  EXPECT_TRUE(queue.client.awaits_reply());
  EXPECT_EQ(listed_numbers({queue.reply()}), std::vector{0});
}

TEST(JobSearchTest, ACompactionDuringAPassNeitherRepeatsNorHidesAJob) {
  for (const bool counts : {false, true}) {
    SearchedQueue queue;
    queue.add(1000);
    queue.environment.advance_ns(120 * k_minute_ns);
    queue.add(450);
    queue.send(queue.client, counts ? "retry_jobs" : "jobs",
               newest_with("error", "Timeout").set("dry_run", counts));
    ASSERT_TRUE(queue.client.awaits_reply());
    ASSERT_EQ(compact_jobs(*queue.engine, {}).value().totals.expired_jobs, 1000U);
    if (counts) {
      EXPECT_EQ(total_of("retried", {queue.reply()}), 450U);
    } else {
      EXPECT_EQ(listed_numbers({queue.reply()}), descending(1449, 1000));
    }
  }
}

TEST(JobSearchTest, ALaterPageSparesAJobThatHasCeasedToMatch) {
  SearchedQueue queue;
  queue.add(2002);
  const Json filter = newest_with("error", "Timeout").set("states", Json::Array{"discarded"});
  const Bytes first = queue.ask("retry_jobs", filter);
  EXPECT_EQ(total_of("retried", {first}), 2000U);
  ASSERT_TRUE(queue.engine->retry(0));
  queue.fail_run(0, "KeyError");
  EXPECT_EQ(total_of("retried", {queue.page_after(first, "retry_jobs", filter)}), 1U);
  EXPECT_EQ(queue.engine->job(0).state, JobState::discarded);
}

TEST(JobSearchTest, AListingContinuesAfterItsSearchWasDropped) {
  SearchedQueue queue;
  queue.add(700, "");
  const Json filter = newest_with("task", "mail");
  const Bytes first = queue.ask("jobs", filter);
  EXPECT_EQ(total_of("matches", {first}), 700U);
  queue.environment.advance_ns(k_minute_ns);
  queue.round();
  EXPECT_EQ(listed_numbers({queue.page_after(first, "jobs", filter)}), descending(199, 0));
}

TEST(JobSearchTest, PagesOfEverySizeListEachJobOnceInTheOrderOfIds) {
  SearchedQueue queue;
  queue.add(20);
  queue.add(20, "KeyError");
  for (int limit = 1; limit <= 21; ++limit) {
    std::vector<std::string> ids;
    for (const Bytes& page :
         queue.pages("jobs", Json::object().set("search", "key").set("limit", limit))) {
      EXPECT_FALSE(MapFields(page).list("jobs").empty());
      for (const ByteSpan job : MapFields(page).list("jobs")) {
        ids.emplace_back(MapFields(job).text("id"));
      }
    }
    EXPECT_TRUE(std::ranges::is_sorted(ids));
    EXPECT_EQ(std::set(ids.begin(), ids.end()).size(), 20U);
    EXPECT_EQ(ids.size(), 20U);
  }
}

Json concurrencies(int queues) {
  Json all = Json::array();
  for (int i = 0; i < queues; ++i) {
    all.push(Json::object()
                 .set("queue", std::to_string(i))
                 .set("policy", Json::object().set("concurrency", 2)));
  }
  return all;
}

TEST(ManyPoliciesTest, AreStoredWithTheCallsOfOneAndKeepAPause) {
  const auto calls_for = [](int queues) {
    SearchedQueue queue;
    QueuePolicy paused;
    paused.paused = true;
    queue.engine->set_policies({{"0", paused}}).value();
    queue.files.set_trace(true);
    queue.ask("set_policies", Json::object().set("policies", concurrencies(queues)));
    const CallCount calls = CallCount::of(queue.files);
    const QueuePolicies stored = read_policies(queue.engine->writer().owner().root()).value();
    EXPECT_EQ(stored.size(), static_cast<std::size_t>(queues));
    EXPECT_TRUE(stored.at("0").paused && stored.at("0").concurrency == 2);
    return calls;
  };
  EXPECT_EQ(calls_for(1), calls_for(100));
}

}  // namespace
}  // namespace varve::tay::test::queues
