// SPDX-License-Identifier: MIT OR Apache-2.0
// What every writer puts around its calls, so that it stops where continuing could lose records:
//
//   state        entered by                        calls                 close and destructor
//   usable       opening                           run                   as usual
//   abandoned    an exception that leaves run(),   fail as "poisoned"    release, write nothing
//                or a failed VARVE_ENSURE
//   inherited    fork(), in the child              fail as "forked"      do nothing at all
#pragma once

#include <atomic>
#include <memory>
#include <mutex>
#include <string>
#include <tuple>
#include <utility>

#include "base/ensure.hpp"
#include "base/interrupt.hpp"
#include "io/fork.hpp"
#include "varve/result.hpp"

namespace varve::io {

// Thread-safe. Both refusals are ErrorCode::poisoned.
class WriterGuard {
 public:
  explicit WriterGuard(std::string path) : path_(std::move(path)) {}

  // For a handle that only reads. Call it before the handle is shared.
  void allow_in_child() { allowed_in_child_ = true; }

  bool inherited() const { return !allowed_in_child_ && process_.inherited(); }
  bool usable() const { return !inherited() && !abandoned_.load(std::memory_order_acquire); }
  Result<void> check() const { return usable() ? Result<void>() : refusal(); }
  void abandon() { abandoned_.store(true, std::memory_order_release); }

  // Takes the writer's mutex, unless the writer is unusable. In a child, the mutex may belong to a
  // thread that does not exist.
  Result<std::unique_lock<std::mutex>> lock(std::mutex& mutex) const {
    VARVE_TRY(check());
    std::unique_lock held(mutex);
    VARVE_TRY(check());
    return held;
  }

  // Runs a change, which returns a Result. What it throws is passed on, and abandons the writer.
  // Interruption points are off; a part of the step that can be dropped without a trace may turn
  // them on with base::Interruptible.
  template <class Step>
  auto run(Step step) -> decltype(step()) {
    VARVE_TRY(check());
    const base::Interruptible never(false);
    try {
      auto result = step();
      if (!result && result.error().reason == base::k_broken_invariant) {
        abandon();
      }
      return result;
    } catch (const base::Interrupted&) {
      throw;
    } catch (...) {
      abandon();
      throw;
    }
  }
  template <class Step>
  auto run(std::mutex& mutex, Step step) -> decltype(step()) {
    VARVE_ASSIGN(const auto held, lock(mutex));
    return run(std::move(step));
  }

  // Runs upkeep that follows a committed change. A lack of memory abandons the writer but is not
  // passed on, because the caller must learn that its change is in the store.
  template <class Step>
  void after_commit(Step step) {
    try {
      step();
    } catch (const std::bad_alloc&) {
      abandon();
    }
  }

  // For a writer's destructor. A child never destroys what it inherited: other threads may have
  // been changing it or waiting in it at the fork.
  template <class T>
  void leak_if_inherited(std::unique_ptr<T>& state) const {
    if (inherited()) {
      std::ignore = state.release();
    }
  }

  std::unexpected<Error> refusal() const;

 private:
  const std::string path_;
  const ProcessTag process_;
  bool allowed_in_child_ = false;
  std::atomic<bool> abandoned_ = false;
};

}  // namespace varve::io
