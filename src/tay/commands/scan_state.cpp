// SPDX-License-Identifier: MIT OR Apache-2.0
#include "tay/commands/scan_state.hpp"

#include <algorithm>
#include <utility>

#include "base/json_writer.hpp"
#include "base/text_coding.hpp"
#include "engine/row_batcher.hpp"
#include "io/read_meter.hpp"
#include "tay/commands/scan.hpp"
#include "tay/payload/map_fields.hpp"
#include "tay/payload/value_json.hpp"
#include "tay/read/job_values.hpp"
#include "tay/read/rows.hpp"

namespace varve::tay {

namespace {

// Which jobs a request asks for.
struct StateFilter {
  std::vector<JobState> states;
  std::vector<std::string> queues;
  std::vector<Id> jobs;
  // These three are offered only by `job list`.
  std::vector<std::string> workers;
  bool newest_first = false;
  bool as_shown = false;  // see add_shown_job_row()

  bool takes(const Job& job, const JobTable& table) const {
    const auto in = [](const auto& wanted, const auto& value) {
      return wanted.empty() || std::ranges::find(wanted, value) != wanted.end();
    };
    return in(states, as_shown ? table.shown_state(job) : job.state) &&
           in(queues, table.text(job.queue)) && in(jobs, job.id) &&
           in(workers, table.text(job.worker));
  }
};

Result<StateFilter> state_filter(const Predicate& predicate) {
  if (predicate.seq_first || predicate.seq_last || predicate.since_us || predicate.until_us) {
    return fail(ErrorCode::invalid_argument, "filter",
                "sequence and time select log records; select jobs by state, queue or id");
  }
  StateFilter out;
  for (const FilterTerm& term : predicate.terms) {
    if (term.name == "state") {
      const auto state = job_state_of(term.value);
      if (!state) {
        return fail(ErrorCode::invalid_argument, "state",
                    "--state '" + term.value + "': unknown job state");
      }
      out.states.push_back(*state);
    } else if (term.name == "queue") {
      out.queues.push_back(term.value);
    } else if (term.name == "worker") {
      out.workers.push_back(term.value);
    } else if (term.name == "newest") {
      out.newest_first = true;
    } else if (term.name == "shown") {
      out.as_shown = true;
    } else if (term.name == "job") {
      const auto id = parse_id(term.value);
      if (!id) {
        return fail(ErrorCode::invalid_argument, "job",
                    "--job '" + term.value + "': expected 32 hex digits");
      }
      out.jobs.push_back(*id);
    } else {
      return fail(ErrorCode::invalid_argument, term.name, "the state has no such filter");
    }
  }
  return out;
}

// The format refuses such a log as a whole, be it torn or damaged.
Error state_refused(const Refusal& refusal) {
  Error error = to_error(refusal);
  if (error.code == ErrorCode::torn) {
    error.code = ErrorCode::damaged;
  }
  if (refusal.kind == RefusalKind::incomplete_tail) {
    error.message += "; a job server or a worker of varve.tasks repairs this when it starts";
  }
  error.message = "the format refuses this log, so its state is not known: " + error.message;
  return error;
}

Result<Examination> fold_log(const Snapshot& snapshot, const ScanRequest& request,
                             ExamineRequest examine_with, FindingSink& findings) {
  examine_with.refused = [&](const Refusal& refusal) { findings.add(to_finding(refusal)); };
  VARVE_ASSIGN(Examination found, examine(snapshot, examine_with));
  if (found.first && !request.partial) {
    return std::unexpected(state_refused(*found.first));
  }
  return found;
}

void add_schedule_row(const std::string& id, const Schedule& schedule, BatchBuilder& row) {
  const auto time = [&row](std::size_t column, std::uint64_t value) {
    value == k_nil ? row.add_null(column) : row.add_u64(column, value);
  };
  row.add_bytes(k_schedule_id, id);
  row.add_u64(k_schedule_revision, schedule.revision);
  time(k_schedule_registered_at, schedule.registered_at);
  time(k_schedule_next_at, schedule.next_at);
  time(k_schedule_last_at, schedule.last_at);
  time(k_schedule_cancelled_at, schedule.cancelled_at);
  row.add_bytes(k_schedule_task, MapFields(schedule.definition).text("task"));
  if (schedule.active_job_id) {
    row.add_bytes(k_schedule_active_job_id, *schedule.active_job_id);
  }
  std::string members = "[";
  for (const std::string& member : schedule.active_job_ids) {
    members += members.size() > 1 ? "," : "";
    base::append_json_text(members, member);
  }
  row.add_bytes(k_schedule_active_job_ids, members + ']');
  row.add_u64(k_schedule_membership_complete, schedule.membership_complete ? 1 : 0);
  row.add_bytes(k_schedule_definition, base::as_text(schedule.definition));
  row.add_bytes(k_schedule_definition_json, value_json(schedule.definition));
  row.end_row();
}

}  // namespace

Result<void> check_state_filters(const Predicate& predicate) {
  VARVE_TRY(state_filter(predicate));
  return {};
}

Result<ScanSummary> scan_state(const Snapshot& snapshot, const ScanRequest& request,
                               const ExamineRequest& examine_request, BatchSink& sink,
                               FindingSink& findings) {
  io::read_meter().expect_passes(1);  // the jobs' values are read again after the replay
  VARVE_ASSIGN(const StateFilter filter, state_filter(request.predicate));
  VARVE_ASSIGN(const Examination found, fold_log(snapshot, request, examine_request, findings));
  ScanSummary summary;
  summary.verdict = found.verdict();
  if (request.limit == 0) {
    return summary;
  }
  const JobList& jobs = found.jobs.jobs();
  std::vector<std::uint32_t> order = found.jobs.sorted();
  std::erase_if(order, [&](std::uint32_t index) { return !filter.takes(jobs[index], found.jobs); });
  if (filter.newest_first) {
    std::ranges::sort(order, {}, [&jobs](std::uint32_t index) {
      return std::pair(~jobs[index].inserted_at, jobs[index].id);
    });
  }
  if (request.reverse) {
    std::ranges::reverse(order);
  }
  order.resize(static_cast<std::size_t>(std::min<std::uint64_t>(order.size(), request.limit)));
  model::RowBatcher out(state_schema(), request, sink);
  VARVE_TRY(for_each_job(snapshot, found, order, [&](std::uint32_t index, const JobValues& values) {
    const bool args_json = out.wants(k_state_args_json);
    const bool result_json = out.wants(k_state_result_json);
    if (filter.as_shown) {
      add_shown_job_row(found.jobs, index, values, out.builder(), args_json, result_json);
    } else {
      add_job_row(jobs[index], values, out.builder(), args_json, result_json);
    }
    return out.row_added();
  }));
  VARVE_ASSIGN(summary.rows, out.finish());
  return summary;
}

Result<ScanSummary> scan_schedules(const Snapshot& snapshot, const ScanRequest& request,
                                   const ExamineRequest& examine_request, BatchSink& sink,
                                   FindingSink& findings) {
  if (!request.predicate.empty()) {
    return fail(ErrorCode::invalid_argument, "filter",
                "filters select jobs and records; they do not apply to schedules");
  }
  VARVE_ASSIGN(const Examination found, fold_log(snapshot, request, examine_request, findings));
  ScanSummary summary;
  summary.verdict = found.verdict();
  if (request.limit == 0) {
    return summary;
  }
  std::vector<const std::pair<const std::string, Schedule>*> order;
  for (const auto& entry : found.epoch.schedules()) {
    order.push_back(&entry);
  }
  if (request.reverse) {
    std::ranges::reverse(order);
  }
  model::RowBatcher out(schedule_schema(), request, sink);
  bool more = true;
  for (std::size_t i = 0; more && i < order.size(); ++i) {
    add_schedule_row(order[i]->first, order[i]->second, out.builder());
    VARVE_ASSIGN(more, out.row_added());
  }
  VARVE_ASSIGN(summary.rows, out.finish());
  return summary;
}

}  // namespace varve::tay
