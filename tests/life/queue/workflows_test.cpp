// SPDX-License-Identifier: MIT OR Apache-2.0
// The life of leased_queue.hpp with random graphs of jobs and with unique keys. Jobs also fail, are
// retried and expire, and a repair or a restore loses some of their records.
//
// The rules are checked against the states in the job table and the functions that the workers
// have really run, and never against the engine's own counts.
#include <gtest/gtest.h>

#include "tests/life/life_plan.hpp"
#include "tests/life/queue/leased_queue.hpp"

namespace varve::test {
namespace {

class WorkflowLife final : public LeasedQueueLife {
 public:
  explicit WorkflowLife(std::uint64_t seed) : LeasedQueueLife(seed, std::chrono::minutes(15)) {}

  std::vector<Step> steps() override {
    std::vector<Step> out = LeasedQueueLife::steps();
    // These two expect every function to succeed, and every backup to be of one history.
    std::erase_if(out, [](const Step& one) {
      return one.name == "everything stops" || one.name == "repair";
    });
    out.insert(out.end(), {{"cancel any job", 2, [this] { change_job("cancel"); }},
                           {"retry", 10, [this] { change_job("retry"); }},
                           {"backup", 2, [this] { back_up(); }},
                           {"restore", 1, [this] { restore(); }},
                           {"repair", 2, [this] { repair_with_loss(); }},
                           {"review held jobs", 4, [this] { review_held_jobs(); }}});
    return out;
  }

  void check() override {
    LeasedQueueLife::check();
    if (!server_) {
      return;
    }
    std::uint64_t scheduled = 0;
    for (const auto& [id, flow] : flows_) {
      if (!flow.key.empty() && has_state(id, State::cancelled) && cancelled_.insert(id).second) {
        keys_.at(flow.key).is_in_doubt = true;
      }
      if (const tay::Job* const job = stored(id); job != nullptr && tay::may_still_run(*job)) {
        check_job(id, flow, *job);
        scheduled += job->state == State::available && has_unfinished_predecessor(flow) ? 1 : 0;
      }
    }
    VARVE_RULE(
        model,
        server_->engine.shown_states()[static_cast<std::size_t>(State::scheduled)] == scheduled,
        "the count of scheduled jobs is wrong");
  }

  // Once the operator has retried the failed jobs, only a cancellation leaves any work undone.
  void finish() override {
    end_stand_in();
    is_finishing_ = true;
    for (auto& [lease, worker] : workers_) {
      worker.is_paused = false;
    }
    for (std::size_t rounds = 20 * flows_.size() + 20; rounds != 0 && !retry_failed_jobs();
         --rounds) {
      review_held_jobs();
      pass(k_minute_ms);
      end_function();
      check();
    }
    VARVE_RULE(model, retry_failed_jobs(), "a job never ends");
    for (const auto& [key, one] : keys_) {
      VARVE_RULE(model,
                 one.is_in_doubt || !jobs_.at(one.last_call).is_acknowledged || one.is_processed,
                 "the last change of the key " + key + " is lost");
    }
  }

 private:
  struct Flow {
    std::vector<std::string> after;
    bool always = false;
    bool expires = false;
    std::string key;          // empty for none
    bool has_worked = false;  // a function has done the job's work
  };
  struct KeyHistory {
    std::string last_call;  // the id that its job has, unless it has merged
    std::uint64_t value = 0;
    bool is_processed = false;  // the latest successful function began after it, with its value
    bool is_in_doubt = false;   // a cancellation or a loss has followed it
  };

