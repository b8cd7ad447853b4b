// SPDX-License-Identifier: MIT OR Apache-2.0
// The C interface's job queue.
#include <bit>
#include <memory>
#include <optional>
#include <stop_token>

#include "bindings/c/handles.hpp"
#include "io/fork.hpp"
#include "tay/queue/torn_tail.hpp"
#include "varve/tay.hpp"
#include "varve/tay_jobs.h"

using namespace varve;

struct varve_job_store {
  std::unique_ptr<tay::JobStore> jobs;
  std::stop_source stop;
  io::ProcessTag process = {};
};

namespace {

static_assert(VARVE_JOB_STATES == tay::k_job_states);
static_assert(static_cast<int>(tay::JobState::cancelled) == VARVE_JOB_CANCELLED);
static_assert(static_cast<int>(tay::Outcome::interrupted) == VARVE_JOB_INTERRUPTED);

// The result points into `info`.
varve_job c_job(const tay::JobInfo& info) {
  const tay::JobDefinition& definition = info.definition;
  return {.id = std::bit_cast<varve_job_id>(info.id),
          .state = static_cast<varve_job_state>(info.state),
          .worker = definition.worker_key.c_str(),
          .queue = definition.queue_key.c_str(),
          .args_json = definition.args_json.c_str(),
          .max_attempts = definition.max_attempts,
          .timeout_ms = definition.timeout_ms,
          .attempt = info.attempt,
          .diagnostic = info.diagnostic.value_or(0),
          .execution = info.execution.value_or(0),
          .revision = info.revision,
          .scheduled_at_ms = definition.scheduled_at_ms.value_or(0),
          .eligible_at_ms = info.eligible_at_ms.value_or(0),
          .inserted_at_ms = info.inserted_at_ms,
          .attempted_at_ms = info.attempted_at_ms.value_or(0),
          .completed_at_ms = info.completed_at_ms.value_or(0)};
}

struct OwnedJob : varve_job {
  tay::JobInfo info;
};

tay::JobId native_job_id(varve_job_id id) { return std::bit_cast<tay::JobId>(id); }

// Runs `call`, which returns a job or an optional one, and hands that to the caller.
template <class Call>
varve_code with_job(varve_job_store* store, varve_job** job, varve_error** error, Call call) {
  if (job != nullptr) {
    *job = nullptr;
  }
  return c::guarded(error, [&]() -> Result<void> {
    VARVE_TRY(c::require(store != nullptr, "store"));
    // Allocated first, so that a job is not started and then lost for lack of memory.
    auto owned = std::make_unique<OwnedJob>();
    VARVE_ASSIGN(std::optional<tay::JobInfo> info, call(*store->jobs));
    if (info && job != nullptr) {
      owned->info = *std::move(info);
      static_cast<varve_job&>(*owned) = c_job(owned->info);
      *job = owned.release();
    }
    return {};
  });
}

Result<tay::JobStoreOptions> native_job_options(const varve_job_store_options* given) {
  VARVE_ASSIGN(const varve_job_store_options options, c::read_options(given));
  tay::JobStoreOptions out;
  c::set_if_given(out.format_version, options.format_version);
  if (options.retention_minutes == VARVE_JOB_NEVER) {
    out.retention = tay::k_keep_forever;
  } else if (options.retention_minutes != 0) {
    out.retention = std::chrono::minutes(static_cast<std::int64_t>(options.retention_minutes));
  }
  if (options.compact_after_bytes != 0) {
    out.compact_after_bytes =
        options.compact_after_bytes == VARVE_JOB_NEVER ? 0 : options.compact_after_bytes;
  }
  out.durability = options.no_sync != 0 ? tay::Durability::write : tay::Durability::sync;
  out.crash_counts_as_attempt = options.crash_counts_as_attempt != 0;
  out.enforce_timeouts = options.enforce_timeouts != 0;
  out.salvage_torn_tail = options.refuse_torn_tail == 0;
  c::set_if_given(out.budgets.retained_jobs, options.retained_jobs);
  c::set_if_given(out.budgets.retained_bytes, options.retained_bytes);
  c::set_if_given(out.budgets.retained_nodes, options.retained_nodes);
  c::set_if_given(out.budgets.backlog_bytes, options.backlog_bytes);
  return out;
}

Result<tay::JobDefinition> native_job_definition(const varve_job_definition* given) {
  VARVE_ASSIGN(const varve_job_definition definition, c::read_options(given));
  VARVE_TRY(c::require(definition.worker != nullptr, "the definition and its worker"));
  tay::JobDefinition out;
  out.worker_key = definition.worker;
  c::set_if_given(out.queue_key, definition.queue);
  c::set_if_given(out.args_json, definition.args_json);
  c::set_if_given(out.max_attempts, definition.max_attempts);
  c::set_if_given(out.timeout_ms, definition.timeout_ms);
  c::set_if_given(out.scheduled_at_ms, definition.scheduled_at_ms);
  return out;
}

Result<tay::ScheduleDefinition> native_schedule(const varve_job_schedule* given) {
  VARVE_ASSIGN(const varve_job_schedule schedule, c::read_options(given));
  if (schedule.overlap < 0 || schedule.overlap > static_cast<int>(tay::Overlap::allow)) {
    return fail(ErrorCode::invalid_argument, "invalid_schedule", "overlap must be 0, 1 or 2");
  }
  tay::ScheduleDefinition out;
  VARVE_ASSIGN(out.job, native_job_definition(schedule.job));
  c::set_if_given(out.cron, schedule.cron);
  out.every_ms = schedule.every_ms;
  c::set_if_given(out.timezone, schedule.timezone);
  out.catch_up = schedule.catch_up_all != 0 ? tay::CatchUp::all : tay::CatchUp::latest;
  out.overlap = static_cast<tay::Overlap>(schedule.overlap);
  c::set_if_given(out.start_at_ms, schedule.start_at_ms);
  return out;
}

template <class Open>
varve_code open_job_store(const char* path, const varve_job_store_options* options, Open open,
                          varve_job_store** store, varve_error** error) {
  return c::guarded(error, [&]() -> Result<void> {
    VARVE_TRY(c::require(path != nullptr && store != nullptr, "path and store"));
    *store = nullptr;
    VARVE_ASSIGN(const tay::JobStoreOptions native, native_job_options(options));
    VARVE_ASSIGN(auto jobs,
                 tay::with_torn_tail_remedy(open(io::posix_file_system(), path, native),
                                            "clear refuse_torn_tail in varve_job_store_options"));
    *store = new varve_job_store{std::move(jobs), std::stop_source()};
    return {};
  });
}

}  // namespace

