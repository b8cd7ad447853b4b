// SPDX-License-Identifier: MIT OR Apache-2.0
#include "tay/admin/affected_jobs.hpp"

#include <algorithm>
#include <iterator>
#include <map>
#include <utility>

#include "base/format.hpp"
#include "base/text_coding.hpp"
#include "model/consequences.hpp"
#include "model/effect.hpp"

namespace varve::tay {

namespace {

void add_listed_jobs(std::vector<Consequence>& out, model::Effect effect, Json::Array& items,
                     const std::string& text) {
  if (const std::uint64_t count = items.size(); count != 0) {
    out.push_back(model::consequence_of(effect, model::Bound::exact, count,
                                        model::count_of(count, "job") + text, std::move(items)));
  }
}

}  // namespace

Json affected_job(const Id& id, JobState state, std::string_view worker) {
  Json out = Json::object();
  out.set("job_id", base::to_hex(id))
      .set("state", to_text(state))
      .set("worker", worker.empty() ? Json() : Json(worker));
  return out;
}

std::uint64_t active_schedules(const Examination& found) {
  return static_cast<std::uint64_t>(std::ranges::count_if(
      found.epoch.schedules(), [](const auto& one) { return one.second.cancelled_at == k_nil; }));
}

Consequence results_vanish(std::uint64_t count) {
  return model::consequence_of("results_vanish", model::Bound::exact, count,
                               model::count_of(count, "completed job") + " will have no result");
}

void AffectedJobs::add(JobFate fate, const Id& id, JobState state, std::string_view worker) {
  switch (fate) {
    case JobFate::unchanged:
      break;
    case JobFate::stays_held:
      held_.push_back(affected_job(id, state, worker));
      break;
    case JobFate::may_run_again:
      perhaps_again_.push_back(affected_job(id, state, worker));
      break;
    case JobFate::runs_again:
      again_.push_back(affected_job(id, state, worker));
      break;
    case JobFate::vanishes:
      (is_terminal(state) ? vanishing_ended_ : vanishing_)
          .push_back(affected_job(id, state, worker));
      break;
  }
}

void AffectedJobs::add_vanishing(const Id& id, bool has_ended) {
  Json item = Json::object();
  item.set("job_id", base::to_hex(id)).set("state", Json()).set("worker", Json());
  (has_ended ? vanishing_ended_ : vanishing_).push_back(std::move(item));
}

void AffectedJobs::hold_dependents(const JobTable& jobs, Holds& holds) {
  std::multimap<Id, const Job*> dependents;  // by predecessor
  std::vector<Id> pending;
  for (const auto& [id, after] : jobs.dependents()) {
    // A discarded one counts too: it may have run, and would now be retried with its predecessor.
    if (const Job* const job = jobs.find(id); may_still_run(*job)) {
      for (const Id& earlier : after.ids) {
        dependents.emplace(earlier, job);
        if (const Job* const other = jobs.find(earlier);
            other == nullptr || is_on_hold(holds, *other)) {
          pending.push_back(earlier);
        }
      }
    }
  }
  while (!pending.empty()) {
    const auto [first, end] = dependents.equal_range(pending.back());
    pending.pop_back();
    for (auto edge = first; edge != end; ++edge) {
      const Job& job = *edge->second;
      if (!has_hold(holds, job)) {
        holds[job.id] = job.inserted_at;
        (is_terminal(job.state) ? held_if_retried_ : held_)
            .push_back(affected_job(job.id, job.state, jobs.text(job.worker)));
      }
      pending.push_back(job.id);
    }
    dependents.erase(first, end);
  }
}

std::vector<Consequence> AffectedJobs::consequences(bool holds) && {
  const std::uint64_t known = holds ? again_.size() : 0;
  if (holds) {
    std::ranges::move(std::exchange(again_, {}), std::back_inserter(held_));
    std::ranges::move(std::exchange(perhaps_again_, {}), std::back_inserter(held_));
  }
  std::vector<Consequence> out;
  add_listed_jobs(
      out, "jobs_held", held_,
      base::format(
          " will be held{}; review `varve job list STORE --held`, then use `varve job cancel` "
          "or `varve job release`",
          known == 0 ? "" : base::format(" (known to have run or been cancelled: {})", known)));
  add_listed_jobs(
      out, "follow_up", held_if_retried_,
      " that had been discarded will be held once retried, because a predecessor is held or lost");
  add_repeated(out);
  add_lost(out);
  if (schedules != 0) {
    out.push_back(
        model::consequence_of("schedules_go_back", model::Bound::at_most, schedules,
                              model::count_of(schedules, "schedule") +
                                  " may go back to an earlier state, and repeat a due time "
                                  "whose job has vanished; check `varve job schedules`"));
  }
  return out;
}

void AffectedJobs::add_repeated(std::vector<Consequence>& out) {
  add_listed_jobs(out, "jobs_run_again", again_,
                  " that had already run or been cancelled will run again");
  if (const std::uint64_t count = perhaps_again_.size(); count != 0) {
    // A lost record is about one job.
    const std::uint64_t most =
        lost_records > 0U ? std::min(count, lost_records.value_or(0)) : count;
    out.push_back(model::consequence_of(
        "jobs_may_run_again", model::Bound::at_most, most,
        base::format("{}{} may run again, because a run or a cancellation may be lost",
                     most == count ? "" : model::count_of(most, "job") + " out of ",
                     model::count_of(count, "job")),
        std::move(perhaps_again_)));
  }
}

void AffectedJobs::add_lost(std::vector<Consequence>& out) {
  add_listed_jobs(out, "jobs_vanish", vanishing_,
                  " that had been accepted or retried will vanish without finishing");
  add_listed_jobs(out, "ended_jobs_vanish", vanishing_ended_,
                  " that had ended will vanish, with any result");
  const std::string or_schedule = may_lose_schedules ? ", as may a schedule or gate" : "";
  if (!lost_records) {
    out.push_back(model::consequence_of(
        "jobs_may_vanish", model::Bound::at_least, 0,
        "an unknown number of accepted jobs may vanish unlisted" + or_schedule));
  } else if (*lost_records > lost_insertions) {
    const std::uint64_t most = *lost_records - lost_insertions;
    out.push_back(model::consequence_of(
        "jobs_may_vanish", model::Bound::at_most, most,
        base::format("up to {} may vanish unlisted, one for each {}lost record",
                     model::count_of(most, "accepted job"), lost_insertions != 0 ? "other " : "") +
            or_schedule));
  }
}

}  // namespace varve::tay
