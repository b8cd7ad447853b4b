// SPDX-License-Identifier: MIT OR Apache-2.0
// What a JobStore does besides the calls on single jobs: compaction, schedules, and listening.
#include <algorithm>
#include <tuple>
#include <utility>

#include "base/start_thread.hpp"
#include "model/job_queue_format.hpp"
#include "tay/queue/job_store_impl.hpp"

namespace varve::tay {

namespace {

// The time of day is read again this often, in case the clock was set.
constexpr std::uint64_t k_upkeep_interval_ms = 1000;
// Compacting a log of this size takes little longer than its syncs.
constexpr std::uint64_t k_short_compaction_bytes = std::uint64_t{2} << 20;

}  // namespace

// Waiting until the tail is as large as the base bounds the rewritten bytes per appended byte.
void JobStore::Impl::plan_compaction(std::uint64_t from_bytes) {
  const std::uint64_t growth = std::max(compact_after_bytes, engine.writer().base_bytes());
  compact_at_bytes = compact_after_bytes == 0
                         ? k_no_limit
                         : from_bytes + std::min(growth, k_no_limit - from_bytes);
}

Result<Compaction> JobStore::Impl::end_compaction(Result<CompactionReport> done) {
  compacting = false;
  changed.notify_all();
  plan_compaction(engine.writer().history_bytes());
  compacted_at_ms = engine.now_ms();
  if (done) {
    ++compactions;
    compaction_error.reset();
    if (listener && !done->left.empty()) {
      listener->note("epochs/" + done->left.front() + " could not be removed completely");
    }
    return done->totals;
  }
  ++failed_compactions;
  compaction_error = done.error();
  if (listener) {
    listener->note("compaction failed: " + done.error().text() + "; it will be tried again later");
    listener->wake();
  }
  return std::unexpected(std::move(done).error());
}

Result<Compaction> JobStore::Impl::compact_at_once() {
  return end_compaction(compact_jobs(engine, {retention, false, &guard, true}));
}

Result<Compaction> JobStore::Impl::compact_concurrently(bool automatic) {
  Result<CompactionReport> done;
  std::exception_ptr thrown;
  try {
    const LendEngine lend = [this](const std::function<void(JobEngine&)>& step) {
      const base::MutexLock lock(mutex);
      step(engine);
    };
    done = compact_shared_jobs(lend, {retention, false, &guard, automatic});
  } catch (const base::Interrupted&) {
    thrown = std::current_exception();
  } catch (...) {
    if (!automatic) {
      guard.abandon();  // as after an exception in any other call
    }
    thrown = std::current_exception();
  }
  const base::MutexLock lock(mutex);
  if (thrown) {
    compacting = false;
    changed.notify_all();
    std::rethrow_exception(thrown);
  }
  return end_compaction(std::move(done));
}

void JobStore::Impl::start_compaction() {
  if (compacting || closing || draining) {
    return;
  }
  if (engine.writer().history_bytes() > k_short_compaction_bytes && has_system_environment) {
    auto thread = base::start_thread([this] {
      base::best_effort([this] {
        const base::InterruptScope until([this] { return draining.load(); });
        const base::Interruptible allowed(true);
        return compact_concurrently(true);
      });
    });
    if (thread) {
      compacting = true;
      compactor = *std::move(thread);  // the previous one no longer needs the mutex
      return;
    }
  }
  std::ignore = compact_at_once();
}

Result<Compaction> JobStore::compact() {
  VARVE_ASSIGN(auto lock, impl_->hold());
  while (impl_->compacting) {
    impl_->changed.wait(lock);
  }
  impl_->compacting = true;
  lock.unlock();
  const base::Interruptible until_the_epoch_is_built(true);
  return impl_->compact_concurrently(false);
}

// The batch is already committed, so a failure here is not its callers' error.
void JobStore::Impl::compact_if_due() {
  if (engine.writer().history_bytes() >= compact_at_bytes && !engine.writer().poison()) {
    start_compaction();
  }
}

bool JobStore::Impl::has_jobs_past_retention(std::uint64_t pause_ms) const {
  const std::uint64_t now = engine.now_ms();
  const bool paused = compacted_at_ms <= now && now - compacted_at_ms < pause_ms;
  return expiry_ms && !paused && !compacting && engine.first_end_ms() <= now &&
         now - engine.first_end_ms() >= *expiry_ms;
}

// With half the retention between compactions, an ended job is rewritten at most three times. A
// millisecond per live job keeps a large backlog from being rewritten all the time.
bool JobStore::Impl::is_retention_due() const {
  return !draining &&
         has_jobs_past_retention(std::max(expiry_ms.value_or(0) / 2, engine.jobs().live().jobs));
}

bool JobStore::Impl::free_disk_space() {
  return has_jobs_past_retention(compaction_error ? k_upkeep_interval_ms : 0) &&
         compact_at_once().has_value();
}

void JobStore::Impl::tend() {
  scheduler.run_due();
  if (is_retention_due()) {
    start_compaction();
  }
}

void JobStore::Impl::run_timer() {
  base::MutexLock lock(mutex);
  // A compaction that is due at opening waits, so that a short use of the store stays short.
  if (!closing && !scheduler.idle_ms()) {
    timer_changed.wait_for(lock, std::chrono::seconds(1));
  }
  while (!closing && guard.usable() && !engine.writer().poison()) {
    const std::uint64_t idle_ms =
        std::min(scheduler.idle_ms().value_or(k_no_limit), k_upkeep_interval_ms);
    if (idle_ms != 0 && !is_retention_due()) {
      timer_changed.wait_for(lock, std::chrono::milliseconds(static_cast<std::int64_t>(idle_ms)));
      continue;
    }
    lock.unlock();
    if (!transact([this] {
          mutex.assume_held();
          tend();
        })) {
      return;
    }
    lock.lock();
  }
}

Result<void> JobStore::Impl::start_timer() {
  if (!timer.joinable() && has_system_environment) {
    const auto work = [this] { base::best_effort([this] { run_timer(); }); };
    VARVE_ASSIGN(timer, base::start_thread(work));
  }
  timer_changed.notify_all();
  return {};
}

JobStore::Impl::~Impl() {
  base::MutexLock lock(mutex);
  closing = true;
  timer_changed.notify_all();
  std::unique_ptr<JobListener> ending = std::move(listener);
  lock.unlock();
  if (timer.joinable()) {
    timer.join();
  }
  if (ending) {
    ending.reset();
    base::best_effort([this] {
      const base::MutexLock held(mutex);
      return engine.writer().owner().root().remove_file(model::k_socket_note_name);
    });
  }
  // A program that opens its store only briefly would otherwise never finish a compaction.
  if (compactor.joinable()) {
    compactor.join();
  }
}

Result<ScheduleInfo> JobStore::schedule(const std::string& id,
                                        const ScheduleDefinition& definition) {
  return impl_->transact_for([&]() -> Result<ScheduleInfo> {
    impl_->mutex.assume_held();
    VARVE_TRY(impl_->engine.require_store_v2("schedules"));
    if (definition.job.scheduled_at_ms) {
      return fail(ErrorCode::invalid_argument, "invalid_schedule",
                  "the jobs of a schedule cannot have a time of their own; set the start instead");
    }
    VARVE_TRY(impl_->start_timer());
    return impl_->scheduler.put(id, definition);
  });
}

Result<ScheduleInfo> JobStore::cancel_schedule(const std::string& id) {
  return impl_->transact_for([&] {
    impl_->mutex.assume_held();
    return impl_->scheduler.cancel(id);
  });
}

Result<std::vector<ScheduleInfo>> JobStore::schedules() const {
  VARVE_ASSIGN(const auto lock, impl_->hold());
  VARVE_TRY(impl_->check_poison());
  return impl_->scheduler.list();
}

Result<void> JobStore::set_policy(const std::string& queue_key, const QueuePolicy& policy) {
  return impl_->transact_for([&] {
    impl_->mutex.assume_held();
    return impl_->engine.set_policies({{queue_key, policy}});
  });
}

Result<QueuePolicies> JobStore::policies() const {
  VARVE_ASSIGN(const auto lock, impl_->hold());
  VARVE_TRY(impl_->check_poison());
  return impl_->engine.policies();
}

Result<std::string> JobStore::listen(const ListenOptions& options) {
  if (options.schedule_timeout_ms == 0 ||
      std::chrono::milliseconds(options.schedule_timeout_ms) > std::chrono::days(1)) {
    return fail(ErrorCode::invalid_argument, "schedule_timeout",
                "the timeout of scheduled jobs must be from 1 ms to 24 hours");
  }
  Impl& store = *impl_;
  return store.change([&]() -> Result<std::string> {
    store.mutex.assume_held();
    VARVE_TRY(store.check_poison());
    if (store.listener) {
      return fail(ErrorCode::invalid_argument, "listening",
                  "the store already listens on " + store.listener->path());
    }
    io::Directory& root = store.engine.writer().owner().root();
    VARVE_ASSIGN(std::string token, store_token(root));
    store.engine.index_by_worker();
    auto listener = std::make_unique<JobListener>(
        std::make_unique<JobProtocol>(store.engine, store.scheduler, std::move(token),
                                      store.crash_counts_as_attempt, options),
        [&store](const std::function<void()>& step) { return store.transact(step, true); }, root,
        options);
    VARVE_TRY(listener->open());
    std::string path = listener->path();
    VARVE_TRY(listener->start());
    if (store.has_system_environment) {  // a test moves its clock in steps
      store.engine.notice_absences();
    }
    store.listener = std::move(listener);
    return path;
  });
}

Result<std::uint64_t> JobStore::drain(std::chrono::milliseconds timeout) {
  const auto deadline = std::chrono::steady_clock::now() +
                        std::clamp<std::chrono::milliseconds>(timeout, {}, std::chrono::years(1));
  impl_->draining = true;
  for (;;) {
    VARVE_ASSIGN(auto lock, impl_->hold());
    VARVE_TRY(impl_->check_poison());
    if (!impl_->listener) {
      return 0;
    }
    JobProtocol& protocol = impl_->listener->protocol();
    protocol.drain();
    const auto now = std::chrono::steady_clock::now();
    if (protocol.statistics().open_runs == 0 || now >= deadline) {
      return protocol.statistics().open_runs;
    }
    impl_->changed.wait_until(lock, std::min(deadline, now + base::k_interrupt_interval));
    lock.unlock();
    base::interruption_point();
  }
}

Result<JobStoreStatistics> JobStore::statistics() const {
  VARVE_ASSIGN(const auto lock, impl_->hold());
  VARVE_TRY(impl_->check_poison());
  JobStoreStatistics out;
  out.states = impl_->engine.shown_states();
  const std::uint64_t now = impl_->engine.now_ms();
  out.longest_wait_ms = now - std::min(now, impl_->engine.oldest_ready_ms());
  out.log_bytes = impl_->engine.writer().history_bytes();
  out.compacting = impl_->compacting;
  out.compactions = impl_->compactions;
  out.failed_compactions = impl_->failed_compactions;
  if (impl_->listener) {
    out.listener = impl_->listener->protocol().statistics();
  }
  return out;
}

std::optional<Error> JobStore::listener_error() const {
  if (impl_->guard.inherited()) {
    return impl_->guard.refusal().error();
  }
  const base::MutexLock lock(impl_->mutex);
  return impl_->listener ? impl_->listener->failure() : std::nullopt;
}

}  // namespace varve::tay
