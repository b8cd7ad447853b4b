// SPDX-License-Identifier: MIT OR Apache-2.0
// The job queue. A job crosses as the tuple of fields that varve/_jobs.py names.
#include <memory>
#include <shared_mutex>
#include <stop_token>
#include <tuple>

#include "base/text_coding.hpp"
#include "bindings/python/requests.hpp"
#include "io/writer_guard.hpp"
#include "tay/payload/job_options.hpp"
#include "tay/payload/value_json.hpp"
#include "tay/queue/files/policy_file.hpp"
#include "tay/queue/server/job_client.hpp"
#include "tay/queue/server/job_protocol.hpp"
#include "tay/queue/torn_tail.hpp"
#include "varve/tay.hpp"

namespace varve::python {

inline auto job_fields(const tay::JobInfo& job) {
  const tay::JobDefinition& definition = job.definition;
  return std::tuple(base::to_hex(job.id), std::string(to_text(job.state)), definition.worker_key,
                    definition.queue_key, definition.args_json, job.attempt,
                    definition.max_attempts, definition.timeout_ms, job.execution, job.revision,
                    job.diagnostic, definition.scheduled_at_ms, job.eligible_at_ms,
                    job.inserted_at_ms, job.attempted_at_ms, job.completed_at_ms);
}

}  // namespace varve::python

template <>
struct pybind11::detail::type_caster<varve::tay::JobInfo>
    : varve::python::CastThrough<varve::python::job_fields> {};

