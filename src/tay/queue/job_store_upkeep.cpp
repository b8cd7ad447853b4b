// SPDX-License-Identifier: MIT OR Apache-2.0
// What a JobStore does besides the calls on single jobs: compaction, schedules, and listening.
#include <algorithm>
#include <tuple>
#include <utility>

#include "base/start_thread.hpp"
#include "model/job_queue_format.hpp"
#include "tay/queue/job_store_impl.hpp"
#include "tay/write/epoch_writer.hpp"

namespace varve::tay {

namespace {

// The time of day is read again this often, in case the clock was set.
constexpr std::uint64_t k_upkeep_interval_ms = 1000;

}  // namespace

// Waiting until the tail is as large as the base bounds the rewritten bytes per appended byte.
void JobStore::Impl::plan_compaction(std::uint64_t from_bytes) {
  const std::uint64_t growth = std::max(compact_after_bytes, engine.writer().base_bytes());
  compact_at_bytes = compact_after_bytes == 0
                         ? k_no_limit
                         : from_bytes + std::min(growth, k_no_limit - from_bytes);
}

Result<Compaction> JobStore::Impl::compact() {
  auto done = engine.compact(retention);
  plan_compaction(engine.writer().history_bytes());
  compacted_at_ms = engine.now_ms();
  compaction_error = done ? std::nullopt : std::optional(done.error());
  if (!done && listener) {
    listener->note("compaction failed: " + done.error().text());
  }
  changed.notify_all();  // the writer may be poisoned
  return done;
}

// The batch is already committed, so a failure here is not its callers' error.
void JobStore::Impl::compact_if_due() {
  if (engine.writer().history_bytes() >= compact_at_bytes && !engine.writer().poison()) {
    std::ignore = compact();
  }
}

bool JobStore::Impl::has_expired_jobs(std::uint64_t pause_ms) const {
  const std::uint64_t now = engine.now_ms();
  const bool paused = compacted_at_ms <= now && now - compacted_at_ms < pause_ms;
  return expiry_ms && !paused && engine.first_end_ms() <= now &&
         now - engine.first_end_ms() >= *expiry_ms;
}

// With half the retention between compactions, an ended job is rewritten at most three times. A
// millisecond per live job keeps a large backlog from being rewritten all the time.
bool JobStore::Impl::is_retention_due() const {
  return has_expired_jobs(std::max(expiry_ms.value_or(0) / 2, engine.jobs().live().jobs));
}

bool JobStore::Impl::free_disk_space() {
  return has_expired_jobs(compaction_error ? k_upkeep_interval_ms : 0) && compact().has_value();
}

void JobStore::Impl::tend() {
  scheduler.run_due();
  if (is_retention_due()) {
    std::ignore = compact();
  }
}

void JobStore::Impl::run_timer() {
  std::unique_lock lock(mutex);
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
    if (!transact([this] { tend(); })) {
      return;
    }
    lock.lock();
  }
}

Result<void> JobStore::Impl::start_timer() {
  if (!timer.joinable() && engine.writer().options().environment == &io::system_environment()) {
    const auto work = [this] { base::best_effort([this] { run_timer(); }); };
    VARVE_ASSIGN(timer, base::start_thread(work));
  }
  timer_changed.notify_all();
  return {};
}

JobStore::Impl::~Impl() {
  std::unique_lock lock(mutex);
  closing = true;
  timer_changed.notify_all();
  std::unique_ptr<JobListener> ending = std::move(listener);
  lock.unlock();
  if (timer.joinable()) {
    timer.join();
  }
  if (ending) {
    ending.reset();
    base::best_effort(
        [this] { return engine.writer().owner().root().remove_file(model::k_socket_note_name); });
  }
}

Result<ScheduleInfo> JobStore::schedule(const std::string& id,
                                        const ScheduleDefinition& definition) {
  return impl_->transact_for([&]() -> Result<ScheduleInfo> {
    VARVE_TRY(impl_->engine.require_store_v2("schedules"));
    VARVE_TRY(impl_->start_timer());
    return impl_->scheduler.put(id, definition);
  });
}

Result<ScheduleInfo> JobStore::cancel_schedule(const std::string& id) {
  return impl_->transact_for([&] { return impl_->scheduler.cancel(id); });
}

Result<std::vector<ScheduleInfo>> JobStore::schedules() const {
  VARVE_ASSIGN(const auto lock, impl_->guard.lock(impl_->mutex));
  VARVE_TRY(impl_->check_poison());
  return impl_->scheduler.list();
}

Result<std::string> JobStore::listen(const ListenOptions& options) {
  Impl& store = *impl_;
  return store.change([&]() -> Result<std::string> {
    VARVE_TRY(store.check_poison());
    if (store.listener) {
      return fail(ErrorCode::invalid_argument, "listening",
                  "the store already listens on " + store.listener->path());
    }
    io::Directory& root = store.engine.writer().owner().root();
    VARVE_ASSIGN(std::string token, store_token(root));
    auto listener = std::make_unique<JobListener>(
        std::make_unique<JobProtocol>(store.engine, store.scheduler, std::move(token),
                                      store.crash_counts_as_attempt),
        [&store](const std::function<void()>& step) { return store.transact(step, true); }, root,
        options);
    VARVE_TRY(listener->open());
    std::string path = listener->path();
    VARVE_TRY(listener->start());
    store.listener = std::move(listener);
    return path;
  });
}

std::optional<Error> JobStore::listener_error() const {
  if (impl_->guard.inherited()) {
    return impl_->guard.refusal().error();
  }
  const std::lock_guard lock(impl_->mutex);
  return impl_->listener ? impl_->listener->failure() : std::nullopt;
}

}  // namespace varve::tay
