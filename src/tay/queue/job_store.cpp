// SPDX-License-Identifier: MIT OR Apache-2.0
// The store to embed: one engine behind a group-commit queue.
#include <algorithm>
#include <iterator>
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

// One system call draws this many ids.
constexpr std::size_t k_ids_per_draw = 64;

// The definition is read first, so that nothing can fail after the change.
template <class Change>
Result<JobCopy> changed_job(JobEngine& engine, const JobId& id, Change change) {
  VARVE_ASSIGN(const JobEngine::Index index, engine.require(id));
  VARVE_TRY(engine.load(index));
  VARVE_TRY(std::invoke(change, engine, index));
  return engine.copy(index);
}

struct InsertedJob {
  Job job;
  bool existed = false;
};

Result<InsertedJob> insert_job(JobEngine& engine, const NewJob& job) {
  VARVE_ASSIGN(const auto inserted, engine.insert(job));
  return InsertedJob{engine.shown(inserted.job), inserted.existed};
}

// A job is turned into a JobInfo by its own caller, and not while all others wait.
Result<JobInfo> info_of(const Result<JobCopy>& job) {
  VARVE_TRY(job);
  return job_info(*job);
}
Result<std::optional<JobInfo>> info_of(const Result<std::optional<JobCopy>>& job) {
  VARVE_TRY(job);
  return *job ? std::optional(job_info(**job)) : std::nullopt;
}
// Even a job that existed has the definition that was submitted.
Result<JobStore::Insertion> insertion_of(const Result<InsertedJob>& done, const NewJob& job) {
  VARVE_TRY(done);
  return JobStore::Insertion{job_info(done->job, job.event.definition), done->existed};
}

}  // namespace

Result<void> JobStore::Impl::transact(const std::function<void()>& step, bool by_listener) {
  VARVE_TRY(guard.check());
  JobOperation operation{step, by_listener};
  VARVE_TRY(queue.submit(operation));
  return operation.refusal;
}

template <class Step>
auto JobStore::Impl::change_jobs(std::size_t count, Step step)
    -> Result<std::vector<std::invoke_result_t<Step, JobEngine&, std::size_t>>> {
  using One = std::invoke_result_t<Step, JobEngine&, std::size_t>;
  std::vector<One> out;
  out.reserve(count);
  const auto attempt = [&]() -> One {
    mutex.assume_held();
    VARVE_TRY(check_poison());
    VARVE_TRY(engine.expire_overdue());
    return step(engine, out.size());
  };
  const auto all = [&] {
    mutex.assume_held();
    while (out.size() < count) {
      out.push_back(engine.with_space(attempt));
      commit_part();
    }
  };
  VARVE_TRY(guard.check());
  const std::function<void()> run = std::cref(all);
  JobOperation operation{run};
  VARVE_TRY(count == 0 ? Result<void>() : queue.submit(operation));
  while (out.size() < count) {  // the store was poisoned, and ran nothing
    out.emplace_back(std::unexpect, operation.refusal.error());
  }
  return out;
}

template <class Step>
auto JobStore::Impl::change_job(Step step) -> std::invoke_result_t<Step, JobEngine&> {
  VARVE_ASSIGN(auto done, change_jobs(1, [&](JobEngine& held, std::size_t) { return step(held); }));
  return std::move(done.front());
}

template <class Change>
Result<JobInfo> JobStore::Impl::change_job(const JobId& id, Change how) {
  return info_of(change_job([&](JobEngine& held) { return changed_job(held, id, how); }));
}

