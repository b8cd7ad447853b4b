// SPDX-License-Identifier: MIT OR Apache-2.0
// How the jobs of a JobEngine wait for each other: for their predecessors (job_graph.hpp), and for
// the older jobs of their unique keys (key_table.hpp). A job that waits is in no index, so it costs
// nothing when a job is chosen, blocks no lock, and does not expire yet.
#include <algorithm>
#include <iterator>
#include <ranges>
#include <string>
#include <tuple>
#include <utility>

#include "base/assert.hpp"
#include "base/format.hpp"
#include "base/reasons.hpp"
#include "base/text_coding.hpp"
#include "tay/queue/engine/job_engine.hpp"
#include "tay/write/epoch_writer.hpp"

namespace varve::tay {

namespace {

void set_membership(std::set<Id>& set, const Id& id, bool is_member) {
  if (is_member) {
    set.insert(id);
  } else {
    set.erase(id);
  }
}

// A job with more would have to be cancelled instead of discarded, and could then not resume.
bool can_forfeit_all(std::uint32_t max_attempts) {
  return max_attempts <= k_max_forfeited_attempts + 1;
}

}  // namespace

Standing JobEngine::standing(const Id& id) const {
  return standing_of(jobs_.find(id), runs_.is_free(id));
}

const JobTerms& JobEngine::terms_or_none(const Job& one) const {
  static const JobTerms k_none;
  const JobTerms* const terms = terms_->find(one);
  return terms != nullptr ? *terms : k_none;
}

Turn JobEngine::turn(const Job& dependent) const {
  const Standings* const after = graph_.find(dependent.id);
  if (after == nullptr) {  // it has ended for good, or is being inserted
    return Turn::stays;
  }
  return turn_of(dependent.state == JobState::discarded, jobs_.predecessors(dependent).always,
                 *after, terms_or_none(dependent));
}

std::optional<Id> JobEngine::key_blocker(const Job& one) const {
  return has_key_mark(one.id) ? keys_.blocker_of(one) : std::nullopt;
}

bool JobEngine::waits_for_jobs(const Job& one) const {
  return (one.is_dependent && turn(one) != Turn::starts) || key_blocker(one).has_value();
}

bool JobEngine::has_lost_predecessor(const Job& one) const {
  const Standings* const after = graph_.find(one.id);
  return after != nullptr && after->has_loss(terms_or_none(one));
}

bool JobEngine::has_failed_predecessor(const Job& one) const {
  const Standings* const after = graph_.find(one.id);
  return after != nullptr && !jobs_.predecessors(one).always &&
         after->has_failure(terms_or_none(one));
}

std::array<std::uint64_t, k_job_states> JobEngine::shown_states() const {
  std::array<std::uint64_t, k_job_states> out = jobs_.states();
  out[static_cast<std::size_t>(JobState::available)] -= shown_as_scheduled_.size();
  out[static_cast<std::size_t>(JobState::scheduled)] += shown_as_scheduled_.size();
  return out;
}

void JobEngine::review(const Id& id) {
  const std::optional<Index> index = jobs_.index_of(id);
  if (!index) {
    return;
  }
  if (const Standings* const after = graph_.find(id)) {
    const Job& one = job(*index);
    const Turn next = turn(one);
    const bool is_available = one.state == JobState::available;
    set_membership(resuming_, id, next == Turn::resumes);
    set_membership(
        stopping_, id,
        next == Turn::stops && is_available && runs_.is_free(id) && !is_on_hold(holds_, one));
    set_membership(shown_as_scheduled_, id, is_available && (*after)[Standing::unfinished] != 0);
  }
  unlist(*index);
  list(*index);
}

void JobEngine::update_waits(const Id& id, const Job* one) {
  if (has_key_mark(id)) {
    const std::optional<Id> before = keys_.oldest(id);
    keys_.update(id, one, runs_.is_free(id));
    for (const std::optional<Id>& oldest : {before, keys_.oldest(id)}) {
      if (oldest) {
        review(*oldest);
      }
    }
  }
  if (!graph_.empty()) {
    std::vector<Id> changed = graph_.update(id, standing_of(one, runs_.is_free(id)));
    for (const Id& dependent : changed) {
      review(dependent);
    }
    restate_stops(std::move(changed));
  }
  if (one == nullptr || !one->is_dependent) {
    return;
  }
  if (may_still_run(*one)) {
    graph_.add(id, jobs_.predecessors(*one).ids,
               [this](const Id& predecessor) { return standing(predecessor); });
    review(id);
  } else {
    forget_dependent(*one);
  }
}

void JobEngine::forget_dependent(const Job& one) {
  graph_.remove(one.id, jobs_.predecessors(one).ids);
  for (std::set<Id>* const set : {&resuming_, &stopping_, &shown_as_scheduled_}) {
    set->erase(one.id);
  }
}

// A compaction of an earlier release can remove a predecessor, and tells nobody.
void JobEngine::review_dependents() {
  for (const auto& [id, after] : jobs_.dependents()) {
    if (const Job& one = *jobs_.find(id); may_still_run(one)) {
      if (has_lost_predecessor(one)) {
        holds_[id] = one.inserted_at;
      }
      review(id);
    }
  }
}

// Also before the compaction has come to the job, because it has already chosen the predecessors
// that it keeps.
bool JobEngine::is_being_removed(Index index) const {
  return frozen_ != nullptr && (std::ranges::binary_search(frozen_->past_retention, index) ||
                                (tay::has_expired(job(index), *frozen_->manifest) &&
                                 !frozen_->needed.contains(job(index).id)));
}

Result<void> JobEngine::check_predecessors(const NewJob& wanted,
                                           std::span<const Id> pending) const {
  const Predecessors after = predecessors_of(wanted.event.definition);
  if (after.ids.empty()) {
    return {};
  }
  VARVE_TRY(require_store_v2("jobs that wait for other jobs"));
  if (!after.always && !can_forfeit_all(wanted.event.definition.max_attempts)) {
    return bad_call("invalid_options",
                    base::format("a job that waits for others can have at most {} retries, unless "
                                 "it has `always`",
                                 k_max_forfeited_attempts));
  }
  for (const Id& id : after.ids) {
    const std::optional<Index> index = jobs_.index_of(id);
    if (index ? is_being_removed(*index) : !std::ranges::binary_search(pending, id)) {
      return bad_call(reasons::k_unknown_job,
                      base::format("cannot wait for job {}, which has expired or was never stored",
                                   base::to_hex(id)));
    }
  }
  return {};
}

// Names the job that has to be retried, however far up the chain it is.
std::string JobEngine::cause_of_stop(const Job& dependent) const {
  // From the end, because a retry of many jobs begins with the lowest id.
  const auto ids = jobs_.predecessors(dependent).ids | std::views::reverse;
  const auto standing_of_id = [this](const Id& id) { return standing(id); };
  auto failed = std::ranges::find(ids, Standing::discarded, standing_of_id);
  if (failed == ids.end()) {
    failed = std::ranges::find(ids, Standing::cancelled, standing_of_id);
  }
  VARVE_ASSERT(failed != ids.end());
  const Job& cause = *jobs_.find(*failed);
  if (has_failed_predecessor(cause)) {
    if (auto error = errors_.find(cause.id, cause.inserted_at)) {
      return std::move(error->message);
    }
  }
  return base::format("the job did not run, because job {} ({}) was {}", base::to_hex(cause.id),
                      jobs_.text(cause.worker), to_text(cause.state));
}

void JobEngine::restate_stops(std::vector<Id> dependents) {
  while (!dependents.empty()) {
    const Job& one = *jobs_.find(dependents.back());
    dependents.pop_back();
    if (one.state != JobState::discarded || !has_failed_predecessor(one)) {
      continue;
    }
    std::optional<JobError> error = errors_.find(one.id, one.inserted_at);
    if (std::string cause = cause_of_stop(one); error && error->message != cause) {
      error->message = std::move(cause);
      if (errors_.put(one, *error)) {
        std::ranges::copy(graph_.dependents_of(one.id), std::back_inserter(dependents));
      }
    }
  }
}

Result<void> JobEngine::check_retry(Index index) const {
  VARVE_TRY(check_function_has_ended(index));
  const Job& one = job(index);
  if (!one.is_dependent || one.state != JobState::discarded) {
    return {};
  }
  if (is_being_removed(index)) {
    return expired_job(one.id);
  }
  VARVE_TRY(terms_->load());
  if (has_failed_predecessor(one)) {
    return bad_call(
        "invalid_transition",
        cause_of_stop(one) + "; it is retried together with the jobs that it waits for");
  }
  return {};
}

Result<void> JobEngine::resume_dependents() {
  while (!resuming_.empty()) {
    const Index index = jobs_.index_of(*resuming_.begin()).value();
    if (is_being_removed(index)) {
      resuming_.erase(resuming_.begin());
    } else {
      VARVE_TRY(retry(index));
    }
  }
  return {};
}

// Unlike give_up(), a refused record cancels nothing: the job stops when it is next available.
Result<void> JobEngine::stop_dependent(Index index) {
  const Job& one = job(index);
  if (!can_forfeit_all(one.max_attempts)) {  // only `varve append` can have added it
    return cancel(index);
  }
  std::ignore = errors_.put(one, {cause_of_stop(one), "", one.attempt, now_ms()});
  VARVE_TRY(fail_without_run(index));
  while (one.state == JobState::retryable) {
    VARVE_TRY(retry(index));
    VARVE_TRY(fail_without_run(index));
  }
  return {};
}

Result<void> JobEngine::follow_predecessors(std::uint64_t max_stops) {
  VARVE_TRY(resume_dependents());
  for (; max_stops != 0 && !stopping_.empty(); --max_stops) {
    VARVE_TRY(stop_dependent(jobs_.index_of(*stopping_.begin()).value()));
  }
  return {};
}

// A count instead of a flag, so that a predecessor which is cancelled later still stops the job.
Result<void> JobEngine::waive_predecessors(const Job& dependent) {
  JobTerms terms = terms_or_none(dependent);
  terms.waived_cancelled = terms.waived_missing = 0;
  for (const Id& id : jobs_.predecessors(dependent).ids) {
    if (const Job* const one = jobs_.find(id); one == nullptr) {
      ++terms.waived_missing;
    } else if (one->state == JobState::cancelled && has_hold(holds_, *one)) {
      ++terms.waived_cancelled;
    }
  }
  if (terms == terms_or_none(dependent)) {
    return {};
  }
  return terms_->put(dependent.id, dependent.inserted_at, terms);
}

std::optional<JobEngine::Index> JobEngine::newest_with_key(const Id& id) const {
  return keys_.newest(id).and_then([this](const Id& one) { return jobs_.index_of(one); });
}

// Only the newest can, or the values 10, 11 and 10 would end with 11.
Result<std::optional<JobEngine::Index>> JobEngine::merge(const NewJob& wanted) {
  const std::optional<Index> newest = newest_with_key(wanted.event.job_id);
  if (!newest || job(*newest).state == JobState::executing || is_on_hold(holds_, job(*newest)) ||
      has_expired(*newest)) {
    return std::nullopt;
  }
  VARVE_ASSIGN(const ByteSpan stored, definition(*newest));
  if (!std::ranges::equal(decode_definition(stored).value().args, wanted.event.definition.args)) {
    return std::nullopt;
  }
  const Job& one = job(*newest);
  JobTerms terms = terms_or_none(one);
  if (const std::uint64_t later = expiry_of(wanted.event, wanted.terms);
      may_expire(one, terms) && later > terms.expires_at_ms) {
    terms.expires_at_ms = later;
    unlist(*newest);
    const Result<void> put = terms_->put(one.id, one.inserted_at, terms);
    list(*newest);
    VARVE_TRY(put);
    VARVE_TRY(terms_->sync());
  }
  return newest;
}

}  // namespace varve::tay