namespace varve::python {

namespace {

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
      static_cast<unsigned>(std::min<std::uint64_t>(number("format_version", 2), 3));
  if (numbers.contains("retention_minutes")) {
    out.retention = std::chrono::minutes(static_cast<std::int64_t>(number("retention_minutes", 0)));
  }
  if (numbers.contains("compact_after_bytes")) {
    out.compact_after_bytes = number("compact_after_bytes", 0);
  }
  out.durability = number("sync", 1) != 0 ? tay::Durability::sync : tay::Durability::write;
  out.crash_counts_as_attempt = number("crash_counts_as_attempt", 0) != 0;
  out.enforce_timeouts = number("enforce_timeouts", 0) != 0;
  out.salvage_torn_tail = number("salvage_torn_tail", 1) != 0;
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
class SharedJobs {
 public:
  SharedJobs(const std::string& path, bool create,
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

  Held<tay::JobStore, std::shared_lock<std::shared_mutex>> use() {
    unwrap(guard_.check());
    std::shared_lock lock(mutex_);
    if (stop_.stop_requested()) {
      refuse("closed", "the job store is closed");
    }
    return {std::move(lock), *store_};
  }
  std::stop_token closing() const { return stop_.get_token(); }

  void close() {
    if (guard_.inherited()) {
      return;
    }
    stop_.request_stop();
    const std::scoped_lock lock(mutex_);
    store_.reset();
  }

 private:
  io::WriterGuard guard_;  // keeps a forked child away from mutex_
  std::unique_ptr<tay::JobStore> store_;
  std::stop_source stop_;
  std::shared_mutex mutex_;
};

tay::JobInfo insert_job(SharedJobs& jobs, const std::optional<std::string>& id,
                        const std::string& worker, const std::string& queue,
                        const std::string& args_json, std::uint32_t max_attempts,
                        std::uint32_t timeout_ms, std::optional<std::uint64_t> scheduled_at_ms) {
  const auto store = jobs.use();
  const tay::JobDefinition definition{worker,       queue,      args_json,
                                      max_attempts, timeout_ms, scheduled_at_ms};
  return unwrap(store->insert(id ? parse_job_id(*id) : store->new_id(), definition)).job;
}

Result<void> set_job_policy(SharedJobs& jobs, const std::string& queue,
                            const std::string& changes) {
  const auto store = jobs.use();
  base::Bytes value;
  unwrap(tay::encode_json(changes, false, value));
  return store->set_policy(queue,
                           unwrap(tay::changed_policy(unwrap(store->policies())[queue], value)));
}

// Schedules cross as the JSON of the socket's protocol, so that Python has one form for both.
std::string put_schedule(SharedJobs& jobs, const std::string& id, const std::string& request) {
  const auto store = jobs.use();
  base::Bytes value;
  unwrap(tay::encode_json(request, false, value));
  tay::MapFields in(value);
  const tay::ScheduleDefinition definition = unwrap(tay::read_schedule_request(in, 0));
  return tay::schedule_json(unwrap(store->schedule(id, definition))).text();
}

Result<std::string> listen_for_jobs(SharedJobs& jobs, const std::string& socket_path,
                                    std::uint32_t mode, bool cancel_replaced_schedules,
                                    std::uint32_t schedule_timeout_ms) {
  tay::ListenOptions options;
  options.socket_path = socket_path;
  options.socket_mode = mode;
  options.schedule_timeout_ms = schedule_timeout_ms;
  options.cancel_replaced_schedules = cancel_replaced_schedules;
  return jobs.use()->listen(options);
}

void define_jobs(py::module_& module) {
  module.def("ask_job_owner", ask_job_owner, py::call_guard<WithoutGil>());
  module.def("check_job", check_job);
  py::class_<SharedJobs> store(module, "JobStore");
  store.def(py::init([](const std::string& path, bool create,
                        const std::map<std::string, std::uint64_t>& numbers) {
    const InHandle away;
    return std::make_unique<SharedJobs>(path, create, numbers);
  }));
  using Text = const std::string&;
  auto def = handle_methods(store);
  def("insert", insert_job);
  def("start_next", [](SharedJobs& jobs, Text queue, std::uint32_t wait_ms) {
    return jobs.use()->wait_next(queue, std::chrono::milliseconds(wait_ms), jobs.closing());
  });
  def("finish", [](SharedJobs& jobs, Text id, std::uint64_t execution, std::uint8_t outcome) {
    return jobs.use()->finish(parse_job_id(id), execution, static_cast<tay::Outcome>(outcome));
  });
  def("finish_with_error", [](SharedJobs& jobs, Text id, std::uint64_t execution,
                              std::uint8_t outcome, Text message, Text traceback) {
    return jobs.use()->finish_with_error(parse_job_id(id), execution, message, traceback,
                                         static_cast<tay::Outcome>(outcome));
  });
  def("complete", [](SharedJobs& jobs, Text id, std::uint64_t execution, Text result) {
    return jobs.use()->complete(parse_job_id(id), execution, result);
  });
  def("result", [](SharedJobs& jobs, Text id) { return jobs.use()->result(parse_job_id(id)); });
  def("cancel", [](SharedJobs& jobs, Text id) { return jobs.use()->cancel(parse_job_id(id)); });
  def("retry", [](SharedJobs& jobs, Text id) { return jobs.use()->retry(parse_job_id(id)); });
  def("find", [](SharedJobs& jobs, Text id) { return jobs.use()->find(parse_job_id(id)); });
  def("jobs", [](SharedJobs& jobs) { return jobs.use()->jobs(); });
  def("last_error", [](SharedJobs& jobs, Text id) {
    const auto error = unwrap(jobs.use()->last_error(parse_job_id(id)));
    return error ? std::optional(
                       std::tuple(error->message, error->traceback, error->attempt, error->at_ms))
                 : std::nullopt;
  });
  def("counts", [](SharedJobs& jobs) {
    const auto states = unwrap(jobs.use()->states());
    std::map<std::string, std::uint64_t> out;
    for (std::size_t i = 0; i < states.size(); ++i) {
      out.emplace(to_text(static_cast<tay::JobState>(i)), states[i]);
    }
    return out;
  });
  def("set_policy", set_job_policy);
  def("policies",
      [](SharedJobs& jobs) { return tay::policies_json(unwrap(jobs.use()->policies())).text(); });
  def("schedule", put_schedule);
  def("cancel_schedule", [](SharedJobs& jobs, Text id) {
    return tay::schedule_json(unwrap(jobs.use()->cancel_schedule(id))).text();
  });
  def("schedules", [](SharedJobs& jobs) {
    const auto schedules = unwrap(jobs.use()->schedules());
    std::vector<std::string> out;
    for (const tay::ScheduleInfo& one : schedules) {
      out.push_back(tay::schedule_json(one).text());
    }
    return out;
  });
  def("listen", listen_for_jobs);
  def("drain", [](SharedJobs& jobs, std::uint32_t wait_ms) {
    return jobs.use()->drain(std::chrono::milliseconds(wait_ms));
  });
  def("compact", [](SharedJobs& jobs) { return unwrap(jobs.use()->compact()).expired_jobs; });
  def("check_compaction", [](SharedJobs& jobs) {
    if (auto error = jobs.use()->compaction_error()) {
      throw Failure{*std::move(error)};
    }
  });
  def("close", &SharedJobs::close);
}

const ModulePart k_jobs_part(define_jobs);

}  // namespace

}  // namespace varve::python
