// SPDX-License-Identifier: MIT OR Apache-2.0
// What the server knows about a job's runs besides the log: their workers, why they ended, and
// whether they are to be stopped.
//
// A job may hang while it holds Python's interpreter, or kill its process. So the main thread of a
// worker speaks for its runs, on a connection of its own. It learns of `stops` when it asks for
// `unclaimed`, and sends `explain` with a stack or a signal, before or after the run's end. It
// adds `timed_out` if it has killed the process, whose run a new server may not yet have timed.
#include <algorithm>
#include <map>
#include <tuple>
#include <utility>

#include "base/text_coding.hpp"
#include "tay/queue/engine/run_count.hpp"
#include "tay/queue/server/job_protocol.hpp"
#include "tay/queue/server/job_reports.hpp"

namespace varve::tay {

namespace {

// A worker may have lost its connection during the run, and be about to return.
constexpr std::uint64_t k_stop_memory_ms = 60'000;
constexpr std::size_t k_max_cause_bytes = 200;

void add_explanation(JobAttempt& attempt, const std::string& cause, const std::string& stack) {
  if (!cause.empty() && !attempt.message.ends_with(cause)) {
    attempt.message += ": " + cause;
  }
  if (!stack.empty()) {
    attempt.traceback = stack;
  }
}

Json attempt_json(const JobAttempt& one) {
  return Json::object()
      .set("attempt", one.attempt)
      .set("worker", one.worker)
      .set("started_at", one.started_at_ms)
      .set("ended_at", one.ended_at_ms == k_nil ? Json() : Json(one.ended_at_ms))
      .set("error", one.message)
      .set("traceback", one.traceback);
}

}  // namespace

void add_job_notes(Json& out, const Job& job, const ErrorLog& errors, const TermsFile& terms,
                   const JobAttempt* running) {
  const RunCount count = count_runs_of(job, errors, terms);
  out.set("runs", count.runs);
  if (count.forfeited_attempts != 0) {
    out.set("forfeited_attempts", count.forfeited_attempts);
  }
  if (const auto postponed = errors.find_note<PostponedNote>(job.id);
      postponed && postponed->attempted_at == job.attempted_at && !is_terminal(job.state)) {
    out.set("postponed_at", postponed->attempted_at);
  }
  Json::Array attempts;
  for (const JobAttempt& one : errors.attempts(job.id, job.inserted_at)) {
    attempts.push_back(attempt_json(one));
  }
  if (running != nullptr) {
    attempts.push_back(attempt_json(*running));
  }
  if (!attempts.empty()) {
    out.set("attempts", std::move(attempts));
  }
  const JobTerms* const own = terms.find(job);
  if (own != nullptr && !own->lock.empty()) {
    out.set("lock", own->lock);
  }
  if (own != nullptr && may_expire(job, *own)) {
    out.set("expires_at", own->expires_at_ms);
  }
}

void add_awaited_jobs(Json& out, const Job& job, const JobTable& table, const RunTable& runs,
                      const std::optional<Id>& key_blocker) {
  std::map<std::string_view, std::vector<Id>> by_state;
  const auto add = [&](const Id& id) {
    const Job* const other = table.find(id);
    if (const Standing standing = standing_of(other, runs.is_free(id));
        standing != Standing::completed) {
      by_state[standing == Standing::missing         ? "missing"
               : standing == Standing::still_running ? k_still_running
                                                     : to_text(table.shown_state(*other))]
          .push_back(id);
    }
  };
  if (job.is_dependent) {
    if (table.predecessors(job).always) {
      out.set("always", true);
    }
    if (may_still_run(job)) {  // else they may have expired
      std::ranges::for_each(table.predecessors(job).ids, add);
    }
  } else if (key_blocker && !is_terminal(job.state) && job.state != JobState::executing) {
    add(*key_blocker);
  }
  Json after;
  for (const auto& [state, ids] : by_state) {
    after.set(std::string(state), job_ids_json(ids));
  }
  if (!after.is_null()) {
    out.set("after", std::move(after));
  }
}

std::optional<JobAttempt> JobProtocol::current_attempt(const Job& job) const {
  if (const auto run = runs_.find(job.id); run != runs_.end() && job.state == JobState::executing) {
    return run->second.attempt;
  }
  const RunOwner* const inherited = engine_.runs().inherited_owner(job.id);
  if (inherited == nullptr || inherited->process_id == 0) {
    return std::nullopt;
  }
  // The host is not stored.
  return JobAttempt{job.attempt, job.attempted_at, k_nil,
                    "?:" + std::to_string(inherited->process_id)};
}

void JobProtocol::add_continuing_function(Json& out, const Job& job) const {
  if (job.state == JobState::executing) {
    return;
  }
  const RunTable& table = engine_.runs();
  JobAttempt run{job.attempt, job.attempted_at};  // all that is known of an inherited function
  if (const auto own = runs_.find(job.id); own != runs_.end()) {
    run = own->second.attempt;
  } else if (table.is_free(job.id) || table.is_in_use(job.id) || job.attempted_at == k_nil) {
    return;
  }
  out.set(k_still_running,
          Json::object().set("worker", run.worker).set("started_at", run.started_at_ms));
}

void JobProtocol::note_run(const JobPeer& peer, const Job& job) {
  runs_.insert_or_assign(
      job.id, RunFacts{{job.attempt, job.attempted_at, k_nil, peer.label()}, peer.stops_jobs});
}

void JobProtocol::note_failure(const JobId& id, const std::string& summary,
                               const std::optional<std::string>& traceback) {
  const Job* const job = engine_.jobs().find(id);
  const auto run = runs_.find(id);
  JobAttempt attempt = run != runs_.end() ? run->second.attempt : JobAttempt();
  attempt.ended_at_ms = engine_.now_ms();
  attempt.message = summary;
  attempt.traceback = traceback.value_or("");
  attempt.is_by_server = !traceback;
  if (run != runs_.end() && attempt.is_by_server) {
    add_explanation(attempt, run->second.cause, run->second.stack);
  }
  const std::string task(job != nullptr ? engine_.jobs().text(job->worker) : "expired");
  notes_.push_back("job " + base::to_hex(id) + " (" + task + "): " + attempt.message +
                   (attempt.traceback.empty() ? "" : '\n' + attempt.traceback));
  ++statistics_.runs_failed;
  if (job != nullptr) {
    attempt.attempt = job->attempt;
    attempt.started_at_ms = job->attempted_at;
    store_failure(*job, attempt, true);
  }
}

void JobProtocol::store_failure(const Job& job, const JobAttempt& attempt, bool is_last) {
  ErrorLog& errors = engine_.errors();
  Result<void> kept;
  if (is_last) {
    kept =
        errors.put(job, {attempt.message, attempt.traceback, attempt.attempt, attempt.ended_at_ms});
  }
  if (kept) {
    kept = errors.put_attempt(job, attempt);
  }
  if (!kept) {
    notes_.push_back("that error was not stored: " + kept.error().text());
  }
}

// A job that succeeds at once gets no entry, which would cost every job a write and some memory.
void JobProtocol::note_success(const Job& job) {
  const auto run = runs_.find(job.id);
  if (run != runs_.end() && !engine_.errors().attempts(job.id, job.inserted_at).empty()) {
    JobAttempt attempt = run->second.attempt;
    attempt.ended_at_ms = engine_.now_ms();
    std::ignore = engine_.errors().put_attempt(job, attempt);
  }
}

// A cancellation is not a failure, so the job's last error stays.
void JobProtocol::note_cancellation(const JobId& id) {
  const Job* const job = engine_.jobs().find(id);
  const auto run = runs_.find(id);
  if (job == nullptr || job->state != JobState::cancelled || run == runs_.end()) {
    return;
  }
  JobAttempt attempt = run->second.attempt;
  if (std::ranges::count(engine_.errors().attempts(id, job->inserted_at), attempt.started_at_ms,
                         &JobAttempt::started_at_ms) != 0) {
    return;
  }
  attempt.ended_at_ms = engine_.now_ms();
  attempt.message = "the job was cancelled during the run";
  attempt.is_by_server = true;
  store_failure(*job, attempt, false);
}

bool JobProtocol::amend_failure(const JobId& id, std::uint64_t started_at_ms,
                                const std::string& cause, const std::string& stack,
                                bool replaces_stack) {
  const Job* const job = engine_.jobs().find(id);
  if (job == nullptr) {
    return false;
  }
  std::vector<JobAttempt> attempts = engine_.errors().attempts(id, job->inserted_at);
  const auto found = std::ranges::find(attempts, started_at_ms, &JobAttempt::started_at_ms);
  if (found == attempts.end()) {
    return false;
  }
  if (found->is_by_server && (replaces_stack || found->traceback.empty())) {
    add_explanation(*found, cause, stack);
    const auto last = engine_.errors().find(id, job->inserted_at);
    store_failure(*job, *found, last && last->at_ms == found->ended_at_ms);
  }
  return true;
}

Result<Json> JobProtocol::explain(Request& request) {
  MapFields& in = request.in;
  const auto id = job_id_of(in.text("job_id"));
  const std::uint64_t started_at_ms = in.time("attempted_at");
  const std::string cause = cut_text(in.text("cause"), k_max_cause_bytes);
  const std::string stack = cut_text(in.text("stack"), k_max_reported_bytes);
  if (!id || !in.good()) {
    return bad_call("invalid_execution",
                    "`explain` needs `job_id`, `attempted_at`, `cause` and `stack`");
  }
  if (is_given(in, "timed_out")) {
    MapFields terms(in.map("timed_out"));
    time_out_inherited(*id, started_at_ms, terms);
  }
  if (const auto run = runs_.find(*id); !amend_failure(*id, started_at_ms, cause, stack, true) &&
                                        run != runs_.end() &&
                                        run->second.attempt.started_at_ms == started_at_ms) {
    run->second.cause = cause;
    if (!stack.empty()) {
      run->second.stack = stack;
    }
  }
  return Json::object();
}

Result<JobProtocol::Stop> JobProtocol::stop_job(JobEngine::Index index) {
  const Job& job = engine_.job(index);
  const bool was_executing = job.state == JobState::executing;
  const auto run = runs_.find(job.id);
  const RunOwner* const inherited = engine_.runs().inherited_owner(job.id);
  const bool has_absent_stopper = inherited != nullptr && inherited->stops_jobs;
  if (job.state != JobState::cancelled) {
    VARVE_TRY(engine_.cancel(index));
  }
  // A retry forgets the attempts of a discarded job, whose function may have outlasted its timeout.
  if (job.attempted_at != k_nil || run != runs_.end() || has_absent_stopper) {
    stops_[job.id] = engine_.elapsed_ms() + k_stop_memory_ms;
  }
  if (run != runs_.end()) {
    return run->second.can_be_stopped ? Stop::stopping : Stop::continues;
  }
  if (has_absent_stopper) {
    return Stop::stopping;
  }
  return was_executing ? Stop::continues : Stop::not_running;
}

Result<Json> JobProtocol::stop(Request& request) {
  return engine_.with_space([&]() -> Result<Json> {
    VARVE_ASSIGN(const JobEngine::Index index, job_of(request));
    VARVE_TRY(engine_.load(index));
    VARVE_ASSIGN(const Stop outcome, stop_job(index));
    VARVE_ASSIGN(Json reply, job_reply(request, index));
    return std::move(reply.set("function", outcome == Stop::stopping    ? "stopping"
                                           : outcome == Stop::continues ? "continues"
                                                                        : "not_running"));
  });
}

Json JobProtocol::pending_stops() {
  const std::uint64_t now = engine_.elapsed_ms();
  std::erase_if(stops_, [&](const auto& one) {
    const Job* const job = engine_.jobs().find(one.first);
    const bool is_id_reused = job != nullptr && job->state != JobState::cancelled;
    return is_id_reused || (one.second <= now && !runs_.contains(one.first));
  });
  Json::Array out;
  // A reply has a bounded size, so the jobs that are known to run come first.
  for (const bool is_running : {true, false}) {
    for (const auto& [id, until] : stops_) {
      if (runs_.contains(id) == is_running && out.size() < k_max_named_tasks) {
        out.emplace_back(base::to_hex(id));
      }
    }
  }
  return out;
}

}  // namespace varve::tay
