// SPDX-License-Identifier: MIT OR Apache-2.0
// A queue at work, and the model of its jobs. The worker acts as one of varve.tasks does: the task
// "once" has `at_most_once`, and "plain" has three attempts. faults.hpp adds the faults.
//
// With *terms*, jobs also have locks and expiries, and some cancellations are stops.
//
// The model follows from the acknowledged requests alone. It takes a job's state from the store
// only after a request without a reply, or where a repair has announced a change. Even then, the
// work of a job of "once" needs a permit, which only a request or an announcement gives.
#pragma once

#include <format>

#include "base/text_coding.hpp"
#include "tay/payload/value_json.hpp"
#include "tests/life/product_life.hpp"
#include "tests/life/queue/server.hpp"

namespace varve::test {

class WorkingQueue : public ProductLife {
 protected:
  using State = tay::JobState;
  static constexpr const char* k_store = "/srv/jobs";
  static constexpr std::uint64_t k_minute_ms = 60'000;
  static constexpr std::uint64_t k_retention_ms = 10 * k_minute_ms;
  static constexpr std::uint64_t k_timeout_ms = 720 * k_minute_ms;

  struct ModelJob {
    tay::Id id{};
    bool is_once = false;
    std::string queue;
    State state = State::available;  // which also stands for scheduled and retryable
    std::uint32_t attempt = 1;       // the current or the next one
    std::uint64_t not_before_ms = 0;
    std::uint64_t ended_at_ms = 0;
    std::uint64_t attempted_at = tay::k_nil;  // as the store last showed it
    std::string result;
    bool may_work = true;
    bool is_gone = false;
    bool is_held = false;
    bool is_unsure = false;   // a request about it got no reply, or is not stored yet
    bool is_touched = false;  // by damage to one of its records
    bool is_cut = false;      // it had a record in the lost end of the last segment
    std::uint64_t executions = 0;
    std::string lock;                          // empty for none
    std::uint64_t expires_at_ms = tay::k_nil;  // until it starts, or begins a new cycle

    std::uint32_t max_attempts() const { return is_once ? 1 : 3; }
    bool is_live() const { return !is_gone && !tay::is_terminal(state); }
  };
  struct Run {
    std::string job;
    Json names;  // of the run, for its reports
    bool is_refused = false;
    bool is_overdue = false;
    bool is_told_to_stop = false;
  };

  WorkingQueue(std::uint64_t seed, bool has_terms, bool notes_end)
      : ProductLife(seed),
        has_terms_(has_terms),
        notes_end_(notes_end),
        is_v2_(has_terms || !one_in(4)) {
    must(disk.add_directory("/srv"));
    tay::JobStoreOptions options;
    options.environment = &environment;
    options.format_version = is_v2_ ? 2 : 1;
    if (is_v2_) {
      options.retention = std::chrono::minutes(k_retention_ms / k_minute_ms);
    }
    must(tay::JobStore::create(disk, k_store, options));
    server_ = must(QueueServer::start(disk, k_store, environment, notes_end_));
    tell(is_v2_ ? "Store v2" : "Store v1");
  }

  std::uint64_t now_ms() { return static_cast<std::uint64_t>(environment.now_us()) / 1000; }
  void pass(std::uint64_t ms) { environment.advance_ns(static_cast<std::int64_t>(ms) * 1'000'000); }
  bool may_fail() const { return during("damage") || during("full disk") || disk.died(); }

  void end(ModelJob& job, State state) {
    job.state = state;
    job.ended_at_ms = round_began_ms_;
  }
  void use_attempt(ModelJob& job, bool is_last) {
    job.state = State::available;
    if (is_last || job.attempt++ == job.max_attempts()) {
      end(job, State::discarded);
    }
  }

  // The worker ends with its server, and their runs are interrupted.
  void drop_runs() {
    for (const Run& run : std::exchange(runs_, {})) {
      if (ModelJob& job = jobs_.at(run.job); job.state == State::executing) {
        job.state = State::available;
      }
    }
  }
  void stop_server() {
    server_.reset();
    drop_runs();
    starts_.clear();
    has_unsure_policies_ = has_unsure_policies_ || disk.died();
  }

