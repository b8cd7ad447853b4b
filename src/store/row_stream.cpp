// SPDX-License-Identifier: MIT OR Apache-2.0
#include "store/row_stream.hpp"

#include <algorithm>
#include <chrono>
#include <exception>
#include <tuple>
#include <utility>

#include "base/assert.hpp"
#include "base/interrupt.hpp"
#include "base/start_thread.hpp"

namespace varve::store {

namespace {

// Batches may be large; findings are small and many.
constexpr std::size_t k_batches_ahead = 4;
constexpr std::size_t k_small_batches_ahead = 16;
constexpr std::size_t k_small_bytes = 256 * 1024;
constexpr std::size_t k_items_ahead = 1024;
// How long the consumer waits for more than one item.
constexpr std::chrono::milliseconds k_patience{5};

template <class Ready>
void wait_interruptibly(std::condition_variable& changed, std::unique_lock<std::mutex>& lock,
                        Ready ready) {
  while (!changed.wait_for(lock, base::k_interrupt_interval, ready)) {
    lock.unlock();
    base::interruption_point();
    lock.lock();
  }
}

// The consumers are mostly callbacks of C libraries, so a standard exception becomes an error.
std::unexpected<Error> error_of_exception(const std::exception_ptr& thrown) {
  try {
    std::rethrow_exception(thrown);
  } catch (const std::bad_alloc&) {
    return fail(ErrorCode::limit, "exception", "out of memory");
  } catch (const std::exception& e) {
    return fail(ErrorCode::limit, "exception", e.what());
  }
}

// A stopped scan normally ends with its next batch. One that finds no rows is interrupted instead.
Result<ScanSummary> run_until_stopped(const RowStream::Work& work, RowQueue& queue) {
  std::optional<std::chrono::steady_clock::time_point> noticed;
  const base::InterruptScope scope([&] {
    if (!queue.stopped()) {
      return false;
    }
    const auto now = std::chrono::steady_clock::now();
    noticed = noticed.value_or(now);
    return now - *noticed >= base::k_interrupt_interval;
  });
  try {
    return work(queue, queue);
  } catch (const base::Interrupted&) {
    if (!queue.stopped()) {
      throw;
    }
    return ScanSummary();
  }
}

}  // namespace

std::size_t value_bytes(const Batch& batch) {
  std::size_t bytes = 0;
  for (const Column& column : batch.columns) {
    if (column.layout == Column::Layout::variable) {
      bytes += column.offsets[batch.rows] - column.offsets[0];
    }
  }
  return bytes;
}

// Small batches come faster than a thread falls asleep and wakes up: each side lets the other one
// sleep until there is work for a while. The first batches of a scan are handed on at once.
bool RowQueue::push(Item item, std::size_t room) {
  std::unique_lock lock(mutex_);
  if (items_.size() >= room) {
    wanted_ = 1;
    changed_.notify_all();
    resume_at_ = room / 2;
    wait_interruptibly(changed_, lock, [&] { return stopped_ || items_.size() <= resume_at_; });
  }
  if (stopped_) {
    return false;
  }
  items_.push_back(std::move(item));
  demanded_ = false;
  const bool enough = items_.size() == wanted_;
  lock.unlock();
  if (enough) {
    changed_.notify_all();
  }
  return true;
}

Result<bool> RowQueue::consume(Batch batch) {
  const bool small = value_bytes(batch) <= k_small_bytes;
  const std::size_t room = small ? k_small_batches_ahead : k_batches_ahead;
  const bool taken = push(std::move(batch), room);
  if (!on_demand_) {
    return taken;
  }
  std::unique_lock lock(mutex_);
  wait_interruptibly(changed_, lock, [&] { return stopped_ || demanded_; });
  return !stopped_;
}

void RowQueue::add(Finding finding) { push(std::move(finding), k_items_ahead); }

void RowQueue::end(Result<ScanSummary> outcome) {
  end_with(outcome ? Item(*outcome) : Item(std::move(outcome).error()));
}

void RowQueue::end(std::exception_ptr thrown) { end_with(std::move(thrown)); }

void RowQueue::end_with(Item last) {
  const std::scoped_lock lock(mutex_);
  if (!last_) {
    last_ = std::move(last);
  }
  changed_.notify_all();
}

void RowQueue::stop() {
  const std::scoped_lock lock(mutex_);
  stopped_ = true;
  changed_.notify_all();
}

RowQueue::Item RowQueue::take() {
  std::unique_lock lock(mutex_);
  if (items_.empty()) {
    const auto enough = [&] { return last_.has_value() || items_.size() >= wanted_; };
    wanted_ = on_demand_ ? 1 : next_wanted_;
    if (on_demand_) {
      demanded_ = true;
      changed_.notify_all();
    }
    next_wanted_ = std::min(2 * next_wanted_, k_small_batches_ahead);
    changed_.wait_for(lock, k_patience, enough);
    wanted_ = 1;
    wait_interruptibly(changed_, lock, enough);
  }
  if (items_.empty()) {
    VARVE_ASSERT(last_);
    return *std::move(last_);
  }
  Item item = std::move(items_.front());
  items_.pop_front();
  const bool resume = items_.size() == resume_at_;
  lock.unlock();
  if (resume) {
    changed_.notify_all();
  }
  return item;
}

Result<std::optional<Batch>> RowQueue::next(FindingSink& findings) {
  while (!ended_) {
    base::interruption_point();
    Item item = take();
    if (auto* batch = std::get_if<Batch>(&item)) {
      return std::move(*batch);
    }
    if (auto* finding = std::get_if<Finding>(&item)) {
      findings.add(std::move(*finding));
      continue;
    }
    ended_ = true;
    if (auto* error = std::get_if<Error>(&item)) {
      return std::unexpected(std::move(*error));
    }
    if (const auto* thrown = std::get_if<std::exception_ptr>(&item)) {
      return error_of_exception(*thrown);
    }
    verdict_ = std::get<ScanSummary>(item).verdict;
  }
  return std::nullopt;
}

RowStream::RowStream(Work work, bool on_demand) {
  RowQueue& queue = running_->queue;
  if (on_demand) {
    queue.deliver_on_demand();
  }
  auto started = base::start_thread([&queue, work = std::move(work)] {
    try {
      queue.end(run_until_stopped(work, queue));
    } catch (...) {
      queue.end(std::current_exception());
    }
  });
  if (started) {
    running_->thread = *std::move(started);
  } else {
    queue.end(std::unexpected(std::move(started).error()));
  }
}

RowStream::RowStream(std::shared_ptr<StoreView> view, ScanRequest request)
    : RowStream([view = std::move(view), request = std::move(request)](BatchSink& sink,
                                                                       FindingSink& findings) {
        return view->scan(request, sink, findings);
      }) {}

RowStream::~RowStream() {
  stop();
  if (process_.inherited()) {
    std::ignore = running_.release();
  }
}

Result<std::optional<Batch>> RowStream::next(FindingSink& findings) {
  if (process_.inherited()) {
    return fail(ErrorCode::poisoned, "forked",
                "this scan was started before the process forked; start it again in this process");
  }
  return running_->queue.next(findings);
}

void RowStream::stop() {
  if (!process_.inherited()) {
    running_->queue.stop();
  }
}

}  // namespace varve::store
