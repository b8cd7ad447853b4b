// SPDX-License-Identifier: MIT OR Apache-2.0
// The store to embed: one engine behind a group-commit queue.
#include <algorithm>
#include <tuple>
#include <utility>

#include "tay/payload/value_json.hpp"
#include "tay/queue/job_store_impl.hpp"

namespace varve::tay {

namespace {

// A batch with more waiting bytes is written in parts.
constexpr std::size_t k_part_bytes = std::size_t{16} << 20;

// A wait for a time of day is measured again this often, in case the clock was set forward.
constexpr std::uint64_t k_max_timed_sleep_ms = 1000;
constexpr std::size_t k_max_started_at_once = 4096;
constexpr std::chrono::milliseconds k_max_wait = std::chrono::years(100);

}  // namespace

Result<void> JobStore::Impl::submit(std::span<JobOperation> operations) {
  VARVE_TRY(guard.check());
  return queue.submit(operations);
}

Result<void> JobStore::Impl::transact(const std::function<void()>& step, bool by_listener) {
  JobOperation operation;
  operation.kind = JobOperation::Kind::call;
  operation.step = &step;
  operation.by_listener = by_listener;
  VARVE_TRY(submit({&operation, 1}));
  return operation.refusal;
}

Result<void> JobStore::Impl::commit(std::span<JobOperation* const> batch) {
  return change([&] {
    mutex.assume_held();
    const std::size_t held = engine.held().size();
    const std::uint64_t before = engine.writer().next_sequence();
    const std::uint64_t policy_changes = engine.policy_changes();
    auto done = perform_all(batch);
    const bool has_news = !done || engine.writer().next_sequence() != before ||
                          engine.held().size() != held || engine.policy_changes() != policy_changes;
    if (done) {
      guard.after_commit([this] {
        mutex.assume_held();
        compact_if_due();
      });
    }
    if (has_news || !guard.usable()) {
      changed.notify_all();
      if (listener && !std::ranges::all_of(batch, &JobOperation::by_listener)) {
        listener->wake();
      }
    }
    return done;
  });
}

bool JobStore::Impl::sleep_until_work(std::string_view queue_key,
                                      std::chrono::steady_clock::time_point deadline,
                                      const std::stop_token& stop) {
  const std::stop_callback wake(stop, [this] {
    if (!guard.inherited()) {
      const base::MutexLock lock(mutex);
      changed.notify_all();
    }
  });
  base::MutexLock lock(mutex);
  for (;;) {
    const auto now = std::chrono::steady_clock::now();
    if (stop.stop_requested() || now >= deadline) {
      return false;
    }
    if (!guard.usable()) {
      return true;
    }
    const std::optional<std::uint64_t> idle =
        sooner(engine.idle_ms(queue_key), scheduler.idle_ms());
    if (idle == 0U || engine.writer().poison()) {
      return true;
    }
    const std::chrono::milliseconds sleep(
        static_cast<std::int64_t>(std::min(idle.value_or(0), k_max_timed_sleep_ms)));
    changed.wait_until(lock, idle ? std::min(deadline, now + sleep) : deadline);
  }
}

Result<void> JobStore::Impl::perform_all(std::span<JobOperation* const> batch) {
  LogWriter& writer = engine.writer();
  const bool was_poisoned = writer.poison().has_value();
  for (JobOperation* operation : batch) {
    operation->refusal = engine.with_space([&] {
      mutex.assume_held();
      return perform(*operation);
    });
    if (writer.waiting_bytes() > k_part_bytes) {
      VARVE_TRY(writer.commit());
    }
  }
  // A rotation or compaction commits too. If that failed, earlier operations are not durable.
  if (const std::optional<Error>& failure = writer.poison(); failure && !was_poisoned) {
    return std::unexpected(*failure);
  }
  return writer.waiting_bytes() == 0 ? Result<void>() : writer.commit();
}

Result<void> JobStore::Impl::perform(JobOperation& operation) {
  VARVE_TRY(check_poison());
  if (operation.kind == JobOperation::Kind::call) {
    (*operation.step)();
    return {};
  }
  VARVE_TRY(engine.expire_overdue());
  switch (operation.kind) {
    case JobOperation::Kind::insert: {
      VARVE_ASSIGN(const auto inserted, engine.insert(*operation.new_job));
      operation.existed = inserted.existed;
      VARVE_ASSIGN(operation.job, engine.copy(inserted.job));
      return {};
    }
    case JobOperation::Kind::make_due_available: {
      tend();
      VARVE_ASSIGN(operation.count, engine.make_due_available());
      return {};
    }
    case JobOperation::Kind::next_ready:
    case JobOperation::Kind::start_next: {
      scheduler.run_due();
      VARVE_ASSIGN(const auto first, engine.next_ready(operation.queue_key));
      return first ? perform_on(operation, *first) : Result<void>();
    }
    default:
      break;
  }
  VARVE_ASSIGN(const JobEngine::Index index, engine.require(operation.id));
  return perform_on(operation, index);
}

Result<void> JobStore::Impl::perform_on(JobOperation& operation, JobEngine::Index index) {
  VARVE_TRY(engine.load(index));
  switch (operation.kind) {
    case JobOperation::Kind::start:
    case JobOperation::Kind::start_next:
      VARVE_TRY(engine.start(index));
      break;
    case JobOperation::Kind::finish:
      VARVE_TRY(engine.finish(index, operation.execution, operation.outcome, operation.failure));
      break;
    case JobOperation::Kind::cancel:
      VARVE_TRY(engine.cancel(index));
      break;
    case JobOperation::Kind::retry:
      VARVE_TRY(engine.retry(index));
      break;
    default:
      break;
  }
  VARVE_ASSIGN(operation.job, engine.copy(index));
  return {};
}

Result<JobInfo> JobStore::Impl::submit_for_job(JobOperation operation) {
  VARVE_TRY(submit({&operation, 1}));
  VARVE_TRY(operation.refusal);
  return job_info(*operation.job);
}

Result<std::optional<JobInfo>> JobStore::Impl::submit_for_queue(JobOperation::Kind kind,
                                                                std::string_view queue_key) {
  JobOperation operation;
  operation.kind = kind;
  operation.queue_key = queue_key;
  VARVE_TRY(submit({&operation, 1}));
  VARVE_TRY(operation.refusal);
  return operation.job ? std::optional(job_info(*operation.job)) : std::nullopt;
}

JobStore::JobStore(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}
JobStore::~JobStore() { impl_->guard.leak_if_inherited(impl_); }

JobId JobStore::new_id() { return impl_->unlocked_engine.new_id(); }

Result<JobStore::Insertion> JobStore::insert(const JobId& id, const JobDefinition& definition) {
  VARVE_ASSIGN(const Bytes bytes, encode_job_definition(definition));
  const NewJob job = impl_->unlocked_engine.prepare(id, bytes);
  JobOperation operation;
  operation.new_job = &job;
  VARVE_TRY(impl_->submit({&operation, 1}));
  VARVE_TRY(operation.refusal);
  return Insertion{job_info(*operation.job), operation.existed};
}

Result<std::vector<Result<JobStore::Insertion>>> JobStore::insert_all(
    std::span<const Submission> submissions) {
  std::vector<Result<Bytes>> definitions;
  std::vector<NewJob> prepared;
  std::vector<JobOperation> operations;
  // Reserved, because each of them points into the one before.
  definitions.reserve(submissions.size());
  prepared.reserve(submissions.size());
  operations.reserve(submissions.size());
  for (const Submission& submission : submissions) {
    if (const auto& bytes =
            definitions.emplace_back(encode_job_definition(submission.definition))) {
      operations.emplace_back().new_job =
          &prepared.emplace_back(impl_->unlocked_engine.prepare(submission.id, *bytes));
    }
  }
  VARVE_TRY(impl_->submit(operations));
  std::vector<Result<Insertion>> out;
  out.reserve(submissions.size());
  auto operation = operations.begin();
  for (const Result<Bytes>& bytes : definitions) {
    if (!bytes) {
      out.emplace_back(std::unexpect, bytes.error());
    } else if (const JobOperation& done = *operation++; !done.refusal) {
      out.emplace_back(std::unexpect, done.refusal.error());
    } else {
      out.emplace_back(Insertion{job_info(*done.job), done.existed});
    }
  }
  return out;
}

Result<std::vector<JobInfo>> JobStore::start_many(std::string_view queue_key,
                                                  std::size_t max_jobs) {
  std::vector<JobOperation> operations(std::min(max_jobs, k_max_started_at_once));
  for (JobOperation& operation : operations) {
    operation.kind = JobOperation::Kind::start_next;
    operation.queue_key = queue_key;
  }
  VARVE_TRY(impl_->submit(operations));
  std::vector<JobInfo> out;
  for (const JobOperation& operation : operations) {
    if (operation.job) {
      out.push_back(job_info(*operation.job));
    }
  }
  // Jobs that did start must reach the caller; the next call meets the refusal again.
  if (out.empty() && !operations.empty()) {
    VARVE_TRY(operations.front().refusal);
  }
  return out;
}

Result<std::vector<Result<JobInfo>>> JobStore::finish_all(std::span<const Completion> completions) {
  std::vector<JobOperation> operations(completions.size());
  for (std::size_t i = 0; i < completions.size(); ++i) {
    operations[i].kind = JobOperation::Kind::finish;
    operations[i].id = completions[i].id;
    operations[i].execution = completions[i].execution;
    operations[i].outcome = completions[i].outcome;
    operations[i].failure = completions[i].failure;
  }
  VARVE_TRY(impl_->submit(operations));
  std::vector<Result<JobInfo>> out;
  out.reserve(operations.size());
  for (const JobOperation& done : operations) {
    if (done.refusal) {
      out.emplace_back(job_info(*done.job));
    } else {
      out.emplace_back(std::unexpect, done.refusal.error());
    }
  }
  return out;
}

Result<std::optional<JobInfo>> JobStore::next_ready(std::string_view queue_key) {
  return impl_->submit_for_queue(JobOperation::Kind::next_ready, queue_key);
}

Result<std::optional<JobInfo>> JobStore::start_next(std::string_view queue_key) {
  return impl_->submit_for_queue(JobOperation::Kind::start_next, queue_key);
}

Result<std::optional<JobInfo>> JobStore::wait_next(std::string_view queue_key,
                                                   std::chrono::milliseconds timeout,
                                                   const std::stop_token& stop) {
  const auto deadline = std::chrono::steady_clock::now() +
                        std::clamp(timeout, std::chrono::milliseconds(0), k_max_wait);
  while (!stop.stop_requested()) {
    auto job = start_next(queue_key);
    if (!job || *job || !impl_->sleep_until_work(queue_key, deadline, stop)) {
      return job;
    }
  }
  return std::nullopt;
}

Result<JobInfo> JobStore::start(const JobId& id) {
  JobOperation operation;
  operation.kind = JobOperation::Kind::start;
  operation.id = id;
  return impl_->submit_for_job(std::move(operation));
}

Result<JobInfo> JobStore::finish(const JobId& id, std::uint64_t execution, Outcome outcome,
                                 Failure failure) {
  JobOperation operation;
  operation.kind = JobOperation::Kind::finish;
  operation.id = id;
  operation.execution = execution;
  operation.outcome = outcome;
  operation.failure = failure;
  return impl_->submit_for_job(std::move(operation));
}

Result<JobInfo> JobStore::finish_with_error(const JobId& id, std::uint64_t execution,
                                            std::string_view message, std::string_view traceback,
                                            Outcome outcome) {
  if (outcome == Outcome::success) {
    return fail(ErrorCode::invalid_argument, "outcome", "a success has no error");
  }
  const auto step = [&]() -> Result<JobCopy> {
    impl_->mutex.assume_held();
    JobEngine& engine = impl_->engine;
    VARVE_TRY(engine.expire_overdue());
    VARVE_ASSIGN(const JobEngine::Index index, engine.require(id));
    VARVE_TRY(engine.load(index));
    VARVE_TRY(engine.finish(index, execution, outcome, Failure::returned_error));
    const Job& job = engine.job(index);
    std::ignore = engine.errors().put(
        job, {std::string(message), std::string(traceback), job.attempt, engine.now_ms()});
    return engine.copy(index);
  };
  VARVE_ASSIGN(const JobCopy job, impl_->transact_for(step));
  return job_info(job);
}

Result<JobInfo> JobStore::complete(const JobId& id, std::uint64_t execution,
                                   std::string_view result_json) {
  Bytes result;
  if (const auto encoded = encode_json(result_json, false, result); !encoded) {
    return fail(ErrorCode::invalid_argument, "invalid_result", encoded.error().message);
  }
  const auto step = [&]() -> Result<JobCopy> {
    impl_->mutex.assume_held();
    JobEngine& engine = impl_->engine;
    VARVE_TRY(engine.expire_overdue());
    VARVE_ASSIGN(const JobEngine::Index index, engine.require(id));
    VARVE_TRY(engine.load(index));
    VARVE_TRY(engine.complete(index, execution, result));
    return engine.copy(index);
  };
  VARVE_ASSIGN(const JobCopy job, impl_->transact_for(step));
  return job_info(job);
}

Result<std::string> JobStore::result(const JobId& id) const {
  VARVE_ASSIGN(const auto lock, impl_->hold());
  VARVE_ASSIGN(const JobEngine::Index index, impl_->engine.require(id));
  VARVE_ASSIGN(const ByteSpan value, impl_->engine.result(index));
  return value_json(value);
}

Result<std::optional<JobError>> JobStore::last_error(const JobId& id) const {
  VARVE_ASSIGN(const auto lock, impl_->hold());
  VARVE_ASSIGN(const JobEngine::Index index, impl_->engine.require(id));
  return impl_->engine.last_error(index);
}

Result<JobInfo> JobStore::cancel(const JobId& id) {
  JobOperation operation;
  operation.kind = JobOperation::Kind::cancel;
  operation.id = id;
  return impl_->submit_for_job(std::move(operation));
}

Result<JobInfo> JobStore::retry(const JobId& id) {
  JobOperation operation;
  operation.kind = JobOperation::Kind::retry;
  operation.id = id;
  return impl_->submit_for_job(std::move(operation));
}

Result<std::uint64_t> JobStore::make_due_available() {
  JobOperation operation;
  operation.kind = JobOperation::Kind::make_due_available;
  VARVE_TRY(impl_->submit({&operation, 1}));
  VARVE_TRY(operation.refusal);
  return operation.count;
}

Result<std::uint64_t> JobStore::seal() {
  return impl_->change([this] {
    impl_->mutex.assume_held();
    auto sealed = impl_->engine.rotate();
    impl_->changed.notify_all();  // a failure poisons the store
    return sealed;
  });
}

std::optional<Error> JobStore::compaction_error() const {
  const auto lock = impl_->hold();
  return lock ? impl_->compaction_error : std::optional(lock.error());
}

Result<std::optional<JobInfo>> JobStore::find(const JobId& id) const {
  VARVE_ASSIGN(auto lock, impl_->hold());
  VARVE_ASSIGN(const auto index, impl_->engine.find(id));
  if (!index) {
    return std::nullopt;
  }
  VARVE_ASSIGN(const JobCopy found, impl_->engine.copy(*index));
  lock.unlock();
  return job_info(found);
}

Result<std::vector<JobInfo>> JobStore::jobs() const {
  VARVE_ASSIGN(const auto lock, impl_->hold());
  VARVE_TRY(impl_->check_poison());
  const JobTable& table = impl_->engine.jobs();
  std::vector<JobInfo> out;
  out.reserve(table.size());
  for (const std::uint32_t index : table.sorted()) {
    VARVE_ASSIGN(const JobCopy job, impl_->engine.copy(index));
    out.push_back(job_info(job));
  }
  return out;
}

Result<std::array<std::uint64_t, k_job_states>> JobStore::states() const {
  VARVE_ASSIGN(const auto lock, impl_->hold());
  VARVE_TRY(impl_->check_poison());
  return impl_->engine.jobs().states();
}

Result<std::optional<std::uint64_t>> JobStore::next_due_ms() const {
  VARVE_ASSIGN(const auto lock, impl_->hold());
  VARVE_TRY(impl_->check_poison());
  const auto first = impl_->engine.first_waiting();
  return first ? std::optional(first->first) : std::nullopt;
}

std::uint64_t JobStore::settled() const { return impl_->settled; }

const std::string& JobStore::original_path() const { return impl_->original_path; }

std::uint64_t JobStore::next_sequence() const {
  const auto lock = impl_->hold();
  return lock && impl_->engine.writer().writable() ? impl_->engine.writer().next_sequence() : 0;
}

bool JobStore::poisoned() const {
  const auto lock = impl_->hold();
  return !lock || impl_->engine.writer().poison().has_value();
}

}  // namespace varve::tay
