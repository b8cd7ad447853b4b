// SPDX-License-Identifier: MIT OR Apache-2.0
// The runs that outlast their server, because a worker holds a lease on them.
//
// 1. Before the first timed lease is granted, a synced note says how long such leases may be. A
//    local lease needs no such note, because the kernel shows it (local_leases.hpp).
// 2. While there may be leases, each run gets a note of its owner. These are not synced, which
//    would double the syncs of a busy queue.
// 3. The next engine keeps a run `executing` until its worker claims it, or its owner is gone:
//
//      the note names            the owner is gone
//      a worker without a lease  at once
//      a local lease             when no process holds that
//      a timed lease             after the longest lease
//      nothing, being lost       after the longest lease, and when every local lease that is still
//                                held has claimed its runs
//
// 4. A function may outlive its run in the log, as after a cancellation. A second note then keeps
//    its job and those that wait for it from starting, and its lock from being free, by the same
//    table.
#include <tuple>

#include "tay/queue/engine/job_engine.hpp"

namespace varve::tay {

namespace {

// The `flags` of a RunOwnerNote and a FunctionOwnerNote.
constexpr std::uint64_t k_owner_interrupted_flag = 1;
constexpr std::uint64_t k_owner_local_flag = 2;
constexpr std::uint64_t k_owner_stops_jobs_flag = 4;
constexpr unsigned k_owner_process_shift = 32;

std::uint64_t flags_of(const RunOwner& owner) {
  return (owner.interrupted ? k_owner_interrupted_flag : 0) |
         (owner.is_local ? k_owner_local_flag : 0) |
         (owner.stops_jobs ? k_owner_stops_jobs_flag : 0) |
         std::uint64_t{owner.process_id} << k_owner_process_shift;
}

RunOwner noted_owner(std::uint64_t lease, std::uint64_t number, std::uint64_t flags) {
  return {lease,
          number,
          (flags & k_owner_interrupted_flag) != 0,
          (flags & k_owner_local_flag) != 0,
          (flags & k_owner_stops_jobs_flag) != 0,
          static_cast<std::uint32_t>(flags >> k_owner_process_shift)};
}

}  // namespace

void JobEngine::load_leases() {
  std::ignore = errors_.load(&jobs_);  // reported when an error is to be stored
  longest_lease_ms_ = errors_.find_note<LongestLeaseNote>({}).value_or(LongestLeaseNote()).lease_ms;
  timed_leases_end_ms_ = longest_lease_ms_ == 0 ? 0 : attended_ms() + longest_lease_ms_;
  expects_local_leases_ = lease_probe_(1, k_local_leases_end);
  for (const Id& id : errors_.keys_of(NoteType::function_owner)) {
    const auto noted = errors_.find_note<FunctionOwnerNote>(id);
    const RunOwner owner = noted ? noted_owner(noted->lease, 0, noted->flags) : RunOwner();
    if (owner.lease != 0 && may_return(owner)) {
      runs_.inherit_function(id, owner);
      update_waits(id, jobs_.find(id));
    } else {
      errors_.forget(NoteType::function_owner, id);
    }
  }
}

Result<void> JobEngine::expect_lease(std::uint64_t lease_ms) {
  if (lease_ms <= longest_lease_ms_) {
    return {};
  }
  VARVE_TRY(errors_.put_note({}, LongestLeaseNote{lease_ms}));
  VARVE_TRY(errors_.sync());
  longest_lease_ms_ = lease_ms;
  return {};
}

void JobEngine::keep_timed_leases() {
  if (timed_leases_end_ms_ != 0) {
    timed_leases_end_ms_ = k_nil;
  }
}

void JobEngine::expect_no_lease() {
  if (longest_lease_ms_ != 0 && !runs_.has_inheritance()) {
    longest_lease_ms_ = 0;
    std::ignore = errors_.put_note({}, LongestLeaseNote{0});
  }
}

void JobEngine::note_owner(Index index, const RunOwner& owner) {
  if (longest_lease_ms_ == 0 && !expects_local_leases_) {
    return;
  }
  const Job& started = job(index);
  std::ignore = errors_.put_note(
      started.id, RunOwnerNote{started.attempted_at, owner.lease, owner.number, flags_of(owner)});
  // Already now, because the job may be cancelled while no server runs.
  if (lock_of(started) != nullptr) {
    note_function(started.id, owner);
  }
}

void JobEngine::note_function(const Id& id, const RunOwner& owner) {
  if (owner.lease != 0) {
    std::ignore = errors_.put_note(id, FunctionOwnerNote{owner.lease, flags_of(owner)});
  }
}

void JobEngine::keep_function(const Job& one) {
  if (one.state != JobState::executing || !runs_.is_free(one.id)) {
    return;
  }
  if (const auto noted = errors_.find_note<RunOwnerNote>(one.id);
      noted && noted->attempted_at == one.attempted_at && noted->lease != 0) {
    const RunOwner owner = noted_owner(noted->lease, 0, noted->flags);
    runs_.inherit_function(one.id, owner);
    note_function(one.id, owner);
  }
}

bool JobEngine::may_return(const RunOwner& owner) {
  if (owner.is_local) {
    return is_lease_held(owner.lease);
  }
  if (attended_ms() < timed_leases_end_ms_) {
    return true;
  }
  if (owner.lease != 0) {
    return false;
  }
  // The owner is unknown, so any lease between those that have resumed may have the run.
  std::uint64_t from = 1;
  for (const std::uint64_t resumed : resumed_leases_) {
    if (lease_probe_(from, resumed)) {
      return true;
    }
    from = resumed + 1;
  }
  return lease_probe_(from, k_local_leases_end);
}

bool JobEngine::inherit(const Job& one) {
  RunOwner owner;
  if (const auto noted = errors_.find_note<RunOwnerNote>(one.id);
      noted && noted->attempted_at == one.attempted_at) {
    owner = noted_owner(noted->lease, noted->number, noted->flags);
    if (owner.lease == 0) {
      return false;
    }
  }
  if (!may_return(owner)) {
    return false;
  }
  runs_.unwatch(one.id);  // a full disk may have made settle() begin again
  runs_.inherit_run(one.id, owner);
  return true;
}

void JobEngine::end_inherited_functions(const std::function<bool(const RunOwner&)>& has_ended) {
  for (const auto& [id, owner] : runs_.inherited_functions()) {
    if (has_ended(owner)) {
      runs_.end_inherited_function(id);
      set_in_use(id, runs_.is_in_use(id));  // which frees the job, unless it was claimed
    }
  }
}

void JobEngine::note_resumption(std::uint64_t lease) {
  if (runs_.has_inherited_runs() && lease < k_local_leases_end) {
    resumed_leases_.insert(lease);
  }
  end_inherited_functions([lease](const RunOwner& owner) { return owner.lease == lease; });
}

Result<void> JobEngine::end_abandoned_runs() {
  if (!runs_.has_inheritance() || attended_ms() < check_owners_at_ms_) {
    return {};
  }
  const std::uint64_t now = attended_ms();
  // Thousands of async jobs may share one lease.
  std::map<std::uint64_t, bool> gone;
  const auto is_gone = [&](const RunOwner& owner) {
    const auto [known, is_new] = gone.try_emplace(owner.lease);
    if (is_new) {
      known->second = !may_return(owner);
    }
    return known->second;
  };
  for (const auto& [id, owner] : runs_.inherited_runs()) {
    if (is_gone(owner)) {
      // An executing job never expires, so it is still in the table.
      const Index index = jobs_.index_of(id).value();
      VARVE_TRY(finish(index, run_name(job(index)), crash_outcome_, Failure::died));
    }
  }
  end_inherited_functions(is_gone);
  check_owners_at_ms_ = now + k_lease_probe_interval_ms;
  if (now < timed_leases_end_ms_) {
    check_owners_at_ms_ = std::min(check_owners_at_ms_, timed_leases_end_ms_);
  }
  return {};
}

}  // namespace varve::tay