  const tay::Job* stored(const std::string& id) const {
    return server_->engine.jobs().find(jobs_.at(id).id);
  }
  bool has_state(const std::string& id, State state) const {
    return stored(id) != nullptr && stored(id)->state == state;
  }
  bool is_unfinished(const std::string& id) const {
    return stored(id) != nullptr && !tay::is_terminal(stored(id)->state);
  }
  bool is_held(const std::string& id) const {
    return stored(id) != nullptr && is_on_hold(server_->engine.holds(), *stored(id));
  }
  bool has_function(const std::string& id) const {
    return std::ranges::any_of(workers_, [&](const auto& one) {
      return std::ranges::any_of(
          one.second.runs, [&](const LeasedRun& run) { return run.job == id && !run.has_ended; });
    });
  }
  bool has_unfinished_predecessor(const Flow& flow) const {
    return std::ranges::any_of(flow.after, [this](const auto& id) { return is_unfinished(id); });
  }
  bool has_failed_predecessor(const Flow& flow) const {
    return !flow.always && std::ranges::any_of(flow.after, [this](const auto& id) {
      return has_state(id, State::discarded) || has_state(id, State::cancelled);
    });
  }

  tay::WireMessage ask(std::string_view type, Json fields) {
    server_->client.output.clear();
    send(server_->client, type, std::move(fields));
    return QueueServer::messages_in(std::exchange(server_->client.output, {})).at(0);
  }
  tay::WireMessage ask_about(std::string_view type, const std::string& id) {
    return ask(type, Json::object().set("job_id", id).set("full", true));
  }

  Json new_job_request() override {
    LeasedJob job;
    Flow flow;
    std::ranges::generate(job.id, [this] { return static_cast<std::byte>(random() | 1U); });
    const std::uint64_t value = below(2);
    Json request = Json::object().set("task", "work").set("args", Json::object().set("n", value));
    Json options = Json::object().set("timeout_ms", k_day_ms);
    if (one_in(3)) {
      flow.key = one_in(2) ? "a" : "b";
      job.id = tay::keyed_job_id("work", flow.key, job.id);
      request.set("unique", flow.key).set("merges", true);
      keys_[flow.key] = {.last_call = base::to_hex(job.id), .value = value};
    } else {
      choose_predecessors(flow);
      flow.expires = one_in(8);
    }
    options.set("retries", flow.key.empty() ? below(2) : 2);
    if (!flow.after.empty()) {
      options.set("after", Json::Array(flow.after.begin(), flow.after.end()))
          .set("always", flow.always);
    }
    if (flow.expires) {
      options.set("expires_ms", below(3 * k_minute_ms));
    }
    if (one_in(4)) {
      job.lock = "x";
      options.set("lock", job.lock);
    }
    const std::string id = base::to_hex(job.id);
    jobs_[id] = job;
    flows_[id] = flow;
    order_.push_back(id);
    return request.set("options", options.set("id", id));
  }

  // Mostly recent ones, which makes chains.
  void choose_predecessors(Flow& flow) {
    for (std::uint64_t count = below(4); count != 0 && !order_.empty(); --count) {
      const std::size_t reach = one_in(6) ? order_.size() : std::min<std::size_t>(order_.size(), 4);
      if (const std::string& id = order_[order_.size() - 1 - below(reach)]; stored(id) != nullptr) {
        flow.after.push_back(id);
      }
    }
    flow.always = !flow.after.empty() && one_in(4);
  }

  void dispatch(std::span<tay::JobPeer* const> peers) override {
    std::vector<std::string> waiting;
    for (const auto& [id, flow] : flows_) {
      if (is_unfinished(id) && !has_state(id, State::executing)) {
        waiting.push_back(id);
      }
    }
    LeasedQueueLife::dispatch(peers);
    for (const std::string& id : waiting) {
      if (has_state(id, State::executing) && !disk.died()) {
        check_start(id, flows_.at(id));
      } else if (has_state(id, State::discarded)) {
        check_stop(id, flows_.at(id));
      }
    }
  }

  void check_predecessors_have_ended(const std::string& id, const Flow& flow) const {
    for (const std::string& earlier : flow.after) {
      VARVE_RULE(model, !is_unfinished(earlier) && !has_function(earlier),
                 id + " does not wait for " + earlier);
    }
  }