  // Ends a round. `job`, if any, is the one whose change the model has made in advance. Returns
  // false if the server has failed.
  bool commit(ModelJob* job = nullptr) {
    const auto sent = server_->round();
    if (job != nullptr && (!sent || server_->is_stalled())) {
      job->is_unsure = true;
    }
    VARVE_RULE(model, may_fail() || (sent && !server_->is_stalled()),
               "the server failed: " + (sent ? "it is stalled" : sent.error().text()));
    if (!sent) {
      has_unseen_starts_ = true;
      for (auto& [id, other] : jobs_) {
        other.is_unsure = other.is_unsure || (other.is_live() && other.expires_at_ms != tay::k_nil);
      }
      stop_server();
      return false;
    }
    for (const tay::WireMessage& message : *sent) {
      if (message.type == "execute") {
        execute(tay::MapFields(message.value));
      } else if (tay::MapFields in(message.value); in.has("stop")) {
        for (Run& run : runs_) {
          run.is_told_to_stop = run.is_told_to_stop || run.job == in.text("job_id");
        }
      }
    }
    expire_jobs();
    return true;
  }

  // The server may take a moment to discard a job, but must never start it; see execute().
  void expire_jobs() {
    for (auto& [id, job] : jobs_) {
      const tay::Job* const stored = server_->engine.jobs().find(job.id);
      if (now_ms() < job.expires_at_ms || !job.is_live() || stored == nullptr) {
        continue;
      }
      if (stored->state == State::discarded && !job.is_unsure) {
        job.state = State::discarded;
        job.ended_at_ms = stored->terminal_at;
        note("expiry");
      } else if (may_fail() && stored->attempted_at != tay::k_nil) {
        job.is_unsure = true;  // a full disk has refused a part of its records
      }
    }
  }

  // Returns whether the server accepted it. Only a fault, or `is_allowed`, excuses a refusal.
  bool request(std::string_view type, Json fields, bool is_allowed = true,
               tay::WireMessage* reply = nullptr) {
    round_began_ms_ = now_ms();
    tell(std::string(type) + ' ' + fields.text());
    tay::WireMessage got = server_->ask(false, type, std::move(fields));
    const bool accepted = got.type != "error";
    VARVE_RULE(model, accepted == is_allowed || (!accepted && may_fail()),
               "the reply is " + tay::value_json(got.value));
    if (reply != nullptr) {
      *reply = std::move(got);
    }
    return accepted;
  }

  void enqueue() {
    ModelJob job;
    std::ranges::generate(job.id, [this] { return static_cast<std::byte>(random() | 1U); });
    job.is_once = one_in(2);
    job.queue = one_in(3) ? "b" : "a";
    const std::string id = base::to_hex(job.id);
    Json options = Json::object();
    options.set("id", id)
        .set("queue", job.queue)
        .set("retries", job.max_attempts() - 1)
        .set("timeout_ms", k_timeout_ms);
    if (one_in(5)) {
      job.not_before_ms = now_ms() + below(5 * k_minute_ms);
      options.set("run_at", job.not_before_ms);
    }
    if (has_terms_ && !one_in(3)) {
      job.lock = one_in(2) ? "x" : "y";
      options.set("lock", job.lock);
    }
    if (has_terms_ && one_in(3)) {
      job.expires_at_ms = now_ms() + below(5 * k_minute_ms);
      options.set("expires_at", job.expires_at_ms);
    }
    if (request("enqueue", Json::object()
                               .set("task", job.is_once ? "once" : "plain")
                               .set("args", Json::object().set("for", id))
                               .set("options", std::move(options)))) {
      commit(&(jobs_[id] = job));
    } else {
      commit();
    }
  }

  void execute(tay::MapFields in) {
    const std::string id(in.text("job_id"));
    VARVE_RULE(one_meaning, jobs_.contains(id) && tay::MapFields(in.map("args")).text("for") == id,
               "an unknown job starts: " + id);
    ModelJob& job = jobs_[id];
    tell(std::format("({} starts)", id.substr(0, 6)));
    if (std::exchange(job.is_unsure, false)) {
      job.attempt = static_cast<std::uint32_t>(in.integer("attempt"));
      job.state = State::available;
      job.not_before_ms = 0;
    }
    VARVE_RULE(told_beforehand, job.is_live() && job.state == State::available && !job.is_held,
               std::format("{} starts again after {} executions", id, job.executions));
    VARVE_RULE(model, in.integer("attempt") == job.attempt, id + " has the wrong attempt");
    VARVE_RULE(model, now_ms() >= job.not_before_ms, id + " starts early");
    VARVE_RULE(model, std::ranges::count(runs_, id, &Run::job) == 0, id + " runs twice at once");
    check_policy(job.queue);
    check_terms(id, job, in);
    job.state = State::executing;
    Run run{id, Json::object()
                    .set("execution_id", in.text("execution_id"))
                    .set("reservation_id", in.text("reservation_id"))
                    .set("job_id", id)};
    run.is_refused = job.is_once && (in.boolean("interrupted") || job.attempt > 1);
    if (job.is_once && !run.is_refused) {
      VARVE_RULE(told_beforehand, std::exchange(job.may_work, false),
                 id + " has at_most_once, and does its work again");
    }
    note(run.is_refused ? "at_most_once refusal" : job.executions == 0 ? "first run" : "later run");
    ++job.executions;
    server_->ask(true, "started", run.names);
    runs_.push_back(std::move(run));
  }