extern "C" {

varve_code varve_job_store_create(const char* path, const varve_job_store_options* options,
                                  varve_job_store** store, varve_error** error) {
  const auto create = [](auto&&... given) { return tay::JobStore::create(given...); };
  return open_job_store(path, options, create, store, error);
}

varve_code varve_job_store_open(const char* path, const varve_job_store_options* options,
                                varve_job_store** store, varve_error** error) {
  return open_job_store(path, options, tay::JobStore::open, store, error);
}

varve_code varve_job_store_open_or_create(const char* path, const varve_job_store_options* options,
                                          varve_job_store** store, varve_error** error) {
  return open_job_store(path, options, tay::JobStore::open_or_create, store, error);
}

varve_code varve_job_store_listen(varve_job_store* store, const char* socket_path, unsigned mode,
                                  varve_error** error) {
  return c::guarded(error, [&]() -> Result<void> {
    VARVE_TRY(c::require(store != nullptr, "store"));
    tay::ListenOptions options;
    c::set_if_given(options.socket_path, socket_path);
    c::set_if_given(options.socket_mode, mode);
    VARVE_TRY(store->jobs->listen(options));
    return {};
  });
}

varve_code varve_job_store_schedule(varve_job_store* store, const char* id,
                                    const varve_job_schedule* schedule, varve_error** error) {
  return c::guarded(error, [&]() -> Result<void> {
    VARVE_TRY(c::require(store != nullptr && id != nullptr, "store and id"));
    if (schedule == nullptr) {
      VARVE_TRY(store->jobs->cancel_schedule(id));
      return {};
    }
    VARVE_ASSIGN(const tay::ScheduleDefinition native, native_schedule(schedule));
    VARVE_TRY(store->jobs->schedule(id, native));
    return {};
  });
}

varve_code varve_job_store_set_policy(varve_job_store* store, const char* queue,
                                      const varve_job_policy* policy, varve_error** error) {
  return c::guarded(error, [&]() -> Result<void> {
    VARVE_TRY(c::require(store != nullptr, "store"));
    VARVE_ASSIGN(const varve_job_policy given, c::read_options(policy));
    tay::QueuePolicy native{.concurrency = given.concurrency,
                            .rate = given.rate,
                            .priority = given.priority,
                            .paused = given.paused != 0,
                            .backoff_ms = given.backoff_ms};
    c::set_if_given(native.rate_period_ms, given.rate_period_ms);
    c::set_if_given(native.max_backoff_ms, given.max_backoff_ms);
    return store->jobs->set_policy(queue != nullptr ? queue : "default", native);
  });
}

void varve_job_store_stop(varve_job_store* store) {
  // In a child, waking a waiter of the parent could block on a mutex that nobody will release.
  if (store != nullptr && !store->process.inherited()) {
    store->stop.request_stop();
  }
}

void varve_job_store_close(varve_job_store* store) { delete store; }

varve_code varve_job_store_compact(varve_job_store* store, uint64_t* expired, varve_error** error) {
  return c::guarded(error, [&]() -> Result<void> {
    VARVE_TRY(c::require(store != nullptr, "store"));
    VARVE_ASSIGN(const tay::Compaction done, store->jobs->compact());
    if (expired != nullptr) {
      *expired = done.expired_jobs;
    }
    return {};
  });
}

varve_code varve_job_store_compaction_error(varve_job_store* store, varve_error** error) {
  return c::guarded(error, [&]() -> Result<void> {
    VARVE_TRY(c::require(store != nullptr, "store"));
    if (auto failure = store->jobs->compaction_error()) {
      return std::unexpected(*std::move(failure));
    }
    return {};
  });
}

varve_code varve_job_store_counts(varve_job_store* store, uint64_t* counts, varve_error** error) {
  return c::guarded(error, [&]() -> Result<void> {
    VARVE_TRY(c::require(store != nullptr && counts != nullptr, "store and counts"));
    VARVE_ASSIGN(const auto states, store->jobs->states());
    std::ranges::copy(states, counts);
    return {};
  });
}

void varve_job_free(varve_job* job) { delete static_cast<OwnedJob*>(job); }

varve_code varve_job_insert(varve_job_store* store, const varve_job_id* id,
                            const varve_job_definition* definition, varve_job** job,
                            varve_error** error) {
  return with_job(store, job, error, [&](tay::JobStore& jobs) -> Result<tay::JobInfo> {
    VARVE_ASSIGN(const tay::JobDefinition native, native_job_definition(definition));
    VARVE_ASSIGN(auto inserted,
                 jobs.insert(id != nullptr ? native_job_id(*id) : jobs.new_id(), native));
    return std::move(inserted.job);
  });
}

varve_code varve_job_start_next(varve_job_store* store, const char* queue, uint32_t wait_ms,
                                varve_job** job, varve_error** error) {
  return with_job(
      store, job, error, [&](tay::JobStore& jobs) -> Result<std::optional<tay::JobInfo>> {
        VARVE_TRY(c::require(job != nullptr, "job"));
        return jobs.wait_next(queue != nullptr ? queue : "default",
                              std::chrono::milliseconds(wait_ms), store->stop.get_token());
      });
}

varve_code varve_job_finish(varve_job_store* store, varve_job_id id, uint64_t execution,
                            int outcome, varve_job** job, varve_error** error) {
  return with_job(store, job, error, [&](tay::JobStore& jobs) -> Result<tay::JobInfo> {
    if (outcome < VARVE_JOB_SUCCESS || outcome > VARVE_JOB_INTERRUPTED) {
      return fail(ErrorCode::invalid_argument, "outcome", "the outcome is not a varve_job_outcome");
    }
    return jobs.finish(native_job_id(id), execution, static_cast<tay::Outcome>(outcome));
  });
}

varve_code varve_job_fail(varve_job_store* store, varve_job_id id, uint64_t execution,
                          const char* message, const char* traceback, varve_job** job,
                          varve_error** error) {
  return with_job(store, job, error, [&](tay::JobStore& jobs) -> Result<tay::JobInfo> {
    VARVE_TRY(c::require(message != nullptr, "message"));
    return jobs.finish_with_error(native_job_id(id), execution, message,
                                  traceback != nullptr ? traceback : "");
  });
}

varve_code varve_job_last_error(varve_job_store* store, varve_job_id id,
                                void (*take)(void* user, const char* message,
                                             const char* traceback),
                                void* user, varve_error** error) {
  return c::guarded(error, [&]() -> Result<void> {
    VARVE_TRY(c::require(store != nullptr && take != nullptr, "store and take"));
    VARVE_ASSIGN(const auto last, store->jobs->last_error(native_job_id(id)));
    if (last) {
      take(user, last->message.c_str(), last->traceback.c_str());
    }
    return {};
  });
}

varve_code varve_job_complete(varve_job_store* store, varve_job_id id, uint64_t execution,
                              const char* result_json, varve_job** job, varve_error** error) {
  return with_job(store, job, error, [&](tay::JobStore& jobs) -> Result<tay::JobInfo> {
    VARVE_TRY(c::require(result_json != nullptr, "result_json"));
    return jobs.complete(native_job_id(id), execution, result_json);
  });
}

varve_code varve_job_result(varve_job_store* store, varve_job_id id,
                            void (*take)(void* user, const char* result_json), void* user,
                            varve_error** error) {
  return c::guarded(error, [&]() -> Result<void> {
    VARVE_TRY(c::require(store != nullptr && take != nullptr, "store and take"));
    VARVE_ASSIGN(const std::string result, store->jobs->result(native_job_id(id)));
    take(user, result.c_str());
    return {};
  });
}

varve_code varve_job_cancel(varve_job_store* store, varve_job_id id, varve_job** job,
                            varve_error** error) {
  return with_job(store, job, error,
                  [&](tay::JobStore& jobs) { return jobs.cancel(native_job_id(id)); });
}

varve_code varve_job_retry(varve_job_store* store, varve_job_id id, varve_job** job,
                           varve_error** error) {
  return with_job(store, job, error,
                  [&](tay::JobStore& jobs) { return jobs.retry(native_job_id(id)); });
}

varve_code varve_job_find(varve_job_store* store, varve_job_id id, varve_job** job,
                          varve_error** error) {
  return with_job(store, job, error,
                  [&](const tay::JobStore& jobs) { return jobs.find(native_job_id(id)); });
}

varve_code varve_job_list(varve_job_store* store, varve_job_fn take, void* user,
                          varve_error** error) {
  return c::guarded(error, [&]() -> Result<void> {
    VARVE_TRY(c::require(store != nullptr && take != nullptr, "store and take"));
    VARVE_ASSIGN(const auto all, store->jobs->jobs());
    for (const tay::JobInfo& info : all) {
      if (const varve_job job = c_job(info); take(user, &job) != 0) {
        break;
      }
    }
    return {};
  });
}

}  // extern "C"
