// SPDX-License-Identifier: MIT OR Apache-2.0
// The job queue. A job crosses as the tuple of fields that varve/_jobs.py names.
#include <memory>
#include <shared_mutex>
#include <stop_token>
#include <tuple>

#include "base/text_coding.hpp"
#include "io/writer_guard.hpp"
#include "requests.hpp"
#include "tay/payload/job_options.hpp"
#include "tay/payload/value_json.hpp"
#include "tay/queue/job_client.hpp"
#include "tay/queue/job_protocol.hpp"
#include "tay/queue/policy_file.hpp"
#include "tay/queue/torn_tail.hpp"
#include "varve/tay.hpp"

namespace varve::python {

namespace {

auto job_fields(const tay::JobInfo& job) {
  const tay::JobDefinition& definition = job.definition;
  return std::tuple(base::to_hex(job.id), std::string(to_text(job.state)), definition.worker_key,
                    definition.queue_key, definition.args_json, job.attempt,
                    definition.max_attempts, definition.timeout_ms, job.execution, job.revision,
                    job.diagnostic, definition.scheduled_at_ms, job.eligible_at_ms,
                    job.inserted_at_ms, job.attempted_at_ms, job.completed_at_ms);
}
using JobFields = decltype(job_fields(tay::JobInfo()));

std::optional<JobFields> optional_job_fields(const std::optional<tay::JobInfo>& job) {
  return job ? std::optional(job_fields(*job)) : std::nullopt;
}

tay::JobId parse_job_id(const std::string& digits) {
  tay::JobId id{};
  const auto bytes = base::from_hex(digits);
  if (bytes && bytes->size() == id.size()) {
    std::ranges::copy(*bytes, id.begin());
  } else {
    refuse("job_id", "a job id has 32 hex digits");
  }
  return id;
}

tay::JobStoreOptions job_store_options(const std::map<std::string, std::uint64_t>& numbers) {
  const auto number = [&numbers](const char* name, std::uint64_t fallback) {
    const auto found = numbers.find(name);
    return found != numbers.end() ? found->second : fallback;
  };
  tay::JobStoreOptions out;
  out.format_version =
      static_cast<unsigned>(std::min<std::uint64_t>(number("format_version", 1), 3));
  if (numbers.contains("retention_minutes")) {
    out.retention = std::chrono::minutes(static_cast<std::int64_t>(number("retention_minutes", 0)));
  }
  if (numbers.contains("compact_after_bytes")) {
    out.compact_after_bytes = number("compact_after_bytes", 0);
  }
  out.durability = number("sync", 1) != 0 ? tay::Durability::sync : tay::Durability::write;
  out.crash_counts_as_attempt = number("crash_counts_as_attempt", 0) != 0;
  out.enforce_timeouts = number("enforce_timeouts", 0) != 0;
  out.salvage_torn_tail = number("salvage_torn_tail", 0) != 0;
  out.budgets.retained_jobs = number("retained_jobs", out.budgets.retained_jobs);
  out.budgets.retained_bytes = number("retained_bytes", out.budgets.retained_bytes);
  out.budgets.retained_nodes = number("retained_nodes", out.budgets.retained_nodes);
  out.budgets.backlog_bytes = number("backlog_bytes", out.budgets.backlog_bytes);
  return out;
}

// Refuses what JobStore::insert would, in the same words and not in those of the protocol.
void check_job(const std::optional<std::string>& id, const std::string& worker,
               const std::string& queue, const std::string& args_json, std::uint32_t max_attempts,
               std::uint32_t timeout_ms, std::optional<std::uint64_t> scheduled_at_ms) {
  if (id && !tay::job_id_of(*id)) {
    refuse("job_id", "a job id has 32 hex digits, not all zero");
  }
  unwrap(tay::encode_job_definition(
      {worker, queue, args_json, max_attempts, timeout_ms, scheduled_at_ms}));
}

// `members`: the JSON text of each.
std::string ask_job_owner(const std::string& path, const std::string& type,
                          const std::map<std::string, std::string>& members,
                          std::uint32_t timeout_ms) {
  Json fields = Json::object();
  for (const auto& [name, text] : members) {
    fields.set(name, Json::raw(text));
  }
  return tay::value_json(
      unwrap(tay::ask_owner(io::posix_file_system(), path, type, std::move(fields),
                            std::chrono::milliseconds(timeout_ms))));
}

// Calls run concurrently and without the interpreter's lock. close() wakes and awaits them.
class SharedJobStore {
 public:
  SharedJobStore(const std::string& path, bool create,
                 const std::map<std::string, std::uint64_t>& numbers)
      : guard_(path) {
    io::FileSystem& files = io::posix_file_system();
    const tay::JobStoreOptions options = job_store_options(numbers);
    auto opened = numbers.contains("open_or_create")
                      ? tay::JobStore::open_or_create(files, path, options)
                  : create ? tay::JobStore::create(files, path, options)
                           : tay::JobStore::open(files, path, options);
    store_ = unwrap(tay::with_torn_tail_remedy(std::move(opened), "pass salvage_torn_tail=True"));
  }

