// SPDX-License-Identifier: MIT OR Apache-2.0
// The ordered pipeline for a known number of tasks that can fail.
#pragma once

#include <algorithm>
#include <cstddef>
#include <optional>
#include <variant>
#include <vector>

#include "base/pipeline.hpp"
#include "varve/result.hpp"

namespace varve::base {

// Runs the tasks numbered from 0 to `count` - 1, of which at most `max_in_flight` are under way.
//   work(Slot&, task, worker) -> Result<void>    any thread; worker is below thread_count(threads)
//   take(Slot&, task) -> Result<bool>            calling thread, in order; false stops
// A Slot carries a task's result to take(), and is then used again with its buffers. Returns the
// error of the first task that fails in either function; no later task is taken.
template <class Slot, class Work, class Take>
Result<void> work_in_order(std::size_t count, unsigned threads, std::size_t max_in_flight,
                           const Work& work, const Take& take) {
  struct Task {
    std::size_t number = 0;
    Result<void> worked = {};
  };
  threads = thread_count(threads);
  max_in_flight = threads == 1 ? 1 : std::max<std::size_t>(max_in_flight, threads);
  std::vector<Slot> slots(std::min(count, max_in_flight));
  const auto slot_of = [&](const Task& task) -> Slot& { return slots[task.number % slots.size()]; };
  std::size_t next = 0;
  Result<bool> more = true;
  run_ordered_pipeline<Task>(
      threads, max_in_flight,
      [&] { return next < count ? std::optional(Task{next++}) : std::nullopt; },
      [&](Task& task, unsigned worker) { task.worked = work(slot_of(task), task.number, worker); },
      [&](Task& task) {
        more =
            task.worked ? take(slot_of(task), task.number) : std::unexpected(task.worked.error());
        return more.value_or(false);
      });
  VARVE_TRY(more);
  return {};
}

// The same for tasks without a result: work(task) -> Result<void>.
template <class Work>
Result<void> work_on_each(std::size_t count, unsigned threads, std::size_t max_in_flight,
                          const Work& work) {
  return work_in_order<std::monostate>(
      count, threads, max_in_flight,
      [&](std::monostate&, std::size_t task, unsigned) { return work(task); },
      [](std::monostate&, std::size_t) -> Result<bool> { return true; });
}

}  // namespace varve::base