Result<void> JobStore::Impl::commit(std::span<JobOperation* const> batch) {
  return change([&] {
    mutex.assume_held();
    const std::size_t in_use = engine.runs().jobs_in_use();
    const std::uint64_t before = engine.writer().next_sequence();
    const std::uint64_t policy_changes = engine.policy_changes();
    auto done = perform_all(batch);
    const bool has_news = !done || engine.writer().next_sequence() != before ||
                          engine.runs().jobs_in_use() != in_use ||
                          engine.policy_changes() != policy_changes;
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

// A failure poisons the writer, which perform_all() reports.
void JobStore::Impl::commit_part() {
  if (engine.writer().waiting_bytes() > k_part_bytes) {
    std::ignore = engine.writer().commit();
  }
}

Result<void> JobStore::Impl::perform_all(std::span<JobOperation* const> batch) {
  LogWriter& writer = engine.writer();
  const bool was_poisoned = writer.poison().has_value();
  for (JobOperation* operation : batch) {
    operation->refusal = check_poison();
    if (operation->refusal) {
      operation->step();
      commit_part();
    }
  }
  // A rotation or compaction commits too. If that failed, earlier operations are not durable.
  if (const std::optional<Error>& failure = writer.poison(); failure && !was_poisoned) {
    return std::unexpected(*failure);
  }
  return writer.waiting_bytes() == 0 ? Result<void>() : writer.commit();
}

Result<std::optional<JobCopy>> JobStore::Impl::next_job(std::string_view queue_key, bool starts) {
  mutex.assume_held();
  scheduler.run_due();
  VARVE_ASSIGN(const auto first, engine.next_ready(queue_key));
  if (!first) {
    return std::nullopt;
  }
  VARVE_TRY(engine.load(*first));
  if (starts) {
    VARVE_TRY(engine.start(*first));
  }
  return engine.copy(*first);
}

JobStore::JobStore(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}
JobStore::~JobStore() { impl_->guard.leak_if_inherited(impl_); }

// A forked child must not hand out its parent's spare ids, and a test's environment counts draws.
JobId JobStore::new_id() {
  if (impl_->guard.inherited() || !impl_->has_system_environment) {
    return impl_->unlocked_engine.new_id();
  }
  const base::MutexLock lock(impl_->id_mutex);
  std::vector<JobId>& spare = impl_->spare_ids;
  while (spare.empty()) {
    spare.resize(k_ids_per_draw);
    io::system_environment().random(std::as_writable_bytes(std::span(spare)));
    std::erase(spare, JobId{});
  }
  const JobId id = spare.back();
  spare.pop_back();
  return id;
}

Result<JobStore::Insertion> JobStore::insert(const JobId& id, const JobDefinition& definition) {
  VARVE_ASSIGN(const Bytes bytes, encode_job_definition(definition));
  const NewJob job = impl_->unlocked_engine.prepare(id, bytes);
  return insertion_of(impl_->change_job([&](JobEngine& engine) { return insert_job(engine, job); }),
                      job);
}

Result<std::vector<Result<JobStore::Insertion>>> JobStore::insert_all(
    std::span<const Submission> submissions) {
  std::vector<Result<Bytes>> definitions;
  std::vector<NewJob> jobs;
  definitions.reserve(submissions.size());
  jobs.reserve(submissions.size());
  for (const Submission& submission : submissions) {
    const auto& bytes = definitions.emplace_back(encode_job_definition(submission.definition));
    jobs.push_back(bytes ? impl_->unlocked_engine.prepare(submission.id, *bytes) : NewJob());
  }
  const auto step = [&](JobEngine& engine, std::size_t i) -> Result<InsertedJob> {
    VARVE_TRY(std::as_const(definitions[i]));
    return insert_job(engine, jobs[i]);
  };
  VARVE_ASSIGN(const auto done, impl_->change_jobs(jobs.size(), step));
  std::vector<Result<Insertion>> out;
  out.reserve(done.size());
  for (std::size_t i = 0; i < done.size(); ++i) {  // a poisoned store has not looked at any job
    out.push_back(definitions[i] ? insertion_of(done[i], jobs[i])
                                 : std::unexpected(definitions[i].error()));
  }
  return out;
}

Result<std::vector<JobInfo>> JobStore::start_many(std::string_view queue_key,
                                                  std::size_t max_jobs) {
  const auto step = [&](JobEngine&, std::size_t) { return impl_->next_job(queue_key, true); };
  VARVE_ASSIGN(const auto done,
               impl_->change_jobs(std::min(max_jobs, k_max_started_at_once), step));
  std::vector<JobInfo> out;
  for (const auto& job : done) {
    if (job && *job) {
      out.push_back(job_info(**job));
    }
  }
  // Jobs that did start must reach the caller; the next call meets the refusal again.
  if (out.empty() && !done.empty()) {
    VARVE_TRY(done.front());
  }
  return out;
}

Result<std::vector<Result<JobInfo>>> JobStore::finish_all(std::span<const Completion> completions) {
  const auto step = [&](JobEngine& engine, std::size_t i) {
    const Completion& end = completions[i];
    return changed_job(engine, end.id, [&](JobEngine&, JobEngine::Index index) {
      return engine.finish(index, end.execution, end.outcome, end.failure);
    });
  };
  VARVE_ASSIGN(const auto done, impl_->change_jobs(completions.size(), step));
  std::vector<Result<JobInfo>> out;
  out.reserve(done.size());
  for (const Result<JobCopy>& job : done) {
    out.push_back(info_of(job));
  }
  return out;
}

Result<std::optional<JobInfo>> JobStore::next_ready(std::string_view queue_key) {
  return info_of(impl_->change_job([&](JobEngine&) { return impl_->next_job(queue_key, false); }));
}

Result<std::optional<JobInfo>> JobStore::start_next(std::string_view queue_key) {
  return info_of(impl_->change_job([&](JobEngine&) { return impl_->next_job(queue_key, true); }));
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
  return impl_->change_job(id, &JobEngine::start);
}

Result<JobInfo> JobStore::finish(const JobId& id, std::uint64_t execution, Outcome outcome,
                                 Failure failure) {
  return impl_->change_job(id, [&](JobEngine& engine, JobEngine::Index index) {
    return engine.finish(index, execution, outcome, failure);
  });
}

Result<JobInfo> JobStore::finish_with_error(const JobId& id, std::uint64_t execution,
                                            std::string_view message, std::string_view traceback,
                                            Outcome outcome) {
  if (outcome == Outcome::success) {
    return fail(ErrorCode::invalid_argument, "outcome", "a success has no error");
  }
  return impl_->change_job(id, [&](JobEngine& engine, JobEngine::Index index) -> Result<void> {
    VARVE_TRY(engine.finish(index, execution, outcome, Failure::returned_error));
    const Job& job = engine.job(index);
    std::ignore = engine.errors().put(
        job, {std::string(message), std::string(traceback), job.attempt, engine.now_ms()});
    return {};
  });
}

Result<JobInfo> JobStore::complete(const JobId& id, std::uint64_t execution,
                                   std::string_view result_json) {
  Bytes result;
  if (const auto encoded = encode_json(result_json, false, result); !encoded) {
    return fail(ErrorCode::invalid_argument, "invalid_result", encoded.error().message);
  }
  return impl_->change_job(id, [&](JobEngine& engine, JobEngine::Index index) {
    return engine.complete(index, execution, result);
  });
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
  return impl_->change_job(id, &JobEngine::cancel);
}

Result<JobInfo> JobStore::retry(const JobId& id) {
  return impl_->change_job(id, &JobEngine::retry_on_request);
}

Result<std::uint64_t> JobStore::make_due_available() {
  return impl_->change_job([this](JobEngine& engine) {
    impl_->mutex.assume_held();
    impl_->tend();
    return engine.make_due_available();
  });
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
  return impl_->engine.shown_states();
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
