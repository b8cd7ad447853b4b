// SPDX-License-Identifier: MIT OR Apache-2.0
// Handing jobs to workers, and watching the times of their runs.
#include <utility>

#include "base/text_coding.hpp"
#include "io/disk_reserve.hpp"
#include "model/consequences.hpp"
#include "tay/queue/engine/run_count.hpp"
#include "tay/queue/server/job_protocol.hpp"

namespace varve::tay {

namespace {

using RunState = JobPeer::Run::State;

// How long the silent run of a job that has ended keeps the job's schedule waiting.
constexpr std::uint64_t k_max_silence_ms = 3'600'000;
// So that requests are answered while very many jobs become due.
constexpr std::uint64_t k_max_due_per_round = 4096;
constexpr std::uint64_t k_max_forfeits_per_round = 256;

Json run_json(std::string_view id, const JobPeer::Run& run) {
  Json out = Json::object();
  out.set("reservation_id", run.reservation)
      .set("execution_id", id)
      .set("job_id", base::to_hex(run.job));
  return out;
}

// Whether the last run of this waiting job ended without a report. The log shows that it kept its
// attempt, and a note excuses it, so the loss of a note errs on the safe side.
bool was_cut_off(const Job& job, const ErrorLog& notes) {
  return job.attempt == job.next_attempt &&
         notes.find_note<PostponedNote>(job.id) != PostponedNote{job.attempted_at};
}

}  // namespace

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
      note_cancellation(run.job);
      if (job != nullptr && job->state != JobState::cancelled) {
        note_failure(run.job, "the run exceeded its timeout");
        plan_retry(run);
      }
    }
    // The SDK never reports a run that is cancelled before it began.
    if (run.started && peer.is_varve && stops_.contains(run.job) &&
        !std::exchange(run.is_told_to_stop, true)) {
      run.revoked = true;
      append_frame(peer.output, "cancel_execution", id, run_json(id, run).set("stop", true));
    } else if (run.started && !std::exchange(run.revoked, true)) {
      append_frame(peer.output, "cancel_execution", id, run_json(id, run));
    }
    // A worker that has stopped reading must not get, and fail, one job after another.
    const bool responds = run.started || peer.heard_at_ms > run.overdue_at_ms;
    const std::uint64_t silence_ms = engine_.attended_ms() - run.overdue_at_ms;
    if (run.state == RunState::overdue && responds && !peer.is_varve &&
        silence_ms >= options_.report_grace_ms) {
      set_state(peer, run, RunState::silent);
    } else if (run.state == RunState::silent && silence_ms >= k_max_silence_ms &&
               (job == nullptr || is_terminal(job->state)) &&
               !(peer.is_varve && engine_.holds_lock(run.job))) {  // such a worker will report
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

std::uint64_t JobProtocol::lost_workers(const JobId& id) {
  const auto lost = engine_.errors().find_note<LostWorkersNote>(id);
  return lost ? lost->level : 0;
}

// Sets the suspects aside that must wait, so that the jobs after them can run.
std::optional<JobEngine::Index> JobProtocol::first_admitted(const JobPeer& peer) {
  const auto wanted = [&](const JobId& id) { return available(peer, id).has_value(); };
  for (;;) {
    auto index = engine_.first_ready_for(peer.demand);
    if (const auto deferred = quarantine_.take(peer.process, wanted)) {
      engine_.set_in_use(*deferred, false);
      index = engine_.jobs().index_of(*deferred);
    }
    if (!index) {
      return std::nullopt;
    }
    const JobId id = engine_.job(*index).id;
    const std::uint64_t level = lost_workers(id);
    if (quarantine_.admits(peer.process, level)) {
      return index;
    }
    quarantine_.defer(id, level);
    engine_.set_in_use(id, true);
  }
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
    engine_.set_in_use(*std::exchange(peer.alone, std::nullopt), false);
  }
  for (auto at = peer.runs.begin(); peer.silent_runs != 0 && at != peer.runs.end(); ++at) {
    if (const JobPeer::Run& run = at->second;
        run.state == RunState::silent && run.repeatable && available(peer, run.job)) {
      return engine_.jobs().index_of(run.job);
    }
  }
  const auto index =
      peer.process.empty() ? engine_.first_ready_for(peer.demand) : first_admitted(peer);
  if (index && suspects_.contains(engine_.job(*index).id)) {
    // This worker finishes its other runs first, while the other workers continue.
    peer.alone = engine_.job(*index).id;
    engine_.set_in_use(*peer.alone, true);
    return is_idle ? index : std::nullopt;
  }
  return index;
}

