// SPDX-License-Identifier: MIT OR Apache-2.0
// The store to embed: one engine behind a group-commit queue.
#include <algorithm>
#include <condition_variable>
#include <mutex>
#include <utility>

#include "engine/replace/salvage_in_place.hpp"
#include "io/group_commit.hpp"
#include "tay/commands/view.hpp"
#include "tay/read/refusal.hpp"
#include "tay/write/activation.hpp"
#include "tay/write/initialize.hpp"
#include "tay/write/job_engine.hpp"
#include "varve/tay.hpp"

namespace varve::tay {

namespace {

// A batch with more waiting bytes is written in parts.
constexpr std::size_t k_part_bytes = std::size_t{16} << 20;

// A wait for a time of day is measured again this often, in case the clock was set forward.
constexpr std::uint64_t k_max_timed_sleep_ms = 1000;
constexpr std::chrono::milliseconds k_max_wait = std::chrono::years(100);

// What one caller wants, and the answer.
struct Operation {
  enum class Kind : std::uint8_t {
    insert,
    next_ready,
    start_next,
    start,
    finish,
    cancel,
    retry,
    make_due_available,
  };
  Kind kind = Kind::insert;
  JobId id{};
  const NewJob* new_job = nullptr;
  std::string_view queue_key;
  std::uint64_t execution = 0;
  Outcome outcome = Outcome::success;
  Failure failure = Failure::returned_error;

  Result<void> refusal;
  // Turned into a JobInfo by its own caller, not while all others wait.
  std::optional<JobCopy> job;
  bool existed = false;
  std::uint64_t count = 0;
};

Result<void> check_store_options(const JobStoreOptions& options) {
  if (options.rotation_bytes < k_min_rotation_bytes ||
      options.rotation_bytes > k_max_sealed_bytes) {
    return fail(ErrorCode::invalid_argument, "rotation_bytes",
                "a segment's size is 16777352 to 1073741824 bytes");
  }
  return {};
}

LogWriterOptions writer_options(const JobStoreOptions& options) {
  LogWriterOptions out;
  out.durability = options.durability;
  out.rotation_bytes = options.rotation_bytes;
  out.budgets = options.budgets;
  out.threads = options.threads;
  out.environment = options.environment;
  return out;
}

RecoveryOptions recovery_options(const JobStoreOptions& options) {
  RecoveryOptions out;
  out.budgets = options.budgets;
  out.threads = options.threads;
  out.keep_definitions = true;
  out.environment = options.environment;
  return out;
}

}  // namespace

struct JobStore::Impl {
  explicit Impl(JobEngine made)
      : engine(std::move(made)),
        queue([this](std::span<Operation* const> batch) { return commit(batch); }) {}

  Result<void> commit(std::span<Operation* const> batch);
  Result<void> perform_all(std::span<Operation* const> batch);
  Result<void> perform(Operation& operation);
  // False if the deadline passed or a stop was requested first.
  bool sleep_until_work(std::string_view queue_key, std::chrono::steady_clock::time_point deadline,
                        const std::stop_token& stop);
  Result<void> perform_on(Operation& operation, JobEngine::Index index);
  Result<JobInfo> submit_for_job(Operation operation);
  Result<std::optional<JobInfo>> submit_for_queue(Operation::Kind kind, std::string_view queue_key);
  Result<void> check_poison() const {
    const auto& poison = engine.writer().poison();
    return poison ? fail(ErrorCode::poisoned, "poisoned",
                         "an earlier write failed (" + poison->text() + "); reopen and look")
                  : Result<void>();
  }

