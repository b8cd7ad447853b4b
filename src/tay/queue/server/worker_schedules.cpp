// SPDX-License-Identifier: MIT OR Apache-2.0
#include "tay/queue/server/worker_schedules.hpp"

#include <algorithm>
#include <tuple>
#include <utility>

#include "tay/queue/server/job_wire.hpp"

namespace varve::tay {

namespace {

constexpr std::string_view k_worker_schedule_prefix = "varve.tasks:";
constexpr std::uint64_t k_max_patience_ms = 3'600'000;
constexpr std::uint64_t k_reconcile_again_ms = 1000;  // after a refused write
constexpr std::size_t k_max_worker_name_bytes = 160;

std::string rule_text(const ScheduleDefinition& definition) {
  if (!definition.cron.empty()) {
    return "at '" + definition.cron + "' (" + definition.timezone + ')';
  }
  const std::uint64_t ms = definition.every_ms;
  return "every " +
         (ms % 1000 == 0 ? std::to_string(ms / 1000) + " s" : std::to_string(ms) + " ms");
}

Id withdrawal_key(const std::string& id) { return derived_job_id("withdrawn", id); }

}  // namespace

WorkerSchedules::WorkerSchedules(JobEngine& engine, Scheduler& scheduler,
                                 std::vector<std::string>& notes)
    : engine_(engine), scheduler_(scheduler), notes_(notes), began_at_ms_(engine.elapsed_ms()) {}

Result<WorkerSchedules::Worker> WorkerSchedules::read_worker(MapFields& in) {
  Worker out;
  out.label = cut_text(in.text("label"), k_max_worker_name_bytes);
  // An age, because the clocks of two machines may differ.
  out.started_at_ms = static_cast<std::int64_t>(engine_.elapsed_ms()) -
                      static_cast<std::int64_t>(in.time("age_ms"));
  out.patience_ms = in.integer("patience_ms", 0, k_max_patience_ms);
  out.counts_from_ms = is_set(in, "starts") ? 0 : began_at_ms_ + out.patience_ms;
  out.has_all_tasks = is_set(in, "all_tasks");
  for (const ByteSpan task : in.list("tasks")) {
    out.tasks.emplace(in.text_of(task));
  }
  for (const ByteSpan item : in.list("schedules")) {
    MapFields one(item);
    const std::string task(one.text("task"));
    auto definition = read_schedule_request(one, 0);
    if (!definition) {
      definition.error().message.insert(0, task + ": ");
      return std::unexpected(std::move(definition).error());
    }
    VARVE_ASSIGN(JobRequest request, read_job_request(one, k_varve_attempts));
    out.schedules.insert_or_assign(
        storable_schedule_id(std::string(k_worker_schedule_prefix) + task),
        Declaration{*std::move(definition), std::move(request.terms)});
  }
  return out;
}

Result<std::uint64_t> WorkerSchedules::declare(MapFields& in) {
  const std::string name = cut_text(in.text("worker"), k_max_worker_name_bytes);
  VARVE_ASSIGN(Worker read, read_worker(in));
  if (!in.good()) {
    return bad_call("invalid_declaration",
                    "`declare` needs `worker`, `label`, `age_ms`, `patience_ms`, `tasks` and "
                    "`schedules`");
  }
  if (const auto known = workers_.find(name); known != workers_.end()) {
    read.started_at_ms = known->second.started_at_ms;  // a delay must not change the order
    read.counts_from_ms = std::min(read.counts_from_ms, known->second.counts_from_ms);
  }
  read.connection = ++connections_;
  const Worker& worker = workers_.insert_or_assign(name, std::move(read)).first->second;
  check_at_ms_ = 0;
  if (!is_set(in, "starts")) {
    return connections_;
  }
  for (const auto& [id, declared] : worker.schedules) {
    // A worker that has started later may have been quicker to declare.
    if (auto applied = apply(id, *deciding_worker(id), true); !applied) {
      workers_.erase(name);
      return std::unexpected(std::move(applied).error());
    }
  }
  return connections_;
}

void WorkerSchedules::leave(std::uint64_t connection, std::optional<std::uint64_t> patience_ms) {
  for (auto& [name, worker] : workers_) {
    if (worker.connection == connection && worker.leaves_at_ms == k_nil) {
      worker.leaves_at_ms = engine_.elapsed_ms() +
                            std::min(patience_ms.value_or(worker.patience_ms), k_max_patience_ms);
      check_at_ms_ = std::min(check_at_ms_, worker.leaves_at_ms);
    }
  }
}

const WorkerSchedules::Worker* WorkerSchedules::deciding_worker(const std::string& id) const {
  const Worker* out = nullptr;
  for (const auto& [name, worker] : workers_) {
    if (worker.schedules.contains(id) &&
        (out == nullptr || std::tie(worker.started_at_ms, worker.connection) >
                               std::tie(out->started_at_ms, out->connection))) {
      out = &worker;
    }
  }
  return out;
}

// Without the note, the cancellation may be an operator's.
bool WorkerSchedules::is_withdrawn(const ScheduleInfo& schedule) const {
  return schedule.cancelled_at_ms &&
         engine_.errors().find_note<WithdrawnNote>(withdrawal_key(schedule.id)) ==
             WithdrawnNote{*schedule.cancelled_at_ms};
}

Result<void> WorkerSchedules::forget_withdrawal(const std::string& id) {
  if (!engine_.errors().find_note<WithdrawnNote>(withdrawal_key(id))) {
    return {};
  }
  VARVE_TRY(engine_.errors().clear_note(NoteType::withdrawn, withdrawal_key(id)));
  return engine_.errors().sync();
}

Result<void> WorkerSchedules::apply(const std::string& id, const Worker& worker, bool is_start) {
  const auto before = scheduler_.find(id);
  if (before && before->cancelled && !is_start && !is_withdrawn(*before)) {
    return {};
  }
  const Declaration& declared = worker.schedules.at(id);
  const bool has_same_terms = scheduler_.terms_of(id) == declared.terms;
  ScheduleStart start;
  // A worker that was only out of reach makes up for a due time that it has missed.
  start.resumes_from_ms = is_start ? engine_.now_ms() : 0;
  auto after = scheduler_.put(id, declared.definition, start, declared.terms);
  if (!after) {
    after.error().message.insert(0, declared.definition.job.worker_key + ": ");
    return std::unexpected(std::move(after).error());
  }
  if (!before || before->revision != after->revision || !has_same_terms) {
    const char* const change = !before ? "is new" : before->cancelled ? "resumes" : "has changed";
    notes_.push_back("the schedule '" + id + "' " + change + ", and runs " +
                     rule_text(declared.definition) + ", as the worker " + worker.label +
                     " declares");
  }
  return {};
}

Result<void> WorkerSchedules::withdraw(const std::string& id, const std::string& reason) {
  VARVE_ASSIGN(const ScheduleInfo ended, scheduler_.cancel(id));
  std::ignore = engine_.errors().put_note(withdrawal_key(id),
                                          WithdrawnNote{ended.cancelled_at_ms.value_or(0)});
  notes_.push_back("the schedule '" + id +
                   "' is cancelled, because no connected worker declares it, and " + reason +
                   " has taken it off its task");
  return {};
}

Result<void> WorkerSchedules::reconcile() {
  const std::uint64_t now = engine_.elapsed_ms();
  Result<void> out;
  const auto keep_error = [&out](Result<void> done) {
    if (out) {
      out = std::move(done);
    }
  };
  for (const auto& [name, worker] : workers_) {
    for (const auto& [id, declared] : worker.schedules) {
      if (worker.counts_from_ms <= now && deciding_worker(id) == &worker) {
        keep_error(apply(id, worker, false));
      }
    }
  }
  for (const ScheduleInfo& one : scheduler_.list()) {
    if (one.cancelled || !one.id.starts_with(k_worker_schedule_prefix) ||
        deciding_worker(one.id) != nullptr) {
      continue;
    }
    const auto owner = std::ranges::find_if(workers_, [&](const auto& named) {
      const Worker& worker = named.second;
      return worker.leaves_at_ms == k_nil && worker.counts_from_ms <= now &&
             (worker.has_all_tasks || worker.tasks.contains(one.definition.job.worker_key));
    });
    if (owner != workers_.end()) {
      keep_error(withdraw(one.id, "the worker " + owner->second.label));
    }
  }
  return out;
}

std::optional<std::uint64_t> WorkerSchedules::tend() {
  if (check_at_ms_ == k_nil) {
    return std::nullopt;
  }
  const std::uint64_t now = engine_.elapsed_ms();
  if (now >= check_at_ms_) {
    std::erase_if(workers_, [now](const auto& named) { return named.second.leaves_at_ms <= now; });
    const Result<void> done = reconcile();
    const std::string problem = done ? "" : done.error().text();
    if (std::exchange(problem_, problem) != problem && !done) {
      notes_.push_back("a schedule cannot follow its workers: " + problem);
    }
    check_at_ms_ = done ? k_nil : now + k_reconcile_again_ms;
    for (const auto& [name, worker] : workers_) {
      check_at_ms_ = std::min({check_at_ms_, worker.leaves_at_ms,
                               worker.counts_from_ms > now ? worker.counts_from_ms : k_nil});
    }
  }
  return check_at_ms_ == k_nil ? std::nullopt : std::optional(check_at_ms_ - now);
}

}  // namespace varve::tay