bool JobProtocol::send_run(JobPeer& peer, std::string_view id, const JobPeer::Run& run,
                           const JobInfo& job) {
  Json fields = run_json(id, run);
  fields.set("task", job.definition.worker_key)
      .set("args", Json::raw(job.definition.args_json))
      .set("timeout_ms", job.definition.timeout_ms)
      .set("queue", job.definition.queue_key)
      .set("attempt", job.attempt);
  if (peer.is_varve) {
    fields.set("inserted_at", job.inserted_at_ms)
        .set("max_attempts", job.definition.max_attempts)
        .set("interrupted", run.owner.interrupted)
        .set("alone", run.must_run_alone())
        .set("started_at", job.attempted_at_ms.value_or(0));
    const JobTerms* const terms = engine_.terms().find(job.id, job.inserted_at_ms);
    if (terms != nullptr && terms->has_own_timeout) {
      fields.set("own_timeout", true);
    }
    if (terms != nullptr && !terms->lock.empty()) {
      fields.set("lock", true);
    }
    if (job.attempt < job.definition.max_attempts || job.definition.retries_forever) {
      fields.set("backoff_ms", engine_.backoff_ms(*engine_.jobs().find(job.id)));
    }
  }
  if (peer.lease) {
    fields.set("number", run.owner.number).set("attempted_at", job.attempted_at_ms.value_or(0));
  }
  const std::size_t before = peer.output.size();
  if (append_frame(peer.output, "execute", id, std::move(fields)) > k_max_frame_bytes) {
    peer.output.resize(before);
    return false;
  }
  return true;
}

bool JobProtocol::has_free_slot(const JobPeer& peer) {
  return peer.runs.size() - peer.silent_runs < peer.capacity &&
         peer.output.size() < k_max_unsent_bytes && peer.paused_until_ms <= engine_.elapsed_ms() &&
         (!peer.lease || peer.lease->resumed) && !is_frozen(peer);
}

bool JobProtocol::could_start(const JobPeer& peer, JobEngine::Index index) {
  const Job& job = engine_.job(index);
  return has_free_slot(peer) && !peer.owes_answer && !peer.alone && !suspects_.contains(job.id) &&
         engine_.may_run(peer.demand, job) &&
         (peer.process.empty() || quarantine_.admits(peer.process, lost_workers(job.id)));
}

Result<bool> JobProtocol::start_one(JobPeer& peer, std::span<JobPeer* const> peers) {
  if (!has_free_slot(peer) || offer_tasks(peer)) {
    return false;
  }
  const auto index = next_job(peer);
  if (!index) {
    return false;
  }
  for (const JobEngine::Index older : engine_.older_with_same_lock(*index)) {
    for (JobPeer* const other : peers) {
      if (could_start(*other, older)) {
        VARVE_TRY(start_run(*other, older));
        return true;
      }
    }
  }
  VARVE_TRY(start_run(peer, *index));
  return true;
}

