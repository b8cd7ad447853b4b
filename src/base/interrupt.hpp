// SPDX-License-Identifier: MIT OR Apache-2.0
// Ending a long call early, for a host that handles Ctrl-C itself. The host installs a poll on its
// thread; reads and waits call interruption_point(), which throws once the poll says so. An
// exception, unlike a failed read, cannot be mistaken for damage on its way out.
#pragma once

#include <chrono>
#include <exception>
#include <functional>

namespace varve::base {

// A wait calls interruption_point() at least this often.
inline constexpr std::chrono::milliseconds k_interrupt_interval(50);

class Interrupted final : public std::exception {
 public:
  const char* what() const noexcept override { return "interrupted"; }
};

// While it exists, `poll` decides for this thread whether to stop. Scopes nest; the innermost one
// counts. The poll runs once per read, so it must be cheap.
class InterruptScope {
 public:
  explicit InterruptScope(std::function<bool()> poll);
  ~InterruptScope();
  InterruptScope(const InterruptScope&) = delete;
  InterruptScope& operator=(const InterruptScope&) = delete;

 private:
  std::function<bool()> poll_;
  const std::function<bool()>* outer_;
};

// Turns this thread's interruption points off, or on again, while it exists.
class Interruptible {
 public:
  explicit Interruptible(bool allowed);
  ~Interruptible();
  Interruptible(const Interruptible&) = delete;
  Interruptible& operator=(const Interruptible&) = delete;

 private:
  bool outer_;
};

// Throws Interrupted if this thread's poll returns true. Does nothing while the stack unwinds.
void interruption_point();

// The same question, for a caller that no exception may leave.
inline bool is_interrupted() {
  try {
    interruption_point();
    return false;
  } catch (const Interrupted&) {
    return true;
  }
}

// For clean-up in a destructor: runs `step` uninterrupted, and drops what it returns or throws.
template <class Step>
void best_effort(Step step) noexcept {
  const Interruptible never(false);
  try {
    (void)step();
  } catch (const std::exception&) {
    return;
  }
}

}  // namespace varve::base
