// SPDX-License-Identifier: MIT OR Apache-2.0
// Leaving and re-entering the interpreter. Use these classes instead of pybind11's
// gil_scoped_release and gil_scoped_acquire, which ignore Ctrl-C and abort the process when a
// daemon thread returns during shutdown.
#pragma once

#include <pybind11/pybind11.h>

#include <chrono>
#include <memory>
#include <optional>

#include "base/interrupt.hpp"

namespace varve::python {

// Registers the fork and exit handlers. Call it once, when the module is imported.
void watch_interpreter();

// Says whether this thread's calls are made for a consumer that the main thread may be waiting for.
// A Ctrl-C that the main thread cannot act on then ends them. Call it with the GIL.
void read_for_consumer(bool on);

// Holds the GIL on any thread, whether or not the thread has it already.
class WithGil {
 public:
  WithGil();
  ~WithGil();
  WithGil(const WithGil&) = delete;
  WithGil& operator=(const WithGil&) = delete;

 private:
  PyGILState_STATE state_ = PyGILState_UNLOCKED;
};

// A poll for base::InterruptScope. Python delivers signals to the main thread only; for others, see
// read_for_consumer(). If the poll returns true, a Python exception is set.
class SignalPoll {
 public:
  // Without `run_handlers`, only the default action of Ctrl-C is taken.
  explicit SignalPoll(bool run_handlers) : run_handlers_(run_handlers) {}
  bool operator()();

 private:
  bool run_handlers_;
  std::chrono::steady_clock::time_point last_;  // the epoch before the first call
};

// Releases the GIL for a call that Ctrl-C can end. Signal handlers run during the call.
class WithoutGil {
 public:
  WithoutGil() : WithoutGil(true) {}
  ~WithoutGil();
  WithoutGil(const WithoutGil&) = delete;
  WithoutGil& operator=(const WithoutGil&) = delete;

 protected:
  explicit WithoutGil(bool run_handlers);

 private:
  std::optional<base::InterruptScope> scope_;
  PyThreadState* state_ = nullptr;
};

// The same for a call that holds a handle's mutex. The program's own signal handlers wait until it
// returns, because one that closed the handle would deadlock.
class InHandle : public WithoutGil {
 public:
  InHandle() : WithoutGil(false) {}
};

// The poll of a stream that foreign code reads. Such a consumer turns a failure into an exception
// of its own, so the signal's exception is kept. It replaces the consumer's if the stream is
// released while that one propagates, as pyarrow does; otherwise it is raised when Python code next
// runs. On other threads, the poll ends the stream at a Ctrl-C that the main thread cannot act on.
class ConsumerPoll {
 public:
  ConsumerPoll();  // with the GIL
  ~ConsumerPoll();
  ConsumerPoll(const ConsumerPoll&) = delete;
  ConsumerPoll& operator=(const ConsumerPoll&) = delete;

  bool operator()();

 private:
  using Kept = std::optional<pybind11::error_already_set>;  // guarded by the GIL; empty once raised

  bool ctrl_c_interrupts_;  // the program has no handler of its own
  SignalPoll poll_{true};
  std::shared_ptr<Kept> kept_;
};

}  // namespace varve::python
