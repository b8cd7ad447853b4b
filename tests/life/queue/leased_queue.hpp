// SPDX-License-Identifier: MIT OR Apache-2.0
// The life of a queue whose workers hold local leases, and so outlast its servers. They act as
// those of varve.tasks do, and may be paused for any time. While the server is away, a stand-in
// stores their jobs and results. Only a worker's death may repeat a
// function or lose a result.
#pragma once

#include <format>

#include "base/text_coding.hpp"
#include "tay/payload/value_json.hpp"
#include "tay/queue/open_engine.hpp"
#include "tests/life/product_life.hpp"
#include "tests/life/queue/server.hpp"

namespace varve::test {

class LeasedQueueLife : public ProductLife {
 public:
  explicit LeasedQueueLife(std::uint64_t seed, std::optional<std::chrono::minutes> retention = {})
      : ProductLife(seed) {
    must(disk.add_directory("/srv"));
    must(disk.add_directory(k_copies));
    tay::JobStoreOptions options;
    options.environment = &environment;
    options.retention = retention;
    must(tay::JobStore::create(disk, k_queue, options));
    for (std::size_t i = 0; i < k_workers; ++i) {
      workers_[++last_lease_];
    }
  }

  std::vector<Step> steps() override {
    const auto served = [this](std::function<void()> step) {
      return [this, step] {
        start_server();
        step();
      };
    };
    return {{"enqueue", 24, served([this] { enqueue(); })},
            {"a function ends", 26, [this] { end_function(); }},
            {"cancel", 3, [this] { cancel(); }},
            {"workers return", 12, served([this] { round(); })},
            {"pause", 6, [this] { pause(one_of(workers_).second); }},
            {"minutes pass", 4, [this] { pass(below(4 * k_minute_ms)), round(); }},
            {"worker dies", 3, [this] { kill_worker(one_of(workers_).first), round(); }},
            {"stop", 6, [this] { stop_server(); }},
            {"the server leaves", 4, [this] { leave_to_stand_in(); }},
            {"the server returns", 6, [this] { end_stand_in(), start_server(), round(); }},
            {"the server is paused", 3, served([this] { pause_server(); })},
            {"everything stops", 2, served([this] { stop_everything(); })},
            {"crash", 8, served([this] { crash_server(); })},
            {"reboot", 1, served([this] { reboot(); })},
            {"compact", 3, [this] { compact(); }},
            {"repair", 3, served([this] { repair(); })}};
  }

  void check() override {
    set_situation("a stand-in", has_stand_in());
    set_situation("a run", std::ranges::any_of(
                               workers_, [](const auto& one) { return !one.second.runs.empty(); }));
    set_situation("a paused run", std::ranges::any_of(workers_, [](const auto& one) {
                    return one.second.is_paused && !one.second.runs.empty();
                  }));
  }

  void finish() override {
    end_stand_in();
    start_server();
    for (auto& [lease, worker] : workers_) {
      worker.is_paused = false;
    }
    for (std::size_t rounds = 3 * jobs_.size() + 3; rounds != 0; --rounds) {
      pass(k_minute_ms);
      end_function();
    }
    for (const auto& [id, job] : jobs_) {
      const tay::Job* const stored = server_->engine.jobs().find(job.id);
      VARVE_RULE(model, stored != nullptr || !job.is_acknowledged, id + " is lost");
      if (stored == nullptr || (job.may_be_cancelled && stored->state == State::cancelled)) {
        continue;
      }
      VARVE_RULE(model, stored->state == State::completed,
                 std::format("{} is {}", id, to_text(stored->state)));
      const auto result = must(server_->engine.result(*server_->engine.jobs().index_of(job.id)));
      VARVE_RULE(one_meaning, tay::value_json(result) == std::to_string(job.executions),
                 id + " lacks the result of its last run");
    }
  }

 protected:
  using State = tay::JobState;
  static constexpr const char* k_queue = "/srv/jobs";
  static constexpr const char* k_copies = "/copies";
  static constexpr std::uint64_t k_minute_ms = 60'000;
  static constexpr std::uint64_t k_day_ms = 86'400'000;
  static constexpr std::size_t k_workers = 2;
  static constexpr std::uint64_t k_worker_slots = 2;