  void check_start(const std::string& id, const Flow& flow) {
    check_predecessors_have_ended(id, flow);
    for (const std::string& earlier : flow.after) {
      VARVE_RULE(model, flow.always || flows_.at(earlier).has_worked,
                 id + " starts without the work of " + earlier);
      note(has_state(earlier, State::completed) ? "dependent starts"
           : flow.always                        ? "start after a failure"
                                                : "start after a waiver");
    }
    for (const auto& [other, its] : flows_) {
      if (!flow.key.empty() && its.key == flow.key && other != id) {
        const bool is_ahead =
            is_unfinished(other) && stored(other)->inserted_at < stored(id)->inserted_at;
        VARVE_RULE(model, !has_function(other) && !is_ahead, id + " overtakes " + other);
      }
    }
  }

  void check_stop(const std::string& id, const Flow& flow) {
    check_predecessors_have_ended(id, flow);
    VARVE_RULE(model, has_failed_predecessor(flow) || flow.expires,
               id + " is discarded without a cause");
    note(has_failed_predecessor(flow) ? "dependent stops" : "expiry");
  }

  bool judge_function(const std::string& id, tay::MapFields& order) override {
    Flow& flow = flows_.at(id);
    tay::MapFields args(order.map("args"));
    VARVE_RULE(one_meaning, order.text("task") == "work" && args.size() == 1,
               "the worker sees how " + id + " is stored");
    const bool is_retry_of_key = !flow.key.empty() && order.integer("attempt") != 1;
    if (!is_finishing_ && !is_retry_of_key && one_in(4)) {
      return true;
    }
    flow.has_worked = true;
    if (!flow.key.empty()) {
      KeyHistory& key = keys_.at(flow.key);
      key.is_processed = args.integer("n") == key.value;
      note("run with a key");
    }
    return false;
  }

  // For a job that may still run.
  void check_job(const std::string& id, const Flow& flow, const tay::Job& job) {
    const std::string shown = tay::value_json(ask_about("status", id).value);
    bool has_lost_predecessor = false;
    for (const std::string& earlier : flow.after) {
      has_lost_predecessor = has_lost_predecessor || stored(earlier) == nullptr;
      VARVE_RULE(loss_is_told, has_state(earlier, State::completed) || shown.contains(earlier),
                 id + " does not name " + earlier + ": " + shown);
    }
    VARVE_RULE(model, !has_lost_predecessor || has_had_loss_, id + " has lost a predecessor");
    if (job.state == State::available && server_->engine.waits_for_jobs(job)) {
      VARVE_RULE(told_beforehand, shown.contains("\"after\":"), id + " waits without a reason");
    }
    const bool is_to_resume = job.state == State::discarded && !flow.always &&
                              has_unfinished_predecessor(flow) && !has_failed_predecessor(flow);
    VARVE_RULE(model, !is_to_resume || server_->engine.idle_ms() == 0U,
               id + " is not retried with its predecessor");
  }

  // The retry of a key's earlier job would rightly process an earlier value again.
  void change_job(const std::string& action) {
    start_server();
    const bool tries_refusal = one_in(5);
    std::vector<std::string> candidates;
    for (const auto& [id, flow] : flows_) {
      const bool has_failed =
          has_state(id, State::discarded) && has_failed_predecessor(flow) == tries_refusal;
      if (flow.key.empty() &&
          (action == "retry" ? has_failed : is_unfinished(id) && !is_held(id))) {
        candidates.push_back(id);
      }
    }
    if (candidates.empty()) {
      return;
    }
    const std::string id = one_of(candidates);
    tell(action + ' ' + id.substr(0, 6));
    if (one_in(3)) {
      stop_server();
      varve({"job", action, k_queue, id});
      note("change between servers");
      return;
    }
    const auto discarded = [this] {
      return server_->engine.jobs().states()[static_cast<std::size_t>(State::discarded)];
    };
    const std::uint64_t before = discarded();
    ask_about(action, id);
    if (discarded() + 1 < before) {
      note("dependent resumes");
    }
    crash_sometimes();
  }

  void crash_sometimes() {
    if (one_in(4)) {
      crash(false, 3, [this] { round(false); }, [this] { stop_server(); });
    } else {
      round();
    }
  }

