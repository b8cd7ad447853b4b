// SPDX-License-Identifier: MIT OR Apache-2.0
// The runs that outlast their server, because a worker on another machine holds a lease on them.
//
// 1. Before the first lease is granted, a synced note says how long leases may be.
// 2. While that note exists, each run gets a note of its owner. These are not synced, which would
//    double the syncs of a busy queue.
// 3. The next engine ends a run at once only if its note names a worker without a lease. Any other
//    run stays `executing` for the longest lease, so a lost note costs only time.
// 4. A function may outlive its run in the log, as after a cancellation. A run with a lock
//    therefore also notes its lease, and the next engine keeps that lock until the worker has
//    claimed its runs.
#include <tuple>

#include "tay/queue/job_engine.hpp"

namespace varve::tay {

void JobEngine::load_longest_lease() {
  const auto noted = errors_.find_times(NoteType::longest_lease, {});
  longest_lease_ms_ = noted.empty() ? 0 : noted.front();
}

Result<void> JobEngine::expect_lease(std::uint64_t lease_ms) {
  if (lease_ms <= longest_lease_ms_) {
    return {};
  }
  VARVE_TRY(errors_.put_times(NoteType::longest_lease, {}, {lease_ms}));
  VARVE_TRY(errors_.sync());
  longest_lease_ms_ = lease_ms;
  return {};
}

void JobEngine::expect_no_lease() {
  if (longest_lease_ms_ != 0 && inherited_.empty() && inherited_locks_.empty()) {
    longest_lease_ms_ = 0;
    std::ignore = errors_.put_times(NoteType::longest_lease, {}, {0});
  }
}

void JobEngine::note_owner(Index index, const RunOwner& owner) {
  if (longest_lease_ms_ != 0) {
    const Job& started = job(index);
    std::ignore = errors_.put_times(
        NoteType::run_owner, started.id,
        {started.attempted_at, owner.lease, owner.number, owner.interrupted ? 1U : 0U});
    if (owner.lease != 0 && lock_of(started) != nullptr) {
      std::ignore = errors_.put_times(NoteType::lock_lease, started.id, {owner.lease});
    }
  }
}

void JobEngine::inherit_lock(const Job& one) {
  const auto noted = errors_.find_times(NoteType::lock_lease, one.id);
  const bool may_run_on = longest_lease_ms_ != 0 && !noted.empty();
  if (may_run_on) {
    inherited_locks_.emplace(one.id, noted.front());
    inherited_locks_end_ms_ = elapsed_ms() + longest_lease_ms_;
  } else {
    errors_.forget(NoteType::lock_lease, one.id);
  }
  if (may_run_on || one.state == JobState::executing) {
    acquire_lock(one);
  }
}

void JobEngine::end_inherited_locks(std::uint64_t lease) {
  for (auto next = inherited_locks_.begin(); next != inherited_locks_.end();) {
    if (const auto [id, its_lease] = *next++; its_lease == lease) {
      inherited_locks_.erase(id);
      release_lock_if_ended(id);
    }
  }
}

bool JobEngine::inherit(const Job& one) {
  if (longest_lease_ms_ == 0) {
    return false;
  }
  RunOwner owner;
  if (const auto noted = errors_.find_times(NoteType::run_owner, one.id);
      noted.size() == 4 && noted[0] == one.attempted_at) {
    owner = {noted[1], noted[2], noted[3] != 0};
    if (owner.lease == 0) {
      return false;
    }
  }
  time_run(one.id, longest_lease_ms_);
  inherited_.emplace(one.id, owner);
  return true;
}

}  // namespace varve::tay
