// SPDX-License-Identifier: MIT OR Apache-2.0
// Leases, under which a worker's runs outlast its connection and its server. Only the end of the
// lease interrupts them. bindings/python/varve/tasks/_lease.py is the worker's side.
//
//   lease  for a worker        ends                       a timeout is noticed by
//   timed  on another machine  unless it is renewed       the worker, which says `timed_out`
//   local  on this machine     with the worker's process  the server, once the run is claimed
//
// Behind a proxy, a closed connection does not mean that the worker has died, and an open one does
// not mean that it lives. Its result may also be waiting on the other side of a broken link. Such a
// worker stops its runs before their lease ends. local_leases.hpp shows that a local one lives.
//
// 1. `hello` names a timed lease, or `hold_lease` a local one, and takes it from any earlier
//    connection. The worker waits for the reply, so nothing that it sent on an earlier connection
//    can arrive after the next steps.
// 2. `claim_run` names each run that the worker has, and the worker repeats its reports. A new
//    server learns of the run in this way (inherited_runs.cpp).
// 3. `resume` has the number of the last run that the worker received. Later ones are sent again.
// 4. `renew` extends a timed lease, and `end_lease` ends it when the worker's process has ended.
//
// No timed lease runs out under a stand-in, which its worker may be unable to reach.
#include <algorithm>
#include <charconv>
#include <utility>

#include "base/assert.hpp"
#include "tay/payload/job_options.hpp"
#include "tay/queue/server/job_protocol.hpp"

