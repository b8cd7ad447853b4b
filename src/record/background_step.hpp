// SPDX-License-Identifier: MIT OR Apache-2.0
// One long step that runs while the recorder's thread continues with the stream.
#pragma once

#include <atomic>
#include <cerrno>
#include <functional>
#include <memory>
#include <new>
#include <utility>

#include "base/interrupt.hpp"
#include "record/record_world.hpp"

namespace varve::serve {

// The destructor ends the step, so declare it after the members that the step uses.
class BackgroundStep {
 public:
  using Stop = std::function<bool()>;

  ~BackgroundStep() { is_cancelled_ = true; }

  // Call it once. `work` should end soon after its argument returns true.
  void start(RecordWorld& world, std::function<Result<void>(const Stop&)> work) {
    auto task = world.repeat([this, run = std::move(work)] {
      if (std::exchange(has_begun_, true)) {
        return;
      }
      const base::Interruptible never(false);
      try {
        outcome_ = run([this] { return is_cancelled_.load(); });
      } catch (const std::bad_alloc&) {
        outcome_ = fail_errno(ENOMEM, "record", "");
      }
      has_ended_ = true;
    });
    if (task) {
      task_ = *std::move(task);
    } else {
      outcome_ = std::unexpected(std::move(task).error());
      has_ended_ = true;
    }
  }

  // False while the step runs, and its error if it has failed.
  Result<bool> is_done() const {
    if (!has_ended_) {
      return false;
    }
    VARVE_TRY(Result<void>(outcome_));
    return true;
  }

 private:
  bool has_begun_ = false;
  Result<void> outcome_;
  std::atomic<bool> has_ended_ = false;
  std::atomic<bool> is_cancelled_ = false;
  std::shared_ptr<void> task_;
};

}  // namespace varve::serve