  struct LeasedJob {
    tay::Id id{};
    std::string lock;
    bool is_acknowledged = false;
    bool may_be_cancelled = false;
    std::uint64_t owner = 0;       // the lease to which a server has last addressed it
    bool has_lost_worker = false;  // since its function last began
    std::uint64_t executions = 0;
  };
  struct LeasedRun {
    std::string job;
    Json names;  // for its claim and its reports
    bool has_ended = false;
    bool is_reported = false;  // to the present server
    bool fails = false;
  };
  struct Worker {
    std::vector<LeasedRun> runs;  // until their last reports are answered
    std::uint64_t received = 0;
    bool holds_lease = false;  // from its first connection
    bool is_paused = false;
    std::optional<tay::JobPeer> peer;  // its connection to the present server
  };
  static tay::ListenOptions listen_options(bool is_stand_in) {
    tay::ListenOptions options;
    options.is_stand_in = is_stand_in;
    return options;
  }
  struct Server {
    Server(tay::JobEngine opened, bool stands_in)
        : engine(std::move(opened)), is_stand_in(stands_in) {
      engine.index_by_worker();
      client.greeted = client.is_varve = true;
    }
    tay::JobEngine engine;
    const bool is_stand_in;
    tay::Scheduler scheduler{engine};
    tay::JobProtocol protocol{engine, scheduler, "s", false, listen_options(is_stand_in)};
    tay::JobPeer client;
  };

  void pass(std::uint64_t ms) { environment.advance_ns(static_cast<std::int64_t>(ms) * 1'000'000); }

  void send(tay::JobPeer& peer, std::string_view type, Json fields) {
    std::string request;
    tay::append_frame(request, type, "request", std::move(fields));
    must(server_->protocol.handle(peer, std::string_view(request).substr(sizeof(std::uint32_t))));
  }

  void start_server(bool as_stand_in = false) {
    if (server_) {
      return;
    }
    tay::JobStoreOptions options;
    options.environment = &environment;
    options.salvage_torn_tail = !as_stand_in;
    options.threads = 1;
    const auto is_held = [this](std::uint64_t from, std::uint64_t to) {
      return std::any_of(workers_.lower_bound(from), workers_.lower_bound(to),
                         [](const auto& one) { return one.second.holds_lease; });
    };
    auto opened = tay::open_engine(disk, k_queue, options, is_held);
    if (as_stand_in && !opened && opened.error().code == ErrorCode::torn) {
      return;  // everybody waits for the real server
    }
    tay::JobEngine engine = must(std::move(opened)).engine;
    must(engine.settle(false));
    server_ = std::make_unique<Server>(std::move(engine), as_stand_in);
    note("restart");
    check_that_the_dead_have_no_runs();
  }

  void stop_server() {
    server_.reset();
    for (auto& [lease, worker] : workers_) {
      worker.peer.reset();
    }
  }

  bool has_stand_in() const { return server_ && server_->is_stand_in; }
  void leave_to_stand_in() {
    stop_server();
    start_server(true);
    round();
  }
  // For a server or a command that needs the store.
  void end_stand_in() {
    if (has_stand_in()) {
      stop_server();
    }
  }

  // Functions end meanwhile. The server wakes up before it has read from any worker, and then
  // receives a job again whose producer gave up waiting.
  void pause_server() {
    const Json request = new_job_request();
    send(server_->client, "enqueue", request);
    for (std::uint64_t ends = below(3); ends != 0; --ends) {
      if (LeasedRun* const run = running_function(false)) {
        run->has_ended = true;
      }
    }
    pass(below(10 * k_minute_ms));
    round(true, false);
    send(server_->client, "enqueue", request);
    jobs_.at(text_at(request, "options.id")).is_acknowledged = round();
    note("paused server");
  }

  // Every process gets SIGTERM. The server exits at once. Each worker finishes its functions, which
  // enqueue their next steps, and exits when a stand-in has its results. Then the power goes.
  void stop_everything() {
    leave_to_stand_in();
    std::set<std::string> finished;
    const auto is_busy = [](const auto& one) { return !one.second.runs.empty(); };
    while (std::ranges::any_of(workers_, is_busy)) {
      for (auto& [lease, worker] : workers_) {
        worker.is_paused = false;
        for (LeasedRun& run : worker.runs) {
          run.has_ended = true;
          finished.insert(run.job);
        }
      }
      enqueue();
    }
    reboot();
    start_server();
    for (const std::string& id : finished) {
      VARVE_RULE(model, tay::is_terminal(server_->engine.jobs().find(jobs_.at(id).id)->state),
                 id + " has lost its result in a shutdown");
    }
    note("shutdown");
  }

  void connect(std::uint64_t lease, Worker& worker) {
    tay::JobPeer& peer = worker.peer.emplace();
    send(peer, "hello",
         Json::object()
             .set("mode", "worker")
             .set("runtime_id", "life")
             .set("max_concurrency", k_worker_slots)
             .set("store", "s"));
    worker.holds_lease = true;
    send(peer, "hold_lease", Json::object().set("lease", lease));
    for (LeasedRun& run : worker.runs) {
      send(peer, "claim_run", run.names);
      send(peer, "started", run.names);
      run.is_reported = false;
      note(run.has_ended ? "result for a later server" : "run claimed");
    }
    send(peer, "register_tasks", Json::object().set("tasks", Json::Array{"work"}));
    send(peer, "resume", Json::object().set("received", worker.received));
  }