  void check_terms(const std::string& id, ModelJob& job, tay::MapFields& order) {
    // A start that no worker has received counts as a start too.
    VARVE_RULE(model, order.time("started_at") <= job.expires_at_ms || order.boolean("interrupted"),
               id + " starts after its expiry");
    job.expires_at_ms = tay::k_nil;
    if (job.lock.empty()) {
      return;
    }
    for (const Run& run : runs_) {
      VARVE_RULE(model, jobs_.at(run.job).lock != job.lock,
                 id + " starts while " + run.job + " has their lock");
    }
    note("run with a lock");
  }

  void check_policy(const std::string& queue) {
    const tay::QueuePolicy& policy = policies_[queue];
    const auto running = std::ranges::count_if(
        runs_, [&](const Run& run) { return jobs_.at(run.job).queue == queue && !run.is_overdue; });
    VARVE_RULE(model, !policy.paused && (policy.concurrency == 0 || running < policy.concurrency),
               "the policy of " + queue + " forbids a start");
    // The rate's period is long, so that the time which a round takes does not matter.
    std::vector<std::uint64_t>& starts = starts_[queue];
    VARVE_RULE(model,
               policy.rate == 0 || starts.size() < policy.rate ||
                   now_ms() - starts[starts.size() - policy.rate] + 1000 >= policy.rate_period_ms,
               "the rate of " + queue + " is exceeded");
    starts.push_back(now_ms());
  }

  void end_run(bool must_succeed = false) {
    if (runs_.empty()) {
      commit();
      return;
    }
    const auto chosen = runs_.begin() + static_cast<std::ptrdiff_t>(below(runs_.size()));
    Run run = *chosen;
    runs_.erase(chosen);
    ModelJob& job = jobs_.at(run.job);
    ModelJob after = job;
    round_began_ms_ = now_ms();
    const std::uint64_t how = run.is_refused ? 0 : must_succeed ? 9 : below(10);
    if (how < 3) {
      run.names.set("error", Json::object().set("type", "E").set("message", "failed"))
          .set("last", how == 0);
      use_attempt(after, how == 0);
    } else if (how < 5) {
      const std::uint64_t wait_ms = 1 + below(3 * k_minute_ms);
      run.names.set("keep_attempt", true).set("last", false).set("retry_in_ms", wait_ms);
      after.state = State::available;
      after.not_before_ms = may_fail() ? 0 : round_began_ms_ + wait_ms;
      after.may_work = true;
      note("RetryLater");
    } else {
      after.result = is_v2_ ? std::to_string(random() >> 1U) : "";
      run.names.set("result", Json::raw(is_v2_ ? after.result : "null"));
      end(after, State::completed);
    }
    tell(std::format("{} is {}", run.job.substr(0, 6), to_text(after.state)));
    const tay::WireMessage reply = server_->ask(true, how < 5 ? "failed" : "succeeded", run.names);
    if (!job.is_unsure && !may_fail()) {
      VARVE_RULE(model, tay::MapFields(reply.value).boolean("stale") == run.is_overdue,
                 "the reply is " + tay::value_json(reply.value));
    }
    if (!run.is_overdue) {
      job = after;
      // On a full disk, giving up may stop halfway, and then cancels the job.
      job.is_unsure = job.is_unsure || (how == 0 && may_fail());
    }
    commit(&job);
  }

