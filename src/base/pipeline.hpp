// SPDX-License-Identifier: MIT OR Apache-2.0
// The ordered worker pipeline: items are produced in order, worked on side by side, and consumed in
// order, with a bounded number in flight. With one thread everything runs inline, in the same order
// and with the same results.
#pragma once

#include <algorithm>
#include <condition_variable>
#include <deque>
#include <exception>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <thread>
#include <utility>
#include <vector>

#include "base/assert.hpp"
#include "base/cores.hpp"
#include "base/interrupt.hpp"
#include "base/start_thread.hpp"

namespace varve::base {

inline constexpr unsigned k_most_threads = 1024;

// The number of threads to use for a request of `threads` (0: all available cores).
inline unsigned thread_count(unsigned threads) {
  return threads != 0 ? std::min(threads, k_most_threads) : available_cores();
}

namespace detail {

// The items in flight and the threads that work on them. Only the calling thread adds and removes
// items. The destructor waits for the work that has begun.
template <class Item, class Work>
class PipelineWindow {
 public:
  explicit PipelineWindow(Work& work) : work_(work) {}
  ~PipelineWindow() {
    {
      const std::lock_guard lock(mutex_);
      stopping_ = true;
    }
    work_ready_.notify_all();
  }
  PipelineWindow(const PipelineWindow&) = delete;
  PipelineWindow& operator=(const PipelineWindow&) = delete;

  struct Slot {
    Item item;
    std::exception_ptr thrown = nullptr;  // by work()
    bool done = false;
  };

  // Fewer workers do, or none, because the calling thread works too.
  void start_workers(unsigned count) {
    workers_.reserve(count);
    for (unsigned i = 1; i <= count; ++i) {
      auto worker = start_thread([this, i] { serve(i); });
      if (!worker) {
        return;
      }
      workers_.push_back(*std::move(worker));
    }
  }

  std::size_t size() const { return slots_.size(); }

  void add(Item item) {
    auto slot = std::make_unique<Slot>(Slot{std::move(item)});
    {
      const std::lock_guard lock(mutex_);
      slots_.push_back(std::move(slot));
    }
    work_ready_.notify_one();
  }

  // Removes the oldest item once it is done, and helps with the work until then. Rethrows what the
  // work on that item threw.
  std::unique_ptr<Slot> take_oldest() {
    std::unique_lock lock(mutex_);
    VARVE_ASSERT(!slots_.empty());
    while (!slots_.front()->done) {
      if (has_work()) {
        work_on_next(lock, 0);
      } else {
        VARVE_ASSERT(taken_ > 0);
        slot_done_.wait(lock, [this] { return slots_.front()->done; });
      }
    }
    std::unique_ptr<Slot> slot = std::move(slots_.front());
    slots_.pop_front();
    --taken_;
    lock.unlock();
    if (slot->thrown) {
      std::rethrow_exception(slot->thrown);
    }
    return slot;
  }

 private:
  // After an exception nothing new is begun: the worker's scratch may be half changed.
  bool has_work() const { return !failed_ && taken_ < slots_.size(); }

  void work_on_next(std::unique_lock<std::mutex>& lock, unsigned worker) {
    Slot& slot = *slots_[taken_++];
    lock.unlock();
    try {
      work_(slot.item, worker);
    } catch (...) {
      slot.thrown = std::current_exception();
    }
    lock.lock();
    failed_ = failed_ || slot.thrown;
    slot.done = true;
  }

  void serve(unsigned worker) {
    std::unique_lock lock(mutex_);
    for (;;) {
      work_ready_.wait(lock, [this] { return stopping_ || has_work(); });
      if (stopping_) {
        return;
      }
      work_on_next(lock, worker);
      slot_done_.notify_one();
    }
  }

  Work& work_;
  std::mutex mutex_;                         // guards the next four members, and Slot::done
  std::deque<std::unique_ptr<Slot>> slots_;  // oldest first
  std::size_t taken_ = 0;                    // the first slots, on which work has begun
  bool failed_ = false;
  bool stopping_ = false;
  std::condition_variable work_ready_;
  std::condition_variable slot_done_;
  std::vector<std::jthread> workers_;  // last: they use the others
};

}  // namespace detail

// Runs a pipeline to its end on the calling thread and `threads - 1` workers.
//   produce() -> std::optional<Item>     calling thread, in order; nullopt ends the input
//   work(Item&, unsigned worker)         any thread; worker in [0, threads) tells scratch apart
//   consume(Item&) -> bool               calling thread, in order; false stops the pipeline
// At most `max_in_flight` items exist at a time. Items that were worked on but not consumed when
// the pipeline stops are destroyed. What any of the three functions throws reaches the caller after
// all workers have ended; an exception of work() does so in the place of its item.
template <class Item, class Produce, class Work, class Consume>
void run_ordered_pipeline(unsigned threads, std::size_t max_in_flight, Produce produce, Work work,
                          Consume consume) {
  threads = thread_count(threads);
  if (threads == 1) {
    while (std::optional<Item> item = produce()) {
      work(*item, 0U);
      if (!consume(*item)) {
        return;
      }
      interruption_point();
    }
    return;
  }

  max_in_flight = std::max<std::size_t>(max_in_flight, threads);
  detail::PipelineWindow<Item, Work> window(work);
  window.start_workers(threads - 1);
  for (bool input_left = true;; interruption_point()) {
    while (input_left && window.size() < max_in_flight) {
      std::optional<Item> item = produce();
      input_left = item.has_value();
      if (item) {
        window.add(*std::move(item));
      }
    }
    if (window.size() == 0 || !consume(window.take_oldest()->item)) {
      return;
    }
  }
}

}  // namespace varve::base