  void speak(std::uint64_t lease, Worker& worker) {
    if (!worker.peer) {
      connect(lease, worker);
    }
    for (LeasedRun& run : worker.runs) {
      if (run.has_ended && !std::exchange(run.is_reported, true)) {
        send(*worker.peer, run.fails ? "failed" : "succeeded", run.names);
        note(has_stand_in() ? "result for a stand-in" : "result");
      }
    }
  }

  // Returns whether it was committed. With `delivers` false, the server dies before it sends.
  bool round(bool delivers = true, bool reads_workers = true) {
    if (!server_) {
      return false;
    }
    std::vector<tay::JobPeer*> peers;
    for (auto& [lease, worker] : workers_) {
      if (reads_workers && !worker.is_paused && !one_in(4)) {
        speak(lease, worker);
      }
      if (worker.peer) {
        peers.push_back(&*worker.peer);
      }
    }
    const std::uint64_t executing = server_->engine.executing();
    dispatch(peers);
    VARVE_RULE(model, !has_stand_in() || server_->engine.executing() <= executing,
               "a stand-in has started a job");
    server_->protocol.take_notes();
    server_->client.output.clear();
    note_owners();
    const auto committed = server_->engine.writer().commit();
    VARVE_RULE(model, committed || disk.died(), committed.error().text());
    if (!committed || !delivers || disk.died()) {
      stop_server();
      return false;
    }
    check_that_the_dead_have_no_runs();
    for (auto& [lease, worker] : workers_) {
      if (worker.peer && !worker.is_paused) {
        listen(worker);
      }
    }
    return true;
  }

  virtual void dispatch(std::span<tay::JobPeer* const> peers) { server_->protocol.dispatch(peers); }

  void note_owners() {
    for (const auto& [lease, worker] : workers_) {
      for (const auto& message : QueueServer::messages_in(worker.peer ? worker.peer->output : "")) {
        if (message.type == "execute") {
          jobs_.at(std::string(tay::MapFields(message.value).text("job_id"))).owner = lease;
        }
      }
    }
  }

  void check_that_the_dead_have_no_runs() {
    for (const auto& [id, job] : jobs_) {
      const tay::Job* const stored = server_->engine.jobs().find(job.id);
      VARVE_RULE(
          model,
          stored == nullptr || stored->state != State::executing || workers_.contains(job.owner),
          id + " still belongs to a dead worker");
    }
  }

  void listen(Worker& worker) {
    std::erase_if(worker.runs, [](const LeasedRun& run) { return run.is_reported; });
    for (const auto& message : QueueServer::messages_in(std::exchange(worker.peer->output, {}))) {
      VARVE_RULE(model, message.type != "error", tay::value_json(message.value));
      if (message.type == "execute") {
        begin_function(worker, tay::MapFields(message.value));
      }
    }
  }

  // Checks a function that begins, and returns whether it is going to fail.
  virtual bool judge_function(const std::string& id, tay::MapFields& order) {
    const LeasedJob& job = jobs_.at(id);
    // A task with `at_most_once` refuses a run that is marked as interrupted.
    VARVE_RULE(told_beforehand, order.boolean("interrupted") || job.executions == 0,
               id + " runs again, and is not marked");
    VARVE_RULE(model, !order.boolean("interrupted") || job.has_lost_worker,
               id + " is interrupted, although its worker lives");
    return false;
  }

  void begin_function(Worker& worker, tay::MapFields order) {
    const std::string id(order.text("job_id"));
    LeasedJob& job = jobs_.at(id);
    tell(std::format("({} starts)", id.substr(0, 6)));
    const bool fails = judge_function(id, order);
    for (const auto& [lease, other] : workers_) {
      for (const LeasedRun& run : other.runs) {
        const bool shares_lock = !job.lock.empty() && jobs_.at(run.job).lock == job.lock;
        VARVE_RULE(model, run.has_ended || (run.job != id && !shares_lock),
                   id + " starts while " + run.job + " runs");
      }
    }
    note(job.lock.empty() ? "run" : "run with a lock");
    job.has_lost_worker = false;
    worker.received = order.integer("number");
    Json names = Json::object();
    for (const char* const name : {"execution_id", "reservation_id", "job_id"}) {
      names.set(name, order.text(name));
    }
    names.set("attempted_at", order.time("attempted_at"))
        .set("number", worker.received)
        .set("result", ++job.executions);
    send(*worker.peer, "started", names);
    worker.runs.push_back({.job = id, .names = std::move(names), .fails = fails});
  }