  JobFields insert(const std::optional<std::string>& id, const std::string& worker,
                   const std::string& queue, const std::string& args_json,
                   std::uint32_t max_attempts, std::uint32_t timeout_ms,
                   std::optional<std::uint64_t> scheduled_at_ms) {
    const auto lock = use();
    const tay::JobDefinition definition{worker,       queue,      args_json,
                                        max_attempts, timeout_ms, scheduled_at_ms};
    return job_fields(
        unwrap(store_->insert(id ? parse_job_id(*id) : store_->new_id(), definition)).job);
  }

  std::optional<JobFields> start_next(const std::string& queue, std::uint32_t wait_ms) {
    const auto lock = use();
    return optional_job_fields(
        unwrap(store_->wait_next(queue, std::chrono::milliseconds(wait_ms), stop_.get_token())));
  }

  JobFields finish(const std::string& id, std::uint64_t execution, std::uint8_t outcome) {
    const auto lock = use();
    return job_fields(
        unwrap(store_->finish(parse_job_id(id), execution, static_cast<tay::Outcome>(outcome))));
  }

  JobFields finish_with_error(const std::string& id, std::uint64_t execution, std::uint8_t outcome,
                              const std::string& message, const std::string& traceback) {
    const auto lock = use();
    return job_fields(unwrap(store_->finish_with_error(
        parse_job_id(id), execution, message, traceback, static_cast<tay::Outcome>(outcome))));
  }

  void set_policy(const std::string& queue, const std::string& changes) {
    const auto lock = use();
    base::Bytes value;
    unwrap(tay::encode_json(changes, false, value));
    unwrap(store_->set_policy(
        queue, unwrap(tay::changed_policy(unwrap(store_->policies())[queue], value))));
  }

  std::string policies() {
    const auto lock = use();
    return tay::policies_json(unwrap(store_->policies())).text();
  }

  JobFields complete(const std::string& id, std::uint64_t execution, const std::string& result) {
    const auto lock = use();
    return job_fields(unwrap(store_->complete(parse_job_id(id), execution, result)));
  }

  std::string result(const std::string& id) {
    const auto lock = use();
    return unwrap(store_->result(parse_job_id(id)));
  }

  // Schedules cross as the JSON of the socket's protocol, so that Python has one form for both.
  std::string schedule(const std::string& id, const std::string& request) {
    const auto lock = use();
    base::Bytes value;
    unwrap(tay::encode_json(request, false, value));
    tay::MapFields in(value);
    const tay::ScheduleDefinition definition = unwrap(tay::read_schedule_request(in, 0));
    return tay::schedule_json(unwrap(store_->schedule(id, definition))).text();
  }

  std::string cancel_schedule(const std::string& id) {
    const auto lock = use();
    return tay::schedule_json(unwrap(store_->cancel_schedule(id))).text();
  }

  std::vector<std::string> schedules() {
    const auto lock = use();
    std::vector<std::string> out;
    for (const tay::ScheduleInfo& one : unwrap(store_->schedules())) {
      out.push_back(tay::schedule_json(one).text());
    }
    return out;
  }

  std::string listen(const std::string& socket_path, std::uint32_t mode, bool fair_queues,
                     bool isolate_crashes, bool cancel_replaced_schedules, bool legacy_defaults,
                     std::uint32_t schedule_timeout_ms) {
    const auto lock = use();
    tay::ListenOptions options;
    options.socket_path = socket_path;
    options.socket_mode = mode;
    options.schedule_timeout_ms = schedule_timeout_ms;
    options.legacy_defaults = legacy_defaults;
    options.fair_queues = fair_queues;
    options.isolate_crashes = isolate_crashes;
    options.cancel_replaced_schedules = cancel_replaced_schedules;
    return unwrap(store_->listen(options));
  }

