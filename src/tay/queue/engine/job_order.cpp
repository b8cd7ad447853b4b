// SPDX-License-Identifier: MIT OR Apache-2.0
// Which of a JobEngine's jobs runs next.
#include <algorithm>
#include <limits>

#include "tay/queue/engine/job_engine.hpp"

namespace varve::tay {

bool JobEngine::is_listed(const Job& job) const {
  return job.state != JobState::available || (runs_.is_free(job.id) && !is_on_hold(holds_, job) &&
                                              is_admitted(job) && !waits_for_jobs(job));
}

ReadyIndex JobEngine::make_index(ReadyIndex::Kind kind, std::optional<bool> long_lists) const {
  ReadyIndex out(kind);
  const auto is_offered = [this](Index index) {
    const std::string* const key =
        job(index).state == JobState::available ? lock_of(job(index)) : nullptr;
    return key == nullptr || std::ranges::count(locks_.candidates(*key), index) != 0;
  };
  for (Index i = 0; i < jobs_.size(); ++i) {
    if ((!long_lists || has_long_list(job(i)) == *long_lists) && is_listed(job(i)) &&
        is_offered(i)) {
      out.add(jobs_.jobs(), i);
    }
  }
  return out;
}

void JobEngine::enter_indexes(Index index) {
  for (std::optional<ReadyIndex>* one :
       {&waiting_, &by_queue_, has_long_list(job(index)) ? &long_by_worker_ : &by_worker_}) {
    if (*one) {
      (*one)->add(jobs_.jobs(), index);
    }
  }
}

void JobEngine::leave_indexes(Index index) {
  for (std::optional<ReadyIndex>* one : {&waiting_, &by_queue_, &by_worker_, &long_by_worker_}) {
    if (*one) {
      (*one)->remove(jobs_.jobs(), index);
    }
  }
}

void JobEngine::list(Index index) {
  const bool is_first = keeps_its_turn(job(index));
  if (is_first) {
    const std::string& key = *lock_of(job(index));
    change_lock(key, [&] { locks_.reserve(key, {job(index), index, false, true}); });
  }
  if (const std::uint64_t due = due_ms(job(index)); due != job(index).eligible_at) {
    deferred_.emplace(due, index);
    deferred_until_.emplace(index, due);
    return;
  }
  const Job& one = job(index);
  if (!is_listed(one)) {
    return;
  }
  const JobTerms* const terms = one.state == JobState::available ? terms_->find(one) : nullptr;
  if (terms != nullptr && may_expire(one, *terms)) {
    start_deadlines_.emplace(terms->expires_at_ms, index);
  }
  if (terms != nullptr && !terms->lock.empty()) {
    const LockTable::Waiter waiter(one, index, has_long_list(one), is_first);
    change_lock(terms->lock, [&] { locks_.add(terms->lock, waiter); });
  } else {
    enter_indexes(index);
  }
}

void JobEngine::unlist(Index index) {
  if (const auto until = deferred_until_.extract(index)) {
    deferred_.erase({until.mapped(), index});
  }
  const Job& one = job(index);
  const std::string* const reserved = locks_.reserved_by(index);
  const bool is_first = reserved != nullptr;
  if (is_first) {
    change_lock(std::string(*reserved), [&] { locks_.end_reservation(index); });
  }
  const JobTerms* const terms = one.state == JobState::available ? terms_->find(one) : nullptr;
  if (terms != nullptr) {
    start_deadlines_.erase({terms->expires_at_ms, index});
  }
  if (terms != nullptr && !terms->lock.empty()) {
    const LockTable::Waiter waiter(one, index, has_long_list(one), is_first);
    change_lock(terms->lock, [&] { locks_.remove(terms->lock, waiter); });
  } else {
    leave_indexes(index);
  }
}

void JobEngine::set_in_use(const Id& id, bool is_used) {
  if (is_used) {
    runs_.begin_use(id);
  } else {
    runs_.end_use(id);
    if (const Job* const one = jobs_.find(id);
        one == nullptr || one->state != JobState::executing) {
      const std::uint64_t now = elapsed_ms();
      for (auto& [queue, gate] : gates_) {  // a job that has expired no longer names its queue
        gate.end(id, now);
      }
    }
    release_if_ended(id);
  }
  const auto index = jobs_.index_of(id);
  if (index) {
    unlist(*index);
    list(*index);
  }
  update_waits(id, index ? &job(*index) : nullptr);
}

const ReadyIndex& JobEngine::by_queue() {
  if (!by_queue_) {
    by_queue_ = make_index(ReadyIndex::Kind::by_queue);
  }
  return *by_queue_;
}

const ReadyIndex& JobEngine::by_worker() {
  if (!by_worker_) {
    by_worker_ = make_index(ReadyIndex::Kind::by_worker_and_queue, false);
    long_by_worker_ = make_index(ReadyIndex::Kind::by_worker_and_queue, true);
  }
  return *by_worker_;
}

std::uint64_t JobEngine::oldest_ready_ms() {
  std::uint64_t out = k_nil;
  const auto consider = [&](Index index) {
    if (const QueueGate* const gate = gate_of(job(index));
        gate == nullptr || !gate->policy().paused) {
      out = std::min(out, jobs_.ready_at(job(index)));
    }
  };
  if (by_worker_) {
    std::ranges::for_each(first_ready_of_each(), consider);
  } else {
    by_queue().for_each_first(0, k_u64_max, consider);
  }
  return out;
}

std::optional<std::pair<std::uint64_t, JobEngine::Index>> JobEngine::first_waiting() const {
  const auto first = waiting_->first(0, 0);
  if (!deferred_.empty() && (!first || deferred_.begin()->first < job(*first).eligible_at)) {
    return *deferred_.begin();
  }
  return first ? std::optional(std::pair(job(*first).eligible_at, *first)) : std::nullopt;
}

Result<std::optional<JobEngine::Index>> JobEngine::next_ready(std::string_view queue_key) {
  VARVE_TRY(make_due_available());
  do {  // either may leave work for the other
    VARVE_TRY(follow_predecessors());
    VARVE_TRY(forfeit_expired());
  } while (!stopping_.empty());
  const auto queue = jobs_.text_index(queue_key);
  const auto first = queue ? by_queue().first(*queue, *queue) : std::nullopt;
  return first && start_wait_ms(job(*first)) == 0 ? first : std::nullopt;
}

std::optional<std::uint64_t> JobEngine::idle_ms(std::string_view queue_key) {
  const auto queue = jobs_.text_index(queue_key);
  const auto first = queue ? by_queue().first(*queue, *queue) : std::nullopt;
  const std::uint64_t wait = first ? start_wait_ms(job(*first)) : k_nil;
  return wait == k_nil ? idle_ms() : sooner(wait, idle_ms());
}

std::vector<JobEngine::Index> JobEngine::first_ready_of_each() {
  std::vector<Index> out;
  const auto take = [&out](Index index) { out.push_back(index); };
  by_worker().for_each_first(0, k_u64_max, take);
  long_by_worker_->for_each_first(0, k_u64_max, take);
  return out;
}

bool JobEngine::may_run(const JobDemand& demand, const Job& one) {
  return (demand.all_tasks || demand.tasks.contains(jobs_.text(one.worker))) &&
         (demand.queues.empty() || demand.queues.contains(jobs_.text(one.queue))) &&
         (demand.takes_long_lists || !has_long_list(one)) && start_wait_ms(one) == 0 &&
         !is_locked_out(one) && is_admitted(one) && !waits_for_jobs(one);
}

std::optional<JobEngine::Index> JobEngine::first_ready_for(const JobDemand& demand) {
  constexpr std::uint32_t k_last_queue = std::numeric_limits<std::uint32_t>::max();
  const ReadyIndex& ready = by_worker();
  const std::uint32_t next_queue = demand.last_queue + 1;
  const auto rank = [&](const Job& one) {
    const QueueGate* const gate = gate_of(one);
    // The difference wraps around, which puts the queues before `next_queue` last.
    return std::pair(-std::int64_t{gate != nullptr ? gate->policy().priority : 0},
                     one.queue - next_queue);
  };
  std::optional<Index> best;
  decltype(rank(Job())) best_rank;
  // Returns whether no job of the same task in a later turn can precede the best one.
  const auto consider = [&](Index index) {
    const Job& one = job(index);
    const auto own = rank(one);
    if ((!best || own < best_rank || (own == best_rank && runs_before(one, job(*best)))) &&
        may_run(demand, one)) {
      best = index;
      best_rank = own;
    }
    return best && best_rank <= std::pair(-top_priority_, own.second);
  };
  const auto consider_task = [&](std::uint32_t worker) {
    const std::uint64_t turn = ReadyIndex::group(worker, next_queue);
    if (!ready.any_first(turn, ReadyIndex::group(worker, k_last_queue), consider) &&
        next_queue != 0) {
      ready.any_first(ReadyIndex::group(worker, 0), turn - 1, consider);
    }
  };
  long_by_worker_->for_each_first(0, k_u64_max, consider);
  if (demand.all_tasks) {
    for (auto next = ready.first(0, k_u64_max); next;
         next = ready.first(ReadyIndex::group(job(*next).worker + 1, 0), k_u64_max)) {
      consider_task(job(*next).worker);
    }
    return best;
  }
  for (const std::string& key : demand.tasks) {
    if (const auto worker = jobs_.text_index(key)) {
      consider_task(*worker);
    }
  }
  return best;
}

}  // namespace varve::tay
