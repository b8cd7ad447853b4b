// SPDX-License-Identifier: MIT OR Apache-2.0
// The runs of workers: starting them, and the ways in which they end.
#include <algorithm>
#include <tuple>
#include <utility>

#include "base/text_coding.hpp"
#include "io/disk_reserve.hpp"
#include "model/consequences.hpp"
#include "tay/payload/job_options.hpp"
#include "tay/payload/value_json.hpp"
#include "tay/queue/job_protocol.hpp"

namespace varve::tay {

namespace {

using RunState = JobPeer::Run::State;

constexpr std::size_t k_max_reported_bytes = 8192;
// How long a worker that has no free slot gets no job, and a refused write waits.
constexpr std::uint64_t k_dispatch_pause_ms = 500;
// How long the silent run of a job that has ended keeps the job's schedule waiting.
constexpr std::uint64_t k_max_silence_ms = 3'600'000;
// So that requests are answered while very many jobs become due.
constexpr std::uint64_t k_max_due_per_round = 4096;
// After so many, a job of varve.tasks runs alone. One kill must not make its worker's jobs serial.
constexpr std::uint64_t k_max_lost_workers = 2;

Json run_json(std::string_view id, const JobPeer::Run& run) {
  Json out = Json::object();
  out.set("reservation_id", run.reservation)
      .set("execution_id", id)
      .set("job_id", base::to_hex(run.job));
  return out;
}

std::string reported_text(MapFields& error, std::string_view key) {
  std::string_view text = error.has(key) ? error.text(key).substr(0, k_max_reported_bytes) : "";
  while (!base::is_utf8(text)) {
    text.remove_suffix(1);  // the cut fell inside a character
  }
  return std::string(text);
}

void read_run_terms(MapFields& in, JobPeer::Run& run) {
  if (is_given(in, "timeout_ms")) {
    run.timeout_ms = in.time("timeout_ms");
  }
  if (is_given(in, "retry_in_ms")) {
    run.retry_in_ms = in.time("retry_in_ms");
  }
  if (is_given(in, "last")) {
    run.last = in.boolean("last");
  }
}

// Whether the last run of this waiting job ended without a report. The log shows that it kept its
// attempt, and a note excuses it, so the loss of a note errs on the safe side.
bool was_cut_off(const Job& job, const ErrorLog& notes) {
  return job.attempt == job.next_attempt &&
         notes.find_times(NoteType::postponed, job.id) != std::vector{job.attempted_at};
}

}  // namespace

JobProtocol::JobProtocol(JobEngine& engine, Scheduler& scheduler, std::string store_token,
                         bool crash_counts_as_attempt, ListenOptions options)
    : engine_(engine),
      scheduler_(scheduler),
      store_token_(std::move(store_token)),
      crash_counts_as_attempt_(crash_counts_as_attempt),
      options_(std::move(options)),
      draining_(!options_.starts_jobs),
      run_prefix_(base::to_hex(engine.new_id()) + '-') {
  const auto held = std::ranges::count_if(engine.holds(), [&engine](const auto& hold) {
    const Job* const job = engine.jobs().find(hold.first);
    return job != nullptr && is_on_hold(engine.holds(), *job);
  });
  if (held != 0) {
    notes_.push_back("a salvage has held " +
                     model::count_of(static_cast<std::uint64_t>(held), "job") +
                     "; see `varve job list STORE --held` and `varve job release`");
  }
}

std::optional<JobEngine::Index> JobProtocol::running(const JobPeer::Run& run) const {
  const auto index = engine_.jobs().index_of(run.job);
  return index && engine_.is_current_run(*index, run.execution) ? index : std::nullopt;
}

void JobProtocol::note_failure(const JobId& id, const std::string& summary,
                               const std::string& detail) {
  const Job* const job = engine_.jobs().find(id);
  const std::string task(job != nullptr ? engine_.jobs().text(job->worker) : "expired");
  notes_.push_back("job " + base::to_hex(id) + " (" + task + "): " + summary +
                   (detail.empty() ? "" : '\n' + detail));
  ++statistics_.runs_failed;
  if (job != nullptr) {
    if (const auto kept =
            engine_.errors().put(*job, {summary, detail, job->attempt, engine_.now_ms()});
        !kept) {
      notes_.push_back("that error was not stored: " + kept.error().text());
    }
  }
}

Result<void> JobProtocol::record(const Ending& ending) {
  const auto index = running(ending.run);
  if (!index) {
    return {};
  }
  if (!ending.result.empty()) {
    return engine_.complete(*index, ending.run.execution, ending.result);
  }
  VARVE_TRY(engine_.finish(*index, ending.run.execution, ending.outcome, ending.failure));
  if (ending.again_now) {
    return engine_.retry(*index);
  }
  plan_retry(ending.run);
  return {};
}

void JobProtocol::plan_retry(const JobPeer::Run& run) {
  const auto index = engine_.jobs().index_of(run.job);
  if (!index || engine_.job(*index).state != JobState::retryable ||
      (!run.last && !run.retry_in_ms)) {
    return;
  }
  if (const auto done =
          run.last ? engine_.give_up(*index) : engine_.retry_in(*index, *run.retry_in_ms);
      !done) {
    notes_.push_back(
        "job " + base::to_hex(run.job) +
        " gets the ordinary retry, and not what its task asked for: " + done.error().text());
  }
}

void JobProtocol::end(Ending ending) {
  const auto recorded = engine_.with_space([&] { return record(ending); });
  if (recorded) {
    return;
  }
  // Neither is the job's fault, and the worker will not report again.
  if (io::is_out_of_space(recorded.error()) || recorded.error().code == ErrorCode::io) {
    ending.refusal = recorded;
    unrecorded_.push_back(std::move(ending));
  } else if (!ending.result.empty()) {
    note_failure(ending.run.job, recorded.error().text());
    end({ending.run, Outcome::worker_failure, Failure::returned_something_else});
  }
}

JobProtocol::Ending JobProtocol::ending_of(Request& request, const JobPeer::Run& run) {
  MapFields& in = request.in;
  if (request.message.type == "succeeded") {
    if (!engine_.writer().manifest()) {
      return {run};
    }
    if (request.message.has_huge_integer) {
      note_failure(run.job, "the result has an integer beyond 64 bits");
      return {run, Outcome::worker_failure, Failure::returned_something_else};
    }
    const ByteSpan value = in.value("result");
    return {run, Outcome::success, Failure::returned_error,
            value.empty() ? Bytes{std::byte{k_tag_nil}} : Bytes(value.begin(), value.end())};
  }
  if (is_set(in, "keep_attempt")) {
    std::ignore = engine_.errors().put_times(NoteType::postponed, run.job,
                                             {engine_.jobs().find(run.job)->attempted_at});
    return {run, Outcome::interrupted};
  }
  MapFields error(in.value("error"));
  const std::string message = reported_text(error, "message");
  // After it has reconnected, the SDK's slots may still be taken by runs of its old connection.
  if (!run.started && message == "executor capacity exceeded") {
    request.peer.paused_until_ms = engine_.elapsed_ms() + k_dispatch_pause_ms;
    for (auto& [id, other] : request.peer.runs) {
      if (other.state == RunState::silent) {
        set_state(request.peer, other, RunState::overdue);
      }
    }
    return {run, Outcome::interrupted, Failure::returned_error, {}, true};
  }
  note_failure(run.job, reported_text(error, "type") + ": " + message,
               reported_text(error, "traceback"));
  return {run, Outcome::worker_failure, Failure::raised};
}

void JobProtocol::set_state(JobPeer& peer, JobPeer::Run& run, RunState state) {
  peer.silent_runs -= run.state == RunState::silent ? 1 : 0;
  peer.silent_runs += state == RunState::silent ? 1 : 0;
  run.state = state;
  if (state == RunState::overdue) {
    run.overdue_at_ms = engine_.elapsed_ms();
  }
  if (state == RunState::silent && peer.alone == run.job) {
    peer.alone.reset();
  }
}

// The caller removes the run.
void JobProtocol::release(JobPeer& peer, JobPeer::Run& run) {
  set_state(peer, run, RunState::current);
  engine_.set_held(run.job, false);
  if (peer.alone == run.job) {
    peer.alone.reset();
  }
}

void JobProtocol::acknowledge(Request& request, JobPeer::Run& run) {
  request.peer.sends_started = true;
  if (!std::exchange(run.started, true) && running(run)) {
    engine_.time_run(run.job, run.timeout_ms);
  }
  if (request.in.has("job_id")) {
    run.repeatable = true;
  } else if (!run.earlier_reservation.empty()) {
    end({run, Outcome::interrupted, Failure::returned_error, {}, true});
    run.reservation = std::exchange(run.earlier_reservation, {});
    run.revoked = true;
    set_state(request.peer, run, RunState::overdue);
  }
}

// A late report has no effect. It is not answered with an error, because the SDK would then close
// its connection, which interrupts its other runs and makes their reports late in turn.
Result<Json> JobProtocol::report(Request& request) {
  JobPeer& peer = request.peer;
  const std::string_view id = request.in.text("execution_id");
  const std::string_view reservation = request.in.text("reservation_id");
  auto found = peer.runs.find(id);
  if (found != peer.runs.end() && !reservation.empty() &&
      reservation == found->second.earlier_reservation) {
    found = peer.runs.end();
  }
  if (!request.in.good() ||
      (found != peer.runs.end() && reservation != found->second.reservation)) {
    return fail(ErrorCode::invalid_argument, "invalid_execution",
                "a report must repeat the `execution_id` and `reservation_id` of `execute`");
  }
  const bool current = found != peer.runs.end() && running(found->second);
  if (current && peer.is_varve) {
    read_run_terms(request.in, found->second);
  }
  if (found == peer.runs.end()) {
    peer.paused_until_ms = 0;
  } else if (request.message.type == "started") {
    acknowledge(request, found->second);
  } else {
    if (current) {
      Ending ending = ending_of(request, found->second);
      if (!ending.again_now) {
        suspects_.erase(ending.run.job);
      }
      if (ending.run.lost_workers != 0) {
        std::ignore = engine_.errors().put_times(NoteType::lost_workers, ending.run.job, {0});
      }
      end(std::move(ending));
    }
    release(peer, found->second);
    peer.runs.erase(found);
  }
  return std::move(Json::object().set("stale", !current));
}

JobProtocol::Ending JobProtocol::ending_at_disconnect(const JobPeer& peer, const JobPeer::Run& run,
                                                      bool lost) {
  // Without the worker's terms, which are for a failed attempt.
  Ending interruption{{run.job, run.execution}, Outcome::interrupted, Failure::died};
  if (!lost || (peer.sends_started && !run.started)) {
    return interruption;
  }
  // Such a worker is killed at its timeout, perhaps a moment before the deadline here.
  if (peer.is_varve && !run.stuck && engine_.elapsed_ms() - run.sent_at_ms >= run.timeout_ms) {
    note_failure(run.job, "the run exceeded its timeout");
    return {run, Outcome::timeout};
  }
  const bool was_alone =
      peer.is_varve ? run.lost_workers >= k_max_lost_workers : peer.alone == run.job;
  note_failure(run.job, was_alone ? "the worker disconnected while it ran this job alone"
                                  : "the worker disconnected during the run");
  if (options_.isolate_crashes && peer.is_varve) {
    // Stored, since a temporary server ends with its worker. A failure costs one more run.
    std::ignore =
        engine_.errors().put_times(NoteType::lost_workers, run.job, {run.lost_workers + 1});
  } else if (options_.isolate_crashes) {
    suspects_.insert(run.job);
  }
  if (options_.isolate_crashes ? was_alone : crash_counts_as_attempt_) {
    return {run, Outcome::worker_failure, Failure::died};
  }
  return interruption;
}

void JobProtocol::disconnect(JobPeer& peer, bool lost) {
  if (!peer.runs.empty()) {
    std::erase_if(suspects_,
                  [this](const JobId& id) { return engine_.jobs().find(id) == nullptr; });
  }
  for (auto& [id, run] : std::exchange(peer.runs, {})) {
    if (running(run)) {
      end(ending_at_disconnect(peer, run, lost));
    }
    release(peer, run);
  }
  if (const auto waiting = std::exchange(peer.alone, std::nullopt)) {
    engine_.set_held(*waiting, false);
  }
  declarations_.remove(std::exchange(peer.schedules, {}), engine_.elapsed_ms());
  peer.capacity = 0;
}

void JobProtocol::watch_runs(JobPeer& peer) {
  for (auto next = peer.runs.begin(); next != peer.runs.end();) {
    const auto at = next++;
    auto& [id, run] = *at;
    if (running(run)) {
      if (peer.sends_started && !run.started &&
          engine_.elapsed_ms() - run.sent_at_ms >= run.timeout_ms &&
          !std::exchange(run.stuck, true)) {
        notes_.push_back(
            "job " + base::to_hex(run.job) +
            " waits for a worker that has not started it; restart that worker if it hangs");
      }
      continue;
    }
    const Job* const job = engine_.jobs().find(run.job);
    if (run.state == RunState::current) {
      set_state(peer, run, RunState::overdue);
      if (job != nullptr && job->state != JobState::cancelled) {
        note_failure(run.job, "the run exceeded its timeout");
        plan_retry(run);
      }
    }
    // The SDK never reports a run that is cancelled before it began.
    if (run.started && !std::exchange(run.revoked, true)) {
      append_frame(peer.output, "cancel_execution", id, run_json(id, run));
    }
    // A worker that has stopped reading must not get, and fail, one job after another.
    const bool responds = run.started || peer.heard_at_ms > run.overdue_at_ms;
    const std::uint64_t silence_ms = engine_.elapsed_ms() - run.overdue_at_ms;
    if (run.state == RunState::overdue && responds && !peer.is_varve &&
        silence_ms >= options_.report_grace_ms) {
      set_state(peer, run, RunState::silent);
    } else if (run.state == RunState::silent && silence_ms >= k_max_silence_ms &&
               (job == nullptr || is_terminal(job->state))) {
      release(peer, run);
      peer.runs.erase(at);
    }
  }
}

std::optional<JobEngine::Index> JobProtocol::available(const JobPeer& peer, const JobId& id) const {
  const Job* const job = engine_.jobs().find(id);
  const bool can_run =
      job != nullptr && job->state == JobState::available && engine_.may_run(peer.demand, *job);
  return can_run ? engine_.jobs().index_of(id) : std::nullopt;
}

std::optional<JobEngine::Index> JobProtocol::next_job(JobPeer& peer) {
  const bool is_idle = peer.runs.size() == peer.silent_runs;
  if (peer.alone) {
    if (!is_idle) {
      return std::nullopt;
    }
    if (const auto index = available(peer, *peer.alone)) {
      return index;
    }
    engine_.set_held(*std::exchange(peer.alone, std::nullopt), false);
  }
  for (auto at = peer.runs.begin(); peer.silent_runs != 0 && at != peer.runs.end(); ++at) {
    if (const JobPeer::Run& run = at->second;
        run.state == RunState::silent && run.repeatable && available(peer, run.job)) {
      return engine_.jobs().index_of(run.job);
    }
  }
  const auto index = engine_.first_ready_for(peer.demand);
  if (index && suspects_.contains(engine_.job(*index).id)) {
    // This worker finishes its other runs first, while the other workers continue.
    peer.alone = engine_.job(*index).id;
    engine_.set_held(*peer.alone, true);
    return is_idle ? index : std::nullopt;
  }
  return index;
}

Result<bool> JobProtocol::start_one(JobPeer& peer) {
  if (peer.runs.size() - peer.silent_runs >= peer.capacity ||
      peer.output.size() >= k_max_unsent_bytes || peer.paused_until_ms > engine_.elapsed_ms() ||
      offer_tasks(peer)) {
    return false;
  }
  const auto index = next_job(peer);
  if (!index) {
    return false;
  }
  const bool interrupted = was_cut_off(engine_.job(*index), engine_.errors());
  VARVE_TRY(engine_.start(*index));
  VARVE_ASSIGN(const JobCopy copy, engine_.copy(*index));
  const JobInfo job = job_info(copy);
  peer.demand.last_queue = copy.job.queue;
  JobPeer::Run run{job.id, job.execution.value_or(0)};
  run.reservation = run_prefix_ + std::to_string(++statistics_.runs_started);
  run.sent_at_ms = engine_.elapsed_ms();
  run.timeout_ms = job.definition.timeout_ms;
  engine_.time_run(job.id, peer.sends_started ? k_nil : run.timeout_ms);
  std::string id = run.reservation;
  for (auto at = peer.runs.begin(); peer.silent_runs != 0 && at != peer.runs.end(); ++at) {
    if (at->second.job == job.id) {
      id = at->first;
      run.earlier_reservation = at->second.reservation;
      run.repeatable = true;
      set_state(peer, at->second, RunState::current);
    }
  }
  Json fields = run_json(id, run);
  fields.set("task", job.definition.worker_key)
      .set("args", Json::raw(job.definition.args_json))
      .set("timeout_ms", job.definition.timeout_ms)
      .set("queue", job.definition.queue_key)
      .set("attempt", job.attempt);
  if (peer.is_varve) {
    const auto lost = engine_.errors().find_times(NoteType::lost_workers, job.id);
    run.lost_workers = lost.empty() ? 0 : lost.front();
    fields.set("inserted_at", job.inserted_at_ms)
        .set("max_attempts", job.definition.max_attempts)
        .set("interrupted", interrupted)
        .set("alone", run.lost_workers >= k_max_lost_workers);
  }
  const std::size_t before = peer.output.size();
  if (append_frame(peer.output, "execute", id, std::move(fields)) <= k_max_frame_bytes) {
    peer.runs.insert_or_assign(id, run);
    engine_.set_held(job.id, true);
  } else {
    peer.output.resize(before);
    note_failure(job.id, "the arguments do not fit in a frame of 1 MiB");
    end({run, Outcome::worker_failure});
  }
  return true;
}

void JobProtocol::note_progress(const Result<void>& written) {
  const bool stalled = !written;
  if (std::exchange(statistics_.stalled, stalled) == stalled) {
    return;
  }
  if (!stalled) {
    notes_.emplace_back("jobs start and end again");
  } else if (io::is_out_of_space(written.error())) {
    notes_.emplace_back(
        "the disk is full: jobs cannot start or end until space is freed or ended jobs expire");
  } else {
    notes_.push_back("jobs cannot start or end: " + written.error().text());
  }
}

void JobProtocol::count_runs(std::span<JobPeer* const> peers) {
  ListenerStatistics& out = statistics_;
  ++out.rounds;
  out.connections = peers.size();
  out.workers = out.slots = out.overdue_runs = 0;
  out.open_runs = unrecorded_.size();
  for (const JobPeer* peer : peers) {
    out.workers += peer->capacity != 0 ? 1 : 0;
    out.slots += peer->capacity;
    for (const auto& [id, run] : peer->runs) {
      const Job* const job = engine_.jobs().find(run.job);
      out.open_runs += job != nullptr && !is_terminal(job->state) ? 1 : 0;
      out.overdue_runs += run.state != RunState::current || (run.stuck && !run.started) ? 1 : 0;
    }
  }
}

std::optional<std::uint64_t> JobProtocol::dispatch(std::span<JobPeer* const> peers) {
  for (Ending& ending : std::exchange(unrecorded_, {})) {
    end(std::move(ending));
  }
  check_declarations();
  scheduler_.run_due();
  scheduler_.report_problems(notes_);
  Result<void> written = engine_.with_space([&]() -> Result<void> {
    VARVE_TRY(engine_.expire_overdue());
    VARVE_TRY(engine_.make_due_available(k_max_due_per_round));
    return {};
  });
  for (JobPeer* peer : peers) {
    watch_runs(*peer);
  }
  const std::uint64_t begun_ms = engine_.elapsed_ms();
  // The peers take turns, one job each, until none of them takes one.
  for (std::size_t passed = 0; passed < peers.size() && !draining_;) {
    JobPeer& peer = *peers[(next_peer_ + passed) % peers.size()];
    const auto started = engine_.with_space([&] { return start_one(peer); });
    if (!started) {
      written = std::unexpected(started.error());
      break;
    }
    ++passed;
    if (*started) {
      next_peer_ += std::exchange(passed, 0);
    }
  }
  std::optional<std::uint64_t> idle = sooner(engine_.idle_ms(), scheduler_.idle_ms());
  idle = sooner(idle, engine_.rate_wait_ms(begun_ms));
  const std::uint64_t now = engine_.elapsed_ms();
  for (JobPeer* peer : peers) {
    if (peer->paused_until_ms > now) {
      idle = sooner(idle, peer->paused_until_ms - now);
    }
  }
  note_progress(written && !unrecorded_.empty() ? unrecorded_.front().refusal : written);
  count_runs(peers);
  find_unclaimed(peers);
  return statistics_.stalled ? k_dispatch_pause_ms : idle;
}

}  // namespace varve::tay