  std::uint64_t drain(std::uint32_t wait_ms) {
    const auto lock = use();
    return unwrap(store_->drain(std::chrono::milliseconds(wait_ms)));
  }

  auto last_error(const std::string& id) {
    const auto lock = use();
    const auto error = unwrap(store_->last_error(parse_job_id(id)));
    return error ? std::optional(
                       std::tuple(error->message, error->traceback, error->attempt, error->at_ms))
                 : std::nullopt;
  }

  JobFields cancel(const std::string& id) {
    const auto lock = use();
    return job_fields(unwrap(store_->cancel(parse_job_id(id))));
  }

  JobFields retry(const std::string& id) {
    const auto lock = use();
    return job_fields(unwrap(store_->retry(parse_job_id(id))));
  }

  std::optional<JobFields> find(const std::string& id) {
    const auto lock = use();
    return optional_job_fields(unwrap(store_->find(parse_job_id(id))));
  }

  std::vector<JobFields> jobs() {
    const auto lock = use();
    const std::vector<tay::JobInfo> all = unwrap(store_->jobs());
    std::vector<JobFields> out(all.size());
    std::ranges::transform(all, out.begin(), job_fields);
    return out;
  }

  std::map<std::string, std::uint64_t> counts() {
    const auto lock = use();
    const auto states = unwrap(store_->states());
    std::map<std::string, std::uint64_t> out;
    for (std::size_t i = 0; i < states.size(); ++i) {
      out.emplace(to_text(static_cast<tay::JobState>(i)), states[i]);
    }
    return out;
  }

  std::uint64_t compact() {
    const auto lock = use();
    return unwrap(store_->compact()).expired_jobs;
  }

  void check_compaction() {
    const auto lock = use();
    if (auto error = store_->compaction_error()) {
      throw Failure{*std::move(error)};
    }
  }

  bool closed() const { return stop_.stop_requested(); }

  void close() {
    if (guard_.inherited()) {
      return;
    }
    stop_.request_stop();
    const std::scoped_lock lock(mutex_);
    store_.reset();
  }

 private:
  std::shared_lock<std::shared_mutex> use() {
    unwrap(guard_.check());
    std::shared_lock lock(mutex_);
    if (closed()) {
      refuse("closed", "the job store is closed");
    }
    return lock;
  }

  io::WriterGuard guard_;  // keeps a forked child away from mutex_
  std::unique_ptr<tay::JobStore> store_;
  std::stop_source stop_;
  std::shared_mutex mutex_;
};

}  // namespace

void define_jobs(py::module_& module) {
  const py::call_guard<InHandle> without_gil;
  module.def("ask_job_owner", ask_job_owner, py::call_guard<WithoutGil>());
  module.def("check_job", check_job);
  py::class_<SharedJobStore>(module, "JobStore")
      .def(py::init([](const std::string& path, bool create,
                       const std::map<std::string, std::uint64_t>& numbers) {
        const InHandle away;
        return std::make_unique<SharedJobStore>(path, create, numbers);
      }))
      .def("insert", &SharedJobStore::insert, without_gil)
      .def("start_next", &SharedJobStore::start_next, without_gil)
      .def("finish", &SharedJobStore::finish, without_gil)
      .def("finish_with_error", &SharedJobStore::finish_with_error, without_gil)
      .def("set_policy", &SharedJobStore::set_policy, without_gil)
      .def("policies", &SharedJobStore::policies, without_gil)
      .def("complete", &SharedJobStore::complete, without_gil)
      .def("result", &SharedJobStore::result, without_gil)
      .def("schedule", &SharedJobStore::schedule, without_gil)
      .def("cancel_schedule", &SharedJobStore::cancel_schedule, without_gil)
      .def("schedules", &SharedJobStore::schedules, without_gil)
      .def("listen", &SharedJobStore::listen, without_gil)
      .def("drain", &SharedJobStore::drain, without_gil)
      .def("last_error", &SharedJobStore::last_error, without_gil)
      .def("cancel", &SharedJobStore::cancel, without_gil)
      .def("retry", &SharedJobStore::retry, without_gil)
      .def("find", &SharedJobStore::find, without_gil)
      .def("jobs", &SharedJobStore::jobs, without_gil)
      .def("counts", &SharedJobStore::counts, without_gil)
      .def("compact", &SharedJobStore::compact, without_gil)
      .def("check_compaction", &SharedJobStore::check_compaction, without_gil)
      .def("close", &SharedJobStore::close, without_gil);
}

}  // namespace varve::python