  mutable std::mutex mutex;         // of the engine; held while a batch is written
  std::condition_variable changed;  // a job changed, or the writer failed
  JobEngine engine;
  std::uint64_t settled = 0;
  std::string original_path;
  io::GroupCommit<Operation> queue;
};

Result<void> JobStore::Impl::commit(std::span<Operation* const> batch) {
  const std::lock_guard lock(mutex);
  const std::uint64_t before = engine.writer().next_sequence();
  auto done = perform_all(batch);
  if (!done || engine.writer().next_sequence() != before) {
    changed.notify_all();
  }
  return done;
}

bool JobStore::Impl::sleep_until_work(std::string_view queue_key,
                                      std::chrono::steady_clock::time_point deadline,
                                      const std::stop_token& stop) {
  const std::stop_callback wake(stop, [this] {
    const std::lock_guard guard(mutex);
    changed.notify_all();
  });
  std::unique_lock lock(mutex);
  for (;;) {
    const auto now = std::chrono::steady_clock::now();
    if (stop.stop_requested() || now >= deadline) {
      return false;
    }
    const std::optional<std::uint64_t> idle = engine.idle_ms(queue_key);
    if (idle == 0U || engine.writer().poison()) {
      return true;
    }
    const std::chrono::milliseconds sleep(
        static_cast<std::int64_t>(std::min(idle.value_or(0), k_max_timed_sleep_ms)));
    changed.wait_until(lock, idle ? std::min(deadline, now + sleep) : deadline);
  }
}

Result<void> JobStore::Impl::perform_all(std::span<Operation* const> batch) {
  LogWriter& writer = engine.writer();
  for (Operation* operation : batch) {
    operation->refusal = perform(*operation);
    if (writer.waiting_bytes() > k_part_bytes) {
      VARVE_TRY(writer.commit());
    }
  }
  return writer.waiting_bytes() == 0 ? Result<void>() : writer.commit();
}

Result<void> JobStore::Impl::perform(Operation& operation) {
  VARVE_TRY(check_poison());
  VARVE_TRY(engine.expire_overdue());
  switch (operation.kind) {
    case Operation::Kind::insert: {
      VARVE_ASSIGN(const auto inserted, engine.insert(*operation.new_job));
      operation.existed = inserted.existed;
      operation.job = copy_job(engine.jobs(), engine.job(inserted.job));
      return {};
    }
    case Operation::Kind::make_due_available: {
      VARVE_ASSIGN(operation.count, engine.make_due_available());
      return {};
    }
    case Operation::Kind::next_ready:
    case Operation::Kind::start_next: {
      VARVE_ASSIGN(const auto first, engine.next_ready(operation.queue_key));
      return first ? perform_on(operation, *first) : Result<void>();
    }
    default:
      break;
  }
  VARVE_ASSIGN(const auto index, engine.find(operation.id));
  if (!index) {
    return fail(ErrorCode::invalid_argument, "unknown_job", "there is no job of that id");
  }
  return perform_on(operation, *index);
}

Result<void> JobStore::Impl::perform_on(Operation& operation, JobEngine::Index index) {
  switch (operation.kind) {
    case Operation::Kind::start:
    case Operation::Kind::start_next:
      VARVE_TRY(engine.start(index));
      break;
    case Operation::Kind::finish:
      VARVE_TRY(engine.finish(index, operation.execution, operation.outcome, operation.failure));
      break;
    case Operation::Kind::cancel:
      VARVE_TRY(engine.cancel(index));
      break;
    case Operation::Kind::retry:
      VARVE_TRY(engine.retry(index));
      break;
    default:
      break;
  }
  operation.job = copy_job(engine.jobs(), engine.job(index));
  return {};
}

Result<JobInfo> JobStore::Impl::submit_for_job(Operation operation) {
  VARVE_TRY(queue.submit(operation));
  VARVE_TRY(operation.refusal);
  return job_info(*operation.job);
}

Result<std::optional<JobInfo>> JobStore::Impl::submit_for_queue(Operation::Kind kind,
                                                                std::string_view queue_key) {
  Operation operation;
  operation.kind = kind;
  operation.queue_key = queue_key;
  VARVE_TRY(queue.submit(operation));
  VARVE_TRY(operation.refusal);
  return operation.job ? std::optional(job_info(*operation.job)) : std::nullopt;
}

JobStore::JobStore(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}
JobStore::~JobStore() = default;

namespace {

// Returns the path of the original. `torn` is what recovery said.
Result<std::string> replace_torn_store(io::FileSystem& files, const std::string& path,
                                       const JobStoreOptions& options, const Refusal& torn) {
  SalvageRequest request;
  request.environment = options.environment;
  request.threads = options.threads;
  request.options = {{"rotation-target", std::to_string(options.rotation_bytes)},
                     {"event-depth", std::to_string(options.budgets.event.depth)},
                     {"event-nodes", std::to_string(options.budgets.event.nodes)},
                     {"event-bytes", std::to_string(options.budgets.event.bytes)},
                     {"directory-entries", std::to_string(options.budgets.directory_entries)}};
  FindingList findings(0);
  const auto only_the_tail = [&](const SalvageReport& report) -> Result<void> {
    if (findings.errors() == 1 && report.set_aside.records == 0 && report.lost.records == 0) {
      return {};
    }
    Error error = to_error(torn);
    error.code = ErrorCode::damaged;
    error.message +=
        "; the store has other faults too, so it was left as it is: run `varve verify`";
    return std::unexpected(std::move(error));
  };
  VARVE_ASSIGN(const SalvageReport report,
               model::salvage_in_place(format(), files, path, request, findings, only_the_tail));
  const Json* const original = report.detail.find("original");
  return original != nullptr ? *original->as_text() : std::string();
}

// From a recovered candidate to an engine that may be used.
Result<JobEngine> start_engine(std::expected<Candidate, Refusal> candidate,
                               const JobStoreOptions& options) {
  if (!candidate) {
    return std::unexpected(to_error(candidate.error()));
  }
  auto writer = activate(*candidate, writer_options(options));
  if (!writer) {
    return std::unexpected(to_error(writer.error()));
  }
  JobEngine engine(std::move(candidate->jobs), *std::move(writer), options.insertion);
  if (options.enforce_timeouts) {
    engine.enforce_timeouts();
  }
  return engine;
}

}  // namespace

Result<std::unique_ptr<JobStore>> JobStore::open(io::FileSystem& files, const std::string& path,
                                                 const JobStoreOptions& options) {
  VARVE_TRY(check_store_options(options));
  auto candidate = recover(files, path, recovery_options(options));
  std::string original_path;
  if (!candidate && candidate.error().kind == RefusalKind::incomplete_tail &&
      options.salvage_torn_tail) {
    VARVE_ASSIGN(original_path, replace_torn_store(files, path, options, candidate.error()));
    candidate = recover(files, path, recovery_options(options));
  }
  VARVE_ASSIGN(JobEngine engine, start_engine(std::move(candidate), options));
  auto impl = std::make_unique<Impl>(std::move(engine));
  impl->original_path = std::move(original_path);
  if (impl->engine.writer().writable()) {
    VARVE_ASSIGN(impl->settled, impl->engine.settle(options.crash_counts_as_attempt));
  }
  return std::unique_ptr<JobStore>(new JobStore(std::move(impl)));
}

Result<std::unique_ptr<JobStore>> JobStore::create(io::FileSystem& files, const std::string& path,
                                                   const JobStoreOptions& options,
                                                   bool finish_existing) {
  VARVE_TRY(check_store_options(options));
  InitializeOptions initial;
  initial.existing = finish_existing;
  initial.environment = options.environment;
  VARVE_ASSIGN(Ownership owner, initialize(files, path, initial));
  VARVE_ASSIGN(JobEngine engine,
               start_engine(recover(std::move(owner), recovery_options(options)), options));
  return std::unique_ptr<JobStore>(new JobStore(std::make_unique<Impl>(std::move(engine))));
}

JobId JobStore::new_id() {
  JobId id{};
  while (is_zero(id)) {
    impl_->engine.writer().options().environment->random(id);
  }
  return id;
}

Result<JobStore::Insertion> JobStore::insert(const JobId& id, const JobDefinition& definition) {
  VARVE_ASSIGN(const Bytes bytes, encode_job_definition(definition));
  const NewJob job = impl_->engine.prepare(id, bytes);
  Operation operation;
  operation.new_job = &job;
  VARVE_TRY(impl_->queue.submit(operation));
  VARVE_TRY(operation.refusal);
  return Insertion{job_info(*operation.job), operation.existed};
}

Result<std::optional<JobInfo>> JobStore::next_ready(std::string_view queue_key) {
  return impl_->submit_for_queue(Operation::Kind::next_ready, queue_key);
}

Result<std::optional<JobInfo>> JobStore::start_next(std::string_view queue_key) {
  return impl_->submit_for_queue(Operation::Kind::start_next, queue_key);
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
  Operation operation;
  operation.kind = Operation::Kind::start;
  operation.id = id;
  return impl_->submit_for_job(std::move(operation));
}

Result<JobInfo> JobStore::finish(const JobId& id, std::uint64_t execution, Outcome outcome,
                                 Failure failure) {
  Operation operation;
  operation.kind = Operation::Kind::finish;
  operation.id = id;
  operation.execution = execution;
  operation.outcome = outcome;
  operation.failure = failure;
  return impl_->submit_for_job(std::move(operation));
}

Result<JobInfo> JobStore::cancel(const JobId& id) {
  Operation operation;
  operation.kind = Operation::Kind::cancel;
  operation.id = id;
  return impl_->submit_for_job(std::move(operation));
}

Result<JobInfo> JobStore::retry(const JobId& id) {
  Operation operation;
  operation.kind = Operation::Kind::retry;
  operation.id = id;
  return impl_->submit_for_job(std::move(operation));
}

Result<std::uint64_t> JobStore::make_due_available() {
  Operation operation;
  operation.kind = Operation::Kind::make_due_available;
  VARVE_TRY(impl_->queue.submit(operation));
  VARVE_TRY(operation.refusal);
  return operation.count;
}

Result<std::uint64_t> JobStore::seal() {
  const std::lock_guard lock(impl_->mutex);
  auto sealed = impl_->engine.writer().rotate();
  impl_->changed.notify_all();  // a failure poisons the store
  return sealed;
}

Result<std::optional<JobInfo>> JobStore::find(const JobId& id) const {
  std::unique_lock lock(impl_->mutex);
  VARVE_ASSIGN(const auto index, impl_->engine.find(id));
  if (!index) {
    return std::nullopt;
  }
  const JobCopy found = copy_job(impl_->engine.jobs(), impl_->engine.job(*index));
  lock.unlock();
  return job_info(found);
}

Result<std::vector<JobInfo>> JobStore::jobs() const {
  const std::lock_guard lock(impl_->mutex);
  VARVE_TRY(impl_->check_poison());
  const JobTable& table = impl_->engine.jobs();
  std::vector<JobInfo> out;
  out.reserve(table.size());
  for (const std::uint32_t index : table.sorted()) {
    out.push_back(job_info(copy_job(table, table.jobs()[index])));
  }
  return out;
}

Result<std::array<std::uint64_t, k_job_states>> JobStore::states() const {
  const std::lock_guard lock(impl_->mutex);
  VARVE_TRY(impl_->check_poison());
  return impl_->engine.jobs().states();
}

Result<std::optional<std::uint64_t>> JobStore::next_due_ms() const {
  const std::lock_guard lock(impl_->mutex);
  VARVE_TRY(impl_->check_poison());
  const auto first = impl_->engine.ready().first_waiting();
  return first ? std::optional(impl_->engine.job(*first).eligible_at) : std::nullopt;
}

std::uint64_t JobStore::settled() const { return impl_->settled; }

const std::string& JobStore::original_path() const { return impl_->original_path; }

std::uint64_t JobStore::next_sequence() const {
  const std::lock_guard lock(impl_->mutex);
  return impl_->engine.writer().writable() ? impl_->engine.writer().next_sequence() : 0;
}

bool JobStore::poisoned() const {
  const std::lock_guard lock(impl_->mutex);
  return impl_->engine.writer().poison().has_value();
}

}  // namespace varve::tay
