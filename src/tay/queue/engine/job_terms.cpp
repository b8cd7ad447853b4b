// SPDX-License-Identifier: MIT OR Apache-2.0
// The locks and expiries of a JobEngine's jobs.
//
// A job takes its lock when it starts. It keeps the lock for as long as it is executing or in use,
// and thus until its function is known to have ended, even after a timeout or a cancellation. After
// its first crash, it also keeps its turn. After the second it does not, because it may be the
// cause. Skipping its backoff would not keep the turn, since the worker that is free may take only
// a later job's task.
//
// An expiry applies until the job's first start, and not after a retry by hand, which begins a new
// cycle. The format discards only jobs that have run, so an expired job's attempts are logged as
// failed. Its terms say so first, or a crash between those records would let it run after all.
#include <algorithm>
#include <tuple>
#include <utility>

#include "base/text_coding.hpp"
#include "tay/queue/engine/job_engine.hpp"

namespace varve::tay {

bool may_expire(const Job& job, const JobTerms& terms) {
  return terms.expires_at_ms != k_nil && job.cycle == 1 &&
         (job.attempted_at == k_nil || terms.has_expired);
}

std::uint64_t expiry_of(const Event& insertion, const JobTerms& terms) {
  return terms.expires_after_ms == k_nil
             ? terms.expires_at_ms
             : std::min(std::max(insertion.due_at, insertion.at) + terms.expires_after_ms,
                        k_time_max);
}

Result<void> JobEngine::load_terms() {
  VARVE_TRY(terms_->load());
  VARVE_TRY(terms_->check());
  std::ignore = terms_->renew();  // the next entry tries again
  for (Index i = 0; i < jobs_.size(); ++i) {
    const Job& one = job(i);
    if (one.definition_nodes > k_max_sdk_items) {
      // A definition that cannot be read is reported when the job is to start.
      if (const auto stored = definition(i); stored && has_long_collection(*stored)) {
        long_lists_.insert(one.id);
      }
    }
    if (one.state == JobState::executing || !runs_.is_free(one.id)) {
      acquire_lock(one);
    }
    if (terms_->find(one) != nullptr &&
        (one.state == JobState::available || one.state == JobState::retryable)) {
      unlist(i);
      list(i);
    }
  }
  return {};
}

Result<void> JobEngine::store_terms(const Event& insertion, JobTerms terms) {
  VARVE_TRY(require_store_v2("locks, expiries or a job's own timeout"));
  terms.expires_at_ms = expiry_of(insertion, terms);
  terms.expires_after_ms = k_nil;
  return terms_->put(insertion.job_id, insertion.at, terms);
}

const std::string* JobEngine::lock_of(const Job& one) const {
  const JobTerms* const terms = terms_->find(one);
  return terms != nullptr && !terms->lock.empty() ? &terms->lock : nullptr;
}

const Id* JobEngine::lock_holder(const Job& one) const {
  const std::string* const key = lock_of(one);
  return key != nullptr ? locks_.holder_of(*key) : nullptr;
}

// A job in use may start under the lock of its own earlier run; see (*) in job_protocol.hpp.
bool JobEngine::is_locked_out(const Job& one) const {
  const Id* const holder = lock_holder(one);
  return holder != nullptr && (*holder != one.id || !runs_.is_in_use(one.id));
}

void JobEngine::change_lock(const std::string& key, const std::function<void()>& change) {
  for (const Index index : locks_.candidates(key)) {
    leave_indexes(index);
  }
  change();
  for (const Index index : locks_.candidates(key)) {
    enter_indexes(index);
  }
}

void JobEngine::acquire_lock(const Job& one) {
  if (const std::string* const key = lock_of(one)) {
    change_lock(*key, [&] { locks_.acquire(*key, one.id); });
  }
}

void JobEngine::release_if_ended(const Id& id) {
  const std::string* const key = locks_.held_by(id);
  const bool is_noted = errors_.contains(NoteType::function_owner, id);
  if ((key == nullptr && !is_noted) || !runs_.is_free(id)) {
    return;
  }
  if (const Job* const one = jobs_.find(id); one != nullptr && one->state == JobState::executing) {
    return;
  }
  if (key != nullptr) {
    change_lock(std::string(*key), [&] { locks_.release(id); });
  }
  if (is_noted) {
    std::ignore = errors_.clear_note(NoteType::function_owner, id);
    errors_.forget(NoteType::function_owner, id);
  }
}

void JobEngine::note_crash(const Job& one) {
  if (lock_of(one) == nullptr) {
    return;
  }
  const auto noted = errors_.find_note<CrashesNote>(one.id);
  const bool has_earlier = noted && noted->attempted_at >= one.inserted_at;
  if (has_earlier && noted->attempted_at == one.attempted_at) {
    return;  // the log has refused or lost this end before
  }
  const std::uint64_t crashes = has_earlier ? noted->crashes + 1 : 1;
  std::ignore = errors_.put_note(one.id, CrashesNote{one.attempted_at, crashes});
}

bool JobEngine::keeps_its_turn(const Job& one) const {
  const bool waits = one.state == JobState::retryable || one.state == JobState::available;
  // A closed gate may wait for a later job of the same lock.
  return waits && !one.has_availability_key && one.attempted_at != k_nil &&
         lock_of(one) != nullptr && !is_on_hold(holds_, one) && !waits_for_jobs(one) &&
         errors_.find_note<CrashesNote>(one.id) == CrashesNote{one.attempted_at, 1};
}

std::vector<JobEngine::Index> JobEngine::older_with_same_lock(Index index) const {
  const std::string* const key = lock_of(job(index));
  std::vector<Index> out = key != nullptr ? locks_.candidates(*key) : std::vector<Index>();
  out.erase(std::ranges::find(out, index), out.end());
  return out;
}

Result<void> JobEngine::check_turn(Index index) const {
  if (!is_terminal(job(index).state) && waits_for_jobs(job(index))) {
    return bad_call("invalid_transition",
                    "the job waits for other jobs, which `varve job show` names");
  }
  if (is_locked_out(job(index))) {
    return bad_call("invalid_transition",
                    "the job " + base::to_hex(*lock_holder(job(index))) + " holds this job's lock");
  }
  return {};
}

bool JobEngine::has_expired(Index index) const {
  const JobTerms* const terms = terms_->find(job(index));
  return terms != nullptr && may_expire(job(index), *terms) &&
         (terms->has_expired || terms->expires_at_ms <= now_ms());
}

Result<void> JobEngine::give_up(Index index) {
  const bool timed_out = job(index).diagnostic == k_code_timeout;
  const auto failure = static_cast<Failure>(job(index).diagnostic);
  giving_up_ = !job(index).retries_forever &&
               job(index).max_attempts - job(index).attempt <= k_max_forfeited_attempts;
  while (giving_up_) {
    giving_up_ = job(index).state == JobState::retryable && retry(index) && start(index) &&
                 finish(index, run_name(job(index)),
                        timed_out ? Outcome::timeout : Outcome::worker_failure, failure);
  }
  if (job(index).state == JobState::discarded) {
    return {};
  }
  return cancel(index);
}

Result<void> JobEngine::fail_without_run(Index index) {
  giving_up_ = true;
  const Result<void> started = start(index);
  giving_up_ = false;
  VARVE_TRY(started);
  time_run(job(index).id, 0);  // so that the run also ends if the disk refuses the next record
  return finish(index, run_name(job(index)), Outcome::worker_failure, Failure::returned_error);
}

Result<void> JobEngine::forfeit(Index index) {
  const Job& one = job(index);
  if (JobTerms terms = *terms_->find(one); !std::exchange(terms.has_expired, true)) {
    // Workers must be able to drain a queue that has filled its disk.
    VARVE_TRY(io::with_reserve(writer_.owner().root(), k_snapshot_frame_bytes,
                               [&] { return terms_->put(one.id, one.inserted_at, terms); }));
  }
  const Result<void> failed = fail_without_run(index);
  if (one.state != JobState::available) {
    ++missed_starts_;
    std::ignore =
        errors_.put(one, {"the job expired before it started", "", one.attempt, now_ms()});
  }
  VARVE_TRY(failed);
  if (one.state == JobState::retryable) {
    return give_up(index);
  }
  return {};
}

Result<void> JobEngine::forfeit_expired(std::uint64_t max_jobs) {
  for (;
       max_jobs != 0 && !start_deadlines_.empty() && has_expired(start_deadlines_.begin()->second);
       --max_jobs) {
    VARVE_TRY(forfeit(start_deadlines_.begin()->second));
  }
  return {};
}

}  // namespace varve::tay