  // Returns whether no job is left that could run.
  bool retry_failed_jobs() {
    start_server();
    bool is_done = running_function(true) == nullptr;
    for (const auto& [id, flow] : flows_) {
      if (flow.key.empty() && has_state(id, State::discarded) &&
          ask_about("retry", id).type == "error") {
        is_done = is_done && has_failed_predecessor(flow);
      }
      is_done = is_done && !is_unfinished(id);
    }
    return is_done;
  }

  void back_up() {
    start_server();
    round();
    stop_server();
    const std::string copy = std::format("{}/{}", k_copies, ++backups_made_);
    if (varve({"backup", k_queue, "-o", copy}).exit_code == 0) {
      backup_ = copy;
    }
  }

  void stop_all_processes() {
    start_server();  // which removes a torn tail
    reboot();
  }

  void restore() {
    if (!backup_.empty()) {
      stop_all_processes();
      lose_records({"repair", k_queue, "--restore", backup_, "--yes"});
    }
  }

  void repair_with_loss() {
    constexpr std::size_t k_several_records_bytes = 3000;
    stop_all_processes();
    for (const std::string& path : files_below(k_queue)) {
      if (path.ends_with(".tay") && disk.get(path)->size() > k_several_records_bytes) {
        damage(path, {DamageKind::flipped_bit}, 0, tay::k_header_bytes);
        lose_records({"repair", k_queue, "--yes"});
        set_situation("damage", false);
        return;
      }
    }
  }

  void lose_records(const Printed::Command& command) {
    pass(k_minute_ms);  // the original is kept under the time
    const Printed done = varve(command);
    VARVE_RULE(repair_works, done.exit_code <= 1, done.text());
    has_had_loss_ = true;
    for (auto& [key, one] : keys_) {
      one.is_in_doubt = true;
    }
    start_server();
    for (const auto& [id, flow] : flows_) {
      for (const std::string& earlier : flow.after) {
        VARVE_RULE(repair_works,
                   !is_unfinished(id) || !is_held(earlier) || is_held(id) || done.exit_code == 0,
                   id + " is not held with " + earlier);
      }
    }
  }

  // As the guide says: cancel the jobs whose work is done, and release the others.
  void review_held_jobs() {
    start_server();
    const auto has_worked = [this](const std::string& id) { return flows_.at(id).has_worked; };
    for (const auto& [id, flow] : flows_) {
      if (is_held(id) && flow.has_worked && flow.key.empty()) {
        ask_about("cancel", id);
      }
    }
    const tay::WireMessage reply = ask("release_jobs", Json::object());
    tay::MapFields in(reply.value);
    for (const base::ByteSpan skipped : in.list("skipped")) {
      const std::string id(in.text_of(skipped));
      const Flow& flow = flows_.at(id);
      if (flow.always || std::ranges::all_of(flow.after, has_worked)) {
        ask_about("release_jobs", id);
      } else {  // in this order, because a cancellation under a hold says that the work is done
        ask_about("release_jobs", id);
        ask_about("cancel", id);
      }
      note("lost predecessor");
    }
    round();
  }

  std::map<std::string, Flow> flows_;
  std::vector<std::string> order_;  // their ids
  std::map<std::string, KeyHistory> keys_;
  std::set<std::string> cancelled_;  // among the jobs with keys
  std::string backup_;
  unsigned backups_made_ = 0;
  bool has_had_loss_ = false;
  bool is_finishing_ = false;
};

LifePlan workflow_plan() {
  return {.name = "queue with workflows",
          .make = [](std::uint64_t seed) { return std::make_unique<WorkflowLife>(seed); },
          .seeds = 32,
          .steps = 200,
          .situations = {"a run"},
          .events = {"dependent starts", "dependent stops", "dependent resumes", "run with a key",
                     "kill", "compact"},
          .also = {"start after a failure", "start after a waiver", "lost predecessor", "expiry",
                   "change between servers", "dependent stops during a stand-in",
                   "job for a stand-in", "result for a stand-in"}};
}
const LifeRegistration k_workflow_life(workflow_plan());

TEST(QueueLives, KeepTheOrderOfDependentsAndKeys) { run_lives(workflow_plan()); }

}  // namespace
}  // namespace varve::test