  void cancel_or_retry(bool cancels) {
    if (jobs_.empty()) {
      return;
    }
    auto& [id, job] = one_of(jobs_);
    const tay::Job* const stored = server_->engine.jobs().find(job.id);
    if (job.is_unsure || stored == nullptr) {
      return;
    }
    const bool is_running = std::ranges::count(runs_, id, &Run::job) != 0;  // past its timeout
    const bool is_allowed = cancels ? job.is_live()
                                    : !is_running && (job.state == State::discarded ||
                                                      stored->state == State::retryable);
    if (cancels && has_terms_ && !one_in(4)) {
      stop(id, job);
      return;
    }
    if (request(cancels ? "cancel" : "retry", Json::object().set("job_id", id), is_allowed)) {
      // Only the retry of a discarded job begins a new cycle (docs/spec/tay.md, section 23). A job
      // can be retryable and expired if a repair has cut the records of its expiry.
      if (cancels || job.state == State::discarded) {
        job.expires_at_ms = tay::k_nil;
      }
      note(cancels ? "cancellation" : "manual retry");
      if (cancels) {
        end(job, State::cancelled);
        for (Run& run : runs_) {
          run.is_overdue = run.is_overdue || run.job == id;
        }
      } else if (std::exchange(job.state, State::available) == State::discarded) {
        job.attempt = 1;
        job.may_work = true;
      }
      job.not_before_ms = 0;
    }
    commit(&job);
  }

  // Prefers a job that runs. Its function ends with a later step, and has its lock until then.
  void stop(const std::string& waiting_id, ModelJob& waiting) {
    const std::string id = runs_.empty() ? waiting_id : one_of(runs_).job;
    ModelJob& job = runs_.empty() ? waiting : jobs_.at(id);
    if (job.is_unsure || server_->engine.jobs().find(job.id) == nullptr) {
      return;
    }
    const auto run = [&] { return std::ranges::find(runs_, id, &Run::job); };
    tay::WireMessage reply;
    const bool accepted = request("stop", Json::object().set("job_id", id),
                                  job.is_live() || job.state == State::cancelled, &reply);
    if (accepted) {
      VARVE_RULE(
          model,
          (tay::MapFields(reply.value).text("function") == "not_running") == (run() == runs_.end()),
          "the reply is " + tay::value_json(reply.value));
      if (job.is_live()) {
        end(job, State::cancelled);
      }
      if (run() != runs_.end()) {
        run()->is_overdue = true;
      }
    }
    if (commit(&job) && accepted && run() != runs_.end()) {
      VARVE_RULE(model, run()->is_told_to_stop, "the worker is not told to stop " + id);
      note("stopped run");
    }
  }

  void set_policy(const std::string& queue, const tay::QueuePolicy& policy) {
    Json fields = Json::object();
    fields.set("paused", policy.paused)
        .set("concurrency", policy.concurrency)
        .set("rate", policy.rate)
        .set("rate_period_ms", policy.rate_period_ms)
        .set("backoff_ms", policy.backoff_ms);
    if (request("set_policy", Json::object().set("queue", queue).set("policy", fields))) {
      policies_[queue] = policy;
      starts_.erase(queue);
    } else {
      has_unsure_policies_ = true;
    }
    commit();
  }
  void change_policy() {
    set_policy(one_in(2) ? "a" : "b", {.concurrency = static_cast<std::uint32_t>(below(3)),
                                       .rate = one_in(3) ? 2U : 0U,
                                       .rate_period_ms = k_minute_ms,
                                       .paused = one_in(3),
                                       .backoff_ms = one_in(2) ? below(k_minute_ms) : 0});
  }

  // Releases one held job, or all.
  void release(bool all) {
    const auto held = std::ranges::find_if(
        jobs_, [](const auto& job) { return job.second.is_held && job.second.is_live(); });
    if (held == jobs_.end()) {
      return;
    }
    // A server that was killed before it had renewed the list's copy has sent no reply.
    if (request("release_jobs", Json::object().set("job_id", all ? Json() : Json(held->first))) &&
        !disk.died()) {
      note("release");
      for (auto& [id, job] : jobs_) {
        job.is_held = job.is_held && !(job.is_live() && (all || id == held->first));
      }
    } else {
      has_unsure_holds_ = true;
    }
    commit();
  }

  void kill_worker() {
    tell("worker killed");
    server_->replace_worker();
    for (const Run& run : runs_) {
      jobs_.at(run.job).is_unsure = jobs_.at(run.job).is_unsure || may_fail();
    }
    drop_runs();
    commit();
  }

  void outlast_timeouts() {
    if (may_fail()) {
      return;  // it would be open when each timeout is stored
    }
    pass(k_timeout_ms + k_minute_ms);
    round_began_ms_ = now_ms();
    for (Run& run : runs_) {
      if (!std::exchange(run.is_overdue, true)) {
        use_attempt(jobs_.at(run.job), false);
        note("timeout");
      }
    }
    commit();
  }