namespace varve::tay {

namespace {

// Bounds the time for which the jobs of a dead worker wait.
constexpr std::uint64_t k_max_lease_ms = 3'600'000;

Result<void> require_lease(const JobPeer& peer, const MapFields& in) {
  if (!peer.lease || !in.good()) {
    return bad_call("invalid_lease",
                    "this request needs a `lease` in `hello`, and all its members");
  }
  return {};
}

}  // namespace

RunOwner JobPeer::as_owner() const {
  RunOwner out;
  out.lease = lease ? lease->id : 0;
  out.is_local = lease && lease->is_local();
  out.stops_jobs = stops_jobs;
  std::from_chars(process.data(), process.data() + process.size(), out.process_id);
  return out;
}

Result<void> JobProtocol::grant_lease(Request& request) {
  MapFields& in = request.in;
  JobPeer& peer = request.peer;
  const std::uint64_t id = in.integer("lease", 1);
  const std::uint64_t duration_ms = in.integer("lease_ms", 1, k_max_lease_ms);
  if (!in.good() || !is_given(in, "store") || in.text("mode") == "client") {
    return bad_call("invalid_lease",
                    "a `lease` is a positive integer, and needs `store`, a worker's `mode`, and "
                    "`lease_ms` from 1 to 3600000");
  }
  // Workers must be able to drain a queue that has filled its disk.
  if (const auto stored = engine_.expect_lease(duration_ms); !stored) {
    notes_.push_back("a lease was not stored, so a restart of the server may repeat its jobs: " +
                     stored.error().text());
  }
  give_lease(peer, {id, duration_ms, engine_.attended_ms() + duration_ms});
  return {};
}

Result<Json> JobProtocol::hold_lease(Request& request) {
  JobPeer& peer = request.peer;
  const std::uint64_t id = request.in.integer("lease", 1, k_local_leases_end - 1);
  if (!request.in.good() || !peer.is_varve || peer.capacity == 0 || peer.lease || peer.is_evicted ||
      !peer.runs.empty() || !engine_.is_lease_held(id)) {
    return bad_call(
        "invalid_lease",
        "`hold_lease` needs a worker without a lease or runs, which has locked the byte "
        "of its `lease` in the file that came with the reply to `hello`");
  }
  engine_.expect_local_lease();
  give_lease(peer, {id, 0, k_nil});
  return Json::object();
}

void JobProtocol::give_lease(JobPeer& peer, const JobPeer::Lease& lease) {
  if (const auto known = leases_.find(lease.id); known != leases_.end()) {
    move_lease(*known->second, peer);
    absent_.erase(lease.id);
  }
  peer.lease = lease;
  leases_[lease.id] = &peer;
  for (auto& [execution_id, run] : peer.runs) {
    run.claimed = false;
    run.revoked = run.is_told_to_stop = false;  // `cancel_execution` may have been lost
  }
}

void JobProtocol::move_lease(JobPeer& from, JobPeer& to) {
  VARVE_ASSERT(from.lease && to.runs.empty());
  to.lease = std::exchange(from.lease, std::nullopt);
  to.runs = std::exchange(from.runs, {});
  to.silent_runs = std::exchange(from.silent_runs, 0);
  from.capacity = 0;
  from.is_evicted = true;
  leases_[to.lease->id] = &to;
}

void JobProtocol::await_return(JobPeer& peer) {
  JobPeer& absent = absent_[peer.lease->id];
  absent.is_varve = absent.sends_started = true;
  absent.process = peer.process;
  absent.host = peer.host;
  move_lease(peer, absent);
  if (absent.lease->is_local()) {
    absent.lease->ends_at_ms = 0;  // most likely it has died
  }
}

void JobProtocol::revoke_lease(JobPeer& peer) {
  const std::uint64_t id = peer.lease->id;
  give_back(peer, true);
  peer.lease.reset();
  peer.is_evicted = true;
  leases_.erase(id);
  absent_.erase(id);  // which may be `peer`
}

std::optional<std::uint64_t> JobProtocol::watch_leases() {
  std::optional<std::uint64_t> wait_ms;
  const std::uint64_t now = engine_.attended_ms();
  for (auto next = leases_.begin(); next != leases_.end();) {
    JobPeer& peer = *(next++)->second;
    JobPeer::Lease& lease = *peer.lease;
    if (lease.is_local() && now >= lease.ends_at_ms && !peer.runs.empty() &&
        engine_.is_lease_held(lease.id)) {
      lease.ends_at_ms = now + k_lease_probe_interval_ms;
    }
    if (options_.is_stand_in && !lease.is_local()) {
      continue;
    }
    if (now < lease.ends_at_ms) {
      wait_ms = sooner(wait_ms, lease.ends_at_ms - now);
      continue;
    }
    if (!lease.is_local() && !peer.runs.empty()) {
      notes_.push_back("the lease of the worker process " +
                       peer.process.substr(0, peer.process.find(':')) + " on " + peer.host +
                       " has ended, so its jobs count as interrupted");
    }
    watch_runs(peer);
    for (auto& [id, run] : peer.runs) {
      // On another machine, a job may have killed its worker before `started` had left.
      run.started = run.started || !lease.is_local();
    }
    revoke_lease(peer);
  }
  for (auto& [id, peer] : absent_) {
    watch_runs(peer);
    peer.output.clear();
  }
  if (std::ranges::none_of(leases_,
                           [](const auto& one) { return one.second->has_timed_lease(); })) {
    engine_.expect_no_lease();
  }
  return wait_ms;
}

JobPeer::Run& JobProtocol::adopt(JobPeer& peer, std::string_view id, JobEngine::Index index) {
  const Job job = engine_.shown(index);
  JobPeer::Run& run = peer.runs[std::string(id)];
  run.job = job.id;
  run.reservation = id;
  run.sent_at_ms = engine_.elapsed_ms();
  run.timeout_ms = k_nil;  // until `started`
  engine_.set_in_use(job.id, true);
  note_run(peer, job);
  const RunOwner* const inherited = engine_.runs().inherited_owner(job.id);
  if (inherited == nullptr) {
    engine_.acquire_lock(job);  // in case its note was lost
    set_state(peer, run, JobPeer::Run::State::overdue);
    return run;
  }
  run.execution = job.execution;
  run.owner = *inherited;
  run.lost_workers = lost_workers(job.id);
  engine_.time_run(job.id, k_nil);
  quarantine_.begin(peer.process, job.id, run.lost_workers);
  return run;
}

// A run that has ended in the log, as by a timeout, is kept too: it holds its job until its report.
Result<Json> JobProtocol::claim_run(Request& request) {
  JobPeer& peer = request.peer;
  const std::string_view id = request.in.text("execution_id");
  const auto job_id = job_id_of(request.in.text("job_id"));
  const std::uint64_t attempted_at = request.in.time("attempted_at");
  const std::uint64_t number = is_given(request.in, "number") ? request.in.integer("number") : 0;
  const std::uint64_t spent_ms = is_given(request.in, "spent_ms") ? request.in.time("spent_ms") : 0;
  request.in.require(job_id.has_value());
  VARVE_TRY(require_lease(peer, request.in));
  if (const auto known = peer.runs.find(id); known != peer.runs.end()) {
    known->second.claimed = true;
    return std::move(Json::object().set("kept", true));
  }
  const auto index = engine_.jobs().index_of(*job_id);
  bool kept = index && !engine_.runs().is_in_use(*job_id);
  if (kept && engine_.job(*index).state == JobState::executing) {
    const RunOwner* const owner = engine_.runs().inherited_owner(*job_id);
    // The number distinguishes a retry that began in the same millisecond.
    kept = owner != nullptr && engine_.job(*index).attempted_at == attempted_at &&
           (number == 0 || owner->number == 0 || owner->number == number);
  }
  if (kept) {
    adopt(peer, id, *index).spent_ms = spent_ms;
  }
  return std::move(Json::object().set("kept", kept));
}

Result<Json> JobProtocol::resume(Request& request) {
  JobPeer& peer = request.peer;
  const std::uint64_t received = request.in.integer("received");
  VARVE_TRY(require_lease(peer, request.in));
  for (const auto& [job, owner] : engine_.inherited_runs()) {
    if (owner.lease == peer.lease->id) {
      const std::string id = run_prefix_ + std::to_string(++statistics_.runs_started);
      adopt(peer, id, engine_.jobs().index_of(job).value()).claimed = false;
    }
  }
  std::map<std::uint64_t, std::string> unsent;  // execution ids, in the order of their numbers
  for (auto next = peer.runs.begin(); next != peer.runs.end();) {
    const auto at = next++;
    JobPeer::Run& run = at->second;
    if (std::exchange(run.claimed, true)) {
      continue;
    }
    if (run.owner.number > received && running(run)) {
      unsent.emplace(run.owner.number, at->first);
      continue;
    }
    // If the run is still current, an earlier server accepted its report but could not store it.
    end({{run.job, run.execution}, Outcome::interrupted, Failure::died});
    release(peer, run);
    peer.runs.erase(at);
  }
  peer.lease->last_run = unsent.empty() ? received : unsent.rbegin()->first;
  for (const auto& [number, id] : unsent) {
    JobPeer::Run& run = peer.runs.at(id);
    run.sent_at_ms = engine_.elapsed_ms();
    const auto copy = engine_.copy(running(run).value());
    if (!copy || !send_run(peer, id, run, job_info(*copy))) {
      end({run, Outcome::interrupted, Failure::died});  // its next start reports the reason
      release(peer, run);
      peer.runs.erase(id);
    }
  }
  peer.lease->resumed = true;
  engine_.note_resumption(peer.lease->id);
  return Json::object();
}

Result<Json> JobProtocol::renew(Request& request) {
  VARVE_TRY(require_lease(request.peer, request.in));
  if (request.peer.has_timed_lease()) {
    request.peer.lease->ends_at_ms = engine_.attended_ms() + request.peer.lease->duration_ms;
  }
  return Json::object();
}

Result<Json> JobProtocol::timed_out(Request& request) {
  const auto found = request.peer.runs.find(request.in.text("execution_id"));
  VARVE_TRY(require_lease(request.peer, request.in));
  const bool current = found != request.peer.runs.end() && running(found->second);
  if (current) {
    found->second.timed_out = true;
    engine_.time_run(found->second.job, 0);
  }
  return std::move(Json::object().set("stale", !current));
}

Result<Json> JobProtocol::end_lease(Request& request) {
  VARVE_TRY(require_lease(request.peer, request.in));
  revoke_lease(request.peer);
  return Json::object();
}

}  // namespace varve::tay
