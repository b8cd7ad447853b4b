// SPDX-License-Identifier: MIT OR Apache-2.0
// The ways in which the runs of workers end: by a report, or with the connection.
#include <algorithm>
#include <tuple>
#include <utility>

#include "base/shell_word.hpp"
#include "base/text_coding.hpp"
#include "io/disk_reserve.hpp"
#include "model/consequences.hpp"
#include "tay/payload/job_options.hpp"
#include "tay/payload/value_json.hpp"
#include "tay/queue/engine/run_count.hpp"
#include "tay/queue/server/job_protocol.hpp"

namespace varve::tay {

namespace {

using RunState = JobPeer::Run::State;

std::string reported_text(MapFields& error, std::string_view key) {
  return error.has(key) ? cut_text(error.text(key), k_max_reported_bytes) : "";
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

}  // namespace

JobProtocol::JobProtocol(JobEngine& engine, Scheduler& scheduler, std::string store_token,
                         bool crash_counts_as_attempt, ListenOptions options)
    : engine_(engine),
      scheduler_(scheduler),
      store_token_(std::move(store_token)),
      crash_counts_as_attempt_(crash_counts_as_attempt),
      options_(std::move(options)),
      draining_(!options_.starts_jobs || options_.is_stand_in),
      run_prefix_(base::to_hex(engine.new_id()) + '-'),
      worker_schedules_(engine, scheduler, notes_) {
  if (options_.is_stand_in) {
    engine.keep_timed_leases();
  }
  const auto held = std::ranges::count_if(engine.holds(), [&engine](const auto& hold) {
    const Job* const job = engine.jobs().find(hold.first);
    return job != nullptr && is_on_hold(engine.holds(), *job);
  });
  if (held != 0) {
    notes_.push_back("a salvage has held " +
                     model::count_of(static_cast<std::uint64_t>(held), "job") +
                     "; see `varve job list " + base::shell_word(engine.writer().owner().path()) +
                     " --held` and `varve job release`");
  }
  if (const std::size_t inherited = engine.inherited_runs().size(); inherited != 0) {
    notes_.push_back("keeping " + model::count_of(inherited, "running job") +
                     " for the workers of the previous server");
  }
}

void JobProtocol::time_out_inherited(const JobId& id, std::uint64_t started_at_ms,
                                     MapFields& terms) {
  const auto index = engine_.jobs().index_of(id);
  if (engine_.runs().inherited_owner(id) == nullptr ||
      engine_.job(index.value()).attempted_at != started_at_ms) {
    return;
  }
  JobPeer::Run run{id, engine_.shown(*index).execution};
  read_run_terms(terms, run);
  note_failure(id, "the run exceeded its timeout");
  end({run, Outcome::timeout});
}

std::optional<JobEngine::Index> JobProtocol::running(const JobPeer::Run& run) const {
  const auto index = engine_.jobs().index_of(run.job);
  return index && engine_.is_current_run(*index, run.execution) ? index : std::nullopt;
}

Result<void> JobProtocol::record(const Ending& ending) {
  const auto index = running(ending.run);
  if (!index) {
    return {};
  }
  if (!ending.result.empty()) {
    VARVE_TRY(engine_.complete(*index, ending.run.execution, ending.result));
  } else {
    VARVE_TRY(engine_.finish(*index, ending.run.execution, ending.outcome, ending.failure));
  }
  if (ending.outcome == Outcome::success) {
    note_success(engine_.job(*index));
    return {};
  }
  if (ending.again_now) {
    return engine_.retry(*index);
  }
  if (ending.outcome != Outcome::dependency_unavailable) {  // then the gate decides
    plan_retry(ending.run);
  }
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
    std::ignore = engine_.errors().put_note(
        run.job, PostponedNote{engine_.jobs().find(run.job)->attempted_at});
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
  const std::string type = reported_text(error, "type");
  note_failure(run.job, type + ": " + message, reported_text(error, "traceback"));
  if (type == "DependencyUnavailable") {
    return {run, engine_.jobs().find(run.job)->has_availability_key
                     ? Outcome::dependency_unavailable
                     : Outcome::worker_failure};
  }
  return {run, Outcome::worker_failure, Failure::raised};
}

void JobProtocol::set_state(JobPeer& peer, JobPeer::Run& run, RunState state) {
  peer.silent_runs -= run.state == RunState::silent ? 1 : 0;
  peer.silent_runs += state == RunState::silent ? 1 : 0;
  run.state = state;
  if (state != RunState::current) {  // a run that hangs must not keep the other suspects waiting
    quarantine_.end(peer.process, run.job);
  }
  if (state == RunState::overdue) {
    run.overdue_at_ms = engine_.attended_ms();
    engine_.note_function(run.job, peer.as_owner());
  }
  if (state == RunState::silent && peer.alone == run.job) {
    peer.alone.reset();
  }
}

// The caller removes the run.
void JobProtocol::release(JobPeer& peer, JobPeer::Run& run) {
  note_cancellation(run.job);  // the run may end before watch_runs() has seen that
  set_state(peer, run, RunState::current);
  quarantine_.end(peer.process, run.job);
  engine_.set_in_use(run.job, false);
  engine_.errors().forget(NoteType::run_owner, run.job);
  progress_.erase(run.job);
  runs_.erase(run.job);
  if (peer.alone == run.job) {
    peer.alone.reset();
  }
}

void JobProtocol::acknowledge(Request& request, JobPeer::Run& run) {
  request.peer.sends_started = true;
  if (!std::exchange(run.started, true) && running(run) && !request.peer.has_timed_lease()) {
    run.timeout_ms -= run.timeout_ms == k_nil ? 0 : std::min(run.timeout_ms, run.spent_ms);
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

void JobProtocol::end_as_reported(Request& request, const JobPeer::Run& run) {
  if (is_set(request.in, "skipped")) {  // the worker did not call the function
    const Job& job = engine_.job(running(run).value());
    const std::uint64_t runs = count_runs_of(job, engine_.errors(), engine_.terms()).runs;
    note_run_count(job, std::max<std::uint64_t>(runs, 1) - 1, engine_.errors());
  }
  Ending ending = ending_of(request, run);
  if (!ending.again_now) {
    suspects_.erase(run.job);
  }
  if (run.lost_workers != 0) {
    std::ignore = engine_.errors().put_note(run.job, LostWorkersNote{0});
  }
  end(std::move(ending));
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
  // The job of a lingering run is still executing if the disk is too full to record its end.
  const bool current =
      found != peer.runs.end() && found->second.state != RunState::silent && running(found->second);
  if (current && peer.is_varve) {
    read_run_terms(request.in, found->second);
  }
  if (found == peer.runs.end()) {
    peer.paused_until_ms = 0;
  } else if (request.message.type == "started") {
    acknowledge(request, found->second);
  } else {
    if (current) {
      end_as_reported(request, found->second);
    } else if (const auto facts = runs_.find(found->second.job);
               facts != runs_.end() && request.in.has("error")) {
      // An async function that has timed out shows where it was waiting.
      MapFields error(request.in.value("error"));
      amend_failure(facts->first, facts->second.attempt.started_at_ms, "",
                    reported_text(error, "traceback"), false);
    }
    if (peer.is_varve && is_set(request.in, "lingers")) {
      found->second.revoked = true;
      set_state(peer, found->second, RunState::overdue);  // which starts its hour
      set_state(peer, found->second, RunState::silent);
    } else {
      release(peer, found->second);
      peer.runs.erase(found);
    }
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
  if (run.timed_out || (peer.is_varve && !peer.has_timed_lease() && !run.stuck &&
                        engine_.elapsed_ms() - run.sent_at_ms >= run.timeout_ms)) {
    note_failure(run.job, "the run exceeded its timeout");
    return {run, Outcome::timeout};
  }
  using enum Quarantine::Company;
  const auto company =
      run.lost_workers >= k_suspect_level ? quarantine_.company(peer.process, run.job) : suspects;
  const bool was_alone =
      peer.is_varve ? run.must_run_alone() || company == none : peer.alone == run.job;
  note_failure(run.job, was_alone ? "the worker disconnected while it ran this job alone"
                                  : "the worker disconnected during the run");
  Ending failure{run, Outcome::worker_failure, Failure::died};
  if (crash_counts_as_attempt_) {
    return failure;
  }
  if (peer.is_varve) {
    // Stored, since a temporary server ends with its worker. A failure costs one more run.
    const std::uint64_t level = company == suspects ? run.lost_workers + 1 : k_alone_level;
    std::ignore =
        engine_.errors().put_note(run.job, LostWorkersNote{std::min(level, k_alone_level)});
  } else {
    suspects_.insert(run.job);
  }
  return was_alone ? failure : interruption;
}

void JobProtocol::disconnect(JobPeer& peer, bool lost) {
  if (peer.declaration != 0) {
    worker_schedules_.leave(std::exchange(peer.declaration, 0));
  }
  if (peer.lease) {
    await_return(peer);
  }
  give_back(peer, lost);
}

void JobProtocol::give_back(JobPeer& peer, bool lost) {
  if (!peer.runs.empty()) {
    std::erase_if(suspects_,
                  [this](const JobId& id) { return engine_.jobs().find(id) == nullptr; });
  }
  for (auto& [id, run] : std::exchange(peer.runs, {})) {
    if (run.state != RunState::silent && running(run)) {
      end(ending_at_disconnect(peer, run, lost));
    }
    release(peer, run);
  }
  if (const auto waiting = std::exchange(peer.alone, std::nullopt)) {
    engine_.set_in_use(*waiting, false);
  }
  declarations_.remove(std::exchange(peer.schedules, {}), engine_.elapsed_ms());
  peer.capacity = 0;
}

}  // namespace varve::tay