  void compact() {
    if (is_v2_) {
      const auto done = tay::compact_jobs(server_->engine, {});
      VARVE_RULE(model, done || may_fail(), done.error().text());
      note_outcome(done ? "compaction" : "failed compaction");
      commit();
    }
  }

  // How the store's job differs from the model's; empty if it does not.
  std::string difference(const ModelJob& job, const tay::Job* stored) {
    if (stored == nullptr) {
      const bool has_expired =
          is_v2_ && !job.is_live() && now_ms() - job.ended_at_ms >= k_retention_ms;
      return job.is_gone || has_expired ? "" : "it is missing";
    }
    if (job.is_gone || coarse(stored->state) != job.state) {
      return std::format("it is {}, not {}", to_text(stored->state),
                         job.is_gone ? "gone" : to_text(job.state));
    }
    if (job.is_live() && stored->next_attempt != job.attempt) {
      return std::format("its attempt is {}, not {}", stored->next_attempt, job.attempt);
    }
    const auto result = job.state == State::completed ? result_of(job) : job.result;
    return job.state != State::completed || result == job.result || (!result && during("damage"))
               ? ""
               : "its result is " + result.value_or("unreadable");
  }

  void adopt(ModelJob& job, const tay::Job* stored) {
    job.is_unsure = false;
    job.is_gone = stored == nullptr;
    job.not_before_ms = 0;
    if (stored != nullptr) {
      job.state = coarse(stored->state);
      job.attempt = stored->next_attempt;
      job.ended_at_ms = stored->terminal_at;
      job.attempted_at = stored->attempted_at;
      const tay::JobTerms* const terms = server_->engine.terms().find(*stored);
      job.expires_at_ms =
          terms != nullptr && may_expire(*stored, *terms) ? terms->expires_at_ms : tay::k_nil;
      job.result = job.state == State::completed ? result_of(job).value_or(job.result) : "";
    }
  }

  void check_jobs() {
    const tay::JobTable& table = server_->engine.jobs();
    std::size_t found = 0;
    for (auto& [id, job] : jobs_) {
      const tay::Job* const stored = table.find(job.id);
      found += stored != nullptr ? 1 : 0;
      if (job.is_unsure && (stored == nullptr || stored->state != State::executing)) {
        adopt(job, stored);
      }
      const std::string how = job.is_unsure ? "" : difference(job, stored);
      VARVE_RULE(one_meaning, how.empty(), "job " + id + ": " + how);
      VARVE_RULE(one_meaning, stored == nullptr || lock_of(*stored) == job.lock,
                 "job " + id + " has lost its lock");
      job.is_gone = stored == nullptr;
      job.attempted_at = stored != nullptr ? stored->attempted_at : job.attempted_at;
      VARVE_RULE(told_beforehand,
                 !job.is_live() || job.is_held == is_on_hold(server_->engine.holds(), *stored),
                 "job " + id + (job.is_held ? " is no longer held" : " is held"));
    }
    VARVE_RULE(one_meaning, found == table.size(), "the store has a job that nobody added");
    tay::QueuePolicies stored = server_->engine.policies();
    VARVE_RULE(loss_is_told, stored["a"] == policies_["a"] && stored["b"] == policies_["b"],
               "the policies have changed");
  }

  const bool has_terms_;
  const bool notes_end_;  // otherwise the server writes the format alone, as Tay does
  const bool is_v2_;
  std::unique_ptr<QueueServer> server_;  // null while none runs
  std::map<std::string, ModelJob> jobs_;
  std::vector<Run> runs_;
  tay::QueuePolicies policies_;
  bool has_unsure_policies_ = false;
  bool has_unsure_holds_ = false;
  bool has_unseen_starts_ = false;  // the log may have starts that no worker received

 private:
  static State coarse(State state) {
    return state == State::scheduled || state == State::retryable ? State::available : state;
  }
  std::string lock_of(const tay::Job& stored) const {
    const tay::JobTerms* const terms = server_->engine.terms().find(stored);
    return terms != nullptr ? terms->lock : "";
  }
  // Unset if it cannot be read.
  std::optional<std::string> result_of(const ModelJob& job) {
    const auto index = *server_->engine.jobs().index_of(job.id);
    if (server_->engine.epoch().result(index).length == 0) {
      return "";
    }
    const auto value = server_->engine.result(index);
    return value ? std::optional(tay::value_json(*value)) : std::nullopt;
  }

  std::map<std::string, std::vector<std::uint64_t>> starts_;  // under each queue's present policy
  std::uint64_t round_began_ms_ = 0;
};

}  // namespace varve::test
