// SPDX-License-Identifier: MIT OR Apache-2.0
// Which of a JobEngine's jobs runs next.
#include <limits>

#include "tay/queue/job_engine.hpp"

namespace varve::tay {

bool JobEngine::is_listed(const Job& job) const {
  return job.state != JobState::available || !held_.contains(job.id);
}

ReadyIndex JobEngine::make_index(ReadyIndex::Kind kind) const {
  ReadyIndex out(kind);
  for (Index i = 0; i < jobs_.size(); ++i) {
    if (is_listed(job(i))) {
      out.add(jobs_.jobs(), i);
    }
  }
  return out;
}

void JobEngine::list(Index index) {
  for (std::optional<ReadyIndex>* one : {&waiting_, &by_queue_, &by_worker_}) {
    if (*one && is_listed(job(index))) {
      (*one)->add(jobs_.jobs(), index);
    }
  }
}

void JobEngine::unlist(Index index) {
  for (std::optional<ReadyIndex>* one : {&waiting_, &by_queue_, &by_worker_}) {
    if (*one) {
      (*one)->remove(jobs_.jobs(), index);
    }
  }
}

void JobEngine::set_held(const Id& id, bool held) {
  if (held) {
    held_.insert(id);
  } else {
    held_.erase(id);
  }
  if (const auto index = jobs_.index_of(id)) {
    unlist(*index);
    list(*index);
  }
}

const ReadyIndex& JobEngine::by_queue() {
  if (!by_queue_) {
    by_queue_ = make_index(ReadyIndex::Kind::by_queue);
  }
  return *by_queue_;
}

void JobEngine::index_by_worker(bool queues_take_turns) {
  by_worker_ = make_index(queues_take_turns ? ReadyIndex::Kind::by_worker_and_queue
                                            : ReadyIndex::Kind::by_worker);
}

std::uint64_t JobEngine::oldest_ready_ms() {
  return (by_worker_ ? *by_worker_ : by_queue()).earliest(jobs_.jobs());
}

Result<std::optional<JobEngine::Index>> JobEngine::next_ready(std::string_view queue_key) {
  VARVE_TRY(make_due_available());
  const auto queue = jobs_.text_index(queue_key);
  return queue ? by_queue().first(*queue, *queue) : std::nullopt;
}

std::optional<std::uint64_t> JobEngine::idle_ms(std::string_view queue_key) {
  const auto queue = jobs_.text_index(queue_key);
  return queue && by_queue().first(*queue, *queue) ? 0 : idle_ms();
}

std::optional<JobEngine::Index> JobEngine::first_ready_for(const std::set<std::string>& workers,
                                                           std::uint32_t last_queue) const {
  const bool takes_turns = by_worker_->kind() == ReadyIndex::Kind::by_worker_and_queue;
  const std::uint32_t next_queue = takes_turns ? last_queue + 1 : 0;
  const auto precedes = [&](const Job& a, const Job& b) {
    // The differences wrap around, which puts the queues before `next_queue` last.
    return takes_turns && a.queue != b.queue ? a.queue - next_queue < b.queue - next_queue
                                             : runs_before(a, b);
  };
  std::optional<Index> best;
  for (const std::string& key : workers) {
    const auto worker = jobs_.text_index(key);
    if (!worker) {
      continue;
    }
    const std::uint64_t high =
        ReadyIndex::group(*worker, std::numeric_limits<std::uint32_t>::max());
    auto first = by_worker_->first(ReadyIndex::group(*worker, next_queue), high);
    if (!first) {
      first = by_worker_->first(ReadyIndex::group(*worker, 0), high);
    }
    if (first && (!best || precedes(job(*first), job(*best)))) {
      best = first;
    }
  }
  return best;
}

}  // namespace varve::tay