  virtual Json new_job_request() {
    LeasedJob job;
    std::ranges::generate(job.id, [this] { return static_cast<std::byte>(random() | 1U); });
    const std::string id = base::to_hex(job.id);
    Json options = Json::object().set("id", id).set("retries", 0).set("timeout_ms", k_day_ms);
    if (!one_in(3)) {
      job.lock = one_in(2) ? "x" : "y";
      options.set("lock", job.lock);
    }
    jobs_[id] = job;
    return Json::object().set("task", "work").set("options", options);
  }

  void enqueue(bool delivers = true) {
    const Json request = new_job_request();
    note(has_stand_in() ? "job for a stand-in" : "job");
    send(server_->client, "enqueue", request);
    jobs_.at(text_at(request, "options.id")).is_acknowledged = round(delivers);
  }

  // Null if no function runs. One in a paused worker cannot end.
  LeasedRun* running_function(bool may_be_paused) {
    std::vector<LeasedRun*> running;
    for (auto& [lease, worker] : workers_) {
      for (LeasedRun& run : worker.runs) {
        if (!run.has_ended && (may_be_paused || !worker.is_paused)) {
          running.push_back(&run);
        }
      }
    }
    return running.empty() ? nullptr : one_of(running);
  }

  void end_function(bool delivers = true) {
    if (LeasedRun* const run = running_function(false)) {
      run->has_ended = true;
    }
    round(delivers);
  }

  // The function continues, and keeps its lock.
  void cancel() {
    const LeasedRun* const run = running_function(true);
    if (run == nullptr || std::exchange(jobs_.at(run->job).may_be_cancelled, true)) {
      return;
    }
    note("cancellation");
    if (server_) {
      send(server_->client, "cancel", Json::object().set("job_id", run->job));
      round();
    } else {
      varve({"job", "cancel", k_queue, run->job});  // which refuses a torn tail
    }
  }

  void pause(Worker& worker) {
    worker.is_paused = !worker.is_paused;
    round();
  }

  void kill_worker(std::uint64_t lease) {
    tell("worker " + std::to_string(lease) + " dies");
    auto dead = workers_.extract(lease);
    for (auto& [id, job] : jobs_) {
      job.has_lost_worker = job.has_lost_worker || job.owner == lease;
    }
    if (dead.mapped().peer) {
      server_->protocol.disconnect(*dead.mapped().peer, true);
    }
    workers_[++last_lease_];
    pass(tay::k_lease_probe_interval_ms);
  }

  void crash_server() {
    constexpr std::uint64_t k_most_calls = 10;
    const auto work = [this] { one_in(2) ? enqueue(false) : end_function(false); };
    crash(false, k_most_calls, work, [this] { stop_server(); });
  }

  void reboot() {
    crash(true, 0, [] {}, [this] { stop_server(); });
    for (std::size_t i = 0; i < k_workers; ++i) {
      kill_worker(workers_.begin()->first);
    }
  }

  void compact() {
    end_stand_in();
    if (server_) {
      must(tay::compact_jobs(server_->engine, {}));
      round();
    } else if (varve({"compact", k_queue}).exit_code == 0) {  // which refuses a torn tail
      note("compaction between servers");
    }
  }

  // Of a record that a backup has, so that nothing is lost.
  void repair() {
    constexpr std::size_t k_several_records_bytes = 2000;
    round();
    stop_server();
    const std::vector<std::string> files = files_below(k_queue);
    const auto segment = std::ranges::find_if(files, [this](const std::string& path) {
      return path.ends_with(".tay") && disk.get(path)->size() > k_several_records_bytes;
    });
    if (segment == files.end()) {
      return;
    }
    pass(k_minute_ms);
    Printed done = varve({"backup", k_queue, "--into", k_copies, "--keep-last", "1"});
    VARVE_RULE(model, done.exit_code == 0, done.text());
    damage(*segment, {DamageKind::flipped_bit}, 2 * tay::k_header_bytes, tay::k_header_bytes);
    done = varve({"repair", k_queue, "--backups", k_copies, "--yes"});
    VARVE_RULE(repair_works, done.exit_code == 0, done.text());
    set_situation("damage", false);
    note("repair between servers");
  }

  std::map<std::string, LeasedJob> jobs_;
  std::map<std::uint64_t, Worker> workers_;  // the live ones, by lease
  std::uint64_t last_lease_ = 0;
  std::unique_ptr<Server> server_;  // null while none runs
};

}  // namespace varve::test