Result<void> JobProtocol::start_run(JobPeer& peer, JobEngine::Index index) {
  if (engine_.has_expired(index)) {
    return engine_.forfeit(index);
  }
  const bool interrupted = was_cut_off(engine_.job(index), engine_.errors());
  // Only the workers of varve.tasks postpone runs, which leave no attempt to count.
  const bool notes_count = !peer.process.empty() && engine_.job(index).diagnostic != 0;
  const std::uint64_t earlier_runs =
      notes_count ? count_runs_of(engine_.job(index), engine_.errors(), engine_.terms()).runs : 0;
  VARVE_TRY(engine_.start(index));
  if (notes_count) {
    note_run_count(engine_.job(index), earlier_runs + 1, engine_.errors());
  }
  VARVE_ASSIGN(const JobCopy copy, engine_.copy(index));
  const JobInfo job = job_info(copy);
  peer.demand.last_queue = copy.job.queue;
  JobPeer::Run run{job.id, job.execution.value_or(0)};
  run.reservation = run_prefix_ + std::to_string(++statistics_.runs_started);
  run.sent_at_ms = engine_.elapsed_ms();
  run.timeout_ms = job.definition.timeout_ms;
  engine_.time_run(job.id, peer.sends_started ? k_nil : run.timeout_ms);
  run.owner = peer.as_owner();
  run.owner.interrupted = interrupted;
  if (peer.lease) {
    run.owner.number = ++peer.lease->last_run;
  }
  engine_.note_owner(index, run.owner);
  std::string id = run.reservation;
  for (auto at = peer.runs.begin(); peer.silent_runs != 0 && at != peer.runs.end(); ++at) {
    if (at->second.job == job.id) {
      id = at->first;
      run.earlier_reservation = at->second.reservation;
      run.repeatable = true;
      set_state(peer, at->second, RunState::current);
    }
  }
  if (peer.is_varve) {
    run.lost_workers = lost_workers(job.id);
  }
  if (send_run(peer, id, run, job)) {
    peer.runs.insert_or_assign(id, run);
    engine_.set_in_use(job.id, true);
    note_run(peer, copy.job);
    if (!peer.process.empty()) {
      quarantine_.begin(peer.process, job.id, run.lost_workers);
    }
  } else {
    note_failure(job.id, "the arguments do not fit in a frame of 1 MiB");
    end({run, Outcome::worker_failure});
  }
  return {};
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
  out.workers = out.slots = out.overdue_runs = out.leased_runs = out.runs_with_stand_in = 0;
  out.open_runs = unrecorded_.size();
  // The death of a local worker shows a moment after its connection has closed. A temporary server
  // must not end before it has counted that crash.
  for (const auto& [id, peer] : absent_) {
    out.open_runs += peer.lease->is_local() ? peer.runs.size() - peer.silent_runs : 0;
  }
  for (const JobPeer* peer : peers) {
    out.workers += peer->capacity != 0 ? 1 : 0;
    out.slots += peer->capacity;
    const bool has_stand_in = peer->starts_stand_in && peer->lease && peer->lease->is_local();
    for (const auto& [id, run] : peer->runs) {
      if (const Job* const job = engine_.jobs().find(run.job);
          job != nullptr && !is_terminal(job->state)) {
        ++out.open_runs;
        out.leased_runs += peer->lease ? 1 : 0;
        out.runs_with_stand_in += has_stand_in ? 1 : 0;
      }
      out.overdue_runs += run.state != RunState::current || (run.stuck && !run.started) ? 1 : 0;
    }
  }
}

std::optional<std::uint64_t> JobProtocol::dispatch(std::span<JobPeer* const> peers) {
  for (Ending& ending : std::exchange(unrecorded_, {})) {
    end(std::move(ending));
  }
  const bool has_selected = continue_selections(peers);
  check_declarations();
  const std::optional<std::uint64_t> declared_ms = worker_schedules_.tend();
  scheduler_.run_due();
  scheduler_.report_problems(notes_);
  Result<void> written = engine_.with_space([&]() -> Result<void> {
    VARVE_TRY(engine_.expire_overdue());
    VARVE_TRY(engine_.make_due_available(k_max_due_per_round));
    VARVE_TRY(engine_.follow_predecessors(k_max_forfeits_per_round));
    return engine_.forfeit_expired(k_max_forfeits_per_round);
  });
  const std::optional<std::uint64_t> lease_ms = watch_leases();
  for (JobPeer* peer : peers) {
    watch_runs(*peer);
  }
  for (const JobId& id : quarantine_.take_all_if_idle()) {
    engine_.set_in_use(id, false);
  }
  const std::uint64_t begun_ms = engine_.elapsed_ms();
  // The peers take turns, one job each, until none of them takes one.
  for (std::size_t passed = 0; passed < peers.size() && !draining_;) {
    JobPeer& peer = *peers[(next_peer_ + passed) % peers.size()];
    const auto started = engine_.with_space([&] { return start_one(peer, peers); });
    if (!started) {
      written = std::unexpected(started.error());
      break;
    }
    ++passed;
    if (*started) {
      next_peer_ += std::exchange(passed, 0);
    }
  }
  if (const std::uint64_t expired = engine_.take_missed_starts(); expired != 0) {
    notes_.push_back(model::count_of(expired, "job") + " expired without having started");
  }
  std::optional<std::uint64_t> idle =
      sooner(sooner(engine_.idle_ms(), scheduler_.idle_ms()), declared_ms);
  idle = sooner(sooner(idle, lease_ms), engine_.rate_wait_ms(begun_ms));
  const std::uint64_t now = engine_.elapsed_ms();
  for (JobPeer* peer : peers) {
    if (peer->paused_until_ms > now) {
      idle = sooner(idle, peer->paused_until_ms - now);
    }
  }
  note_progress(written && !unrecorded_.empty() ? unrecorded_.front().refusal : written);
  count_runs(peers);
  find_waits(peers);
  if (has_selected) {  // after its reply, a peer may have further requests waiting
    return 0;
  }
  return statistics_.stalled ? k_dispatch_pause_ms : idle;
}

}  // namespace varve::tay
