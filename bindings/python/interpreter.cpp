// SPDX-License-Identifier: MIT OR Apache-2.0
#include "bindings/python/interpreter.hpp"

#include <pthread.h>
#include <unistd.h>

#include <csignal>
#include <memory>
#include <utility>

#include "base/shutdown.hpp"
#include "bindings/python/missed_interrupt.hpp"

namespace varve::python {

namespace {

namespace py = pybind11;

// How long the exit waits for daemon threads to finish the write that they are in.
constexpr std::chrono::seconds k_exit_patience(2);

unsigned long g_main_thread = 0;  // changes only while the process has one thread in this module
PyObject* g_get_handler = nullptr;
PyObject* g_default_handler = nullptr;
thread_local bool t_reads_for_consumer = false;

// During shutdown, Python ends a thread that asks for the GIL with pthread_exit(). Its unwinding
// would abort at the first noexcept frame, so it stops here and the thread sleeps until the exit.
template <class Take>
[[gnu::noinline]] void take_gil_or_sleep(Take take) {
  struct Sleeper {
    bool unwinding = true;
    ~Sleeper() {
      while (unwinding) {  // NOLINT(bugprone-infinite-loop)
        ::pause();
      }
    }
  } sleeper;
  take();
  sleeper.unwinding = false;
}

// `_signal` is written in C, so asking it runs no handler.
bool has_default_handler() {
  const auto handler =
      py::reinterpret_steal<py::object>(PyObject_CallFunction(g_get_handler, "i", SIGINT));
  if (!handler) {
    PyErr_Clear();
  }
  return handler.ptr() == g_default_handler;
}

bool raise_if_ctrl_c() {
  if (!has_default_handler() || PyOS_InterruptOccurred() == 0) {
    return false;
  }
  PyErr_SetNone(PyExc_KeyboardInterrupt);
  return true;
}

}  // namespace

void watch_interpreter() {
  g_main_thread =
      py::module_::import("threading").attr("main_thread")().attr("ident").cast<unsigned long>();
  const py::module_ signals = py::module_::import("_signal");
  g_get_handler = py::object(signals.attr("getsignal")).release().ptr();
  g_default_handler = py::object(signals.attr("default_int_handler")).release().ptr();
  ::pthread_atfork(nullptr, nullptr, [] { g_main_thread = PyThread_get_thread_ident(); });
  Py_AtExit([] { base::interrupt_all(k_exit_patience); });
}

void read_for_consumer(bool on) {
  t_reads_for_consumer =
      on && PyThread_get_thread_ident() != g_main_thread && has_default_handler();
  if (t_reads_for_consumer) {
    main_thread_missed_interrupt();  // starts watching before the first wait
  }
}

WithGil::WithGil() {
  take_gil_or_sleep([this] { state_ = PyGILState_Ensure(); });
}

WithGil::~WithGil() { PyGILState_Release(state_); }

bool SignalPoll::operator()() {
  if (PyThread_get_thread_ident() != g_main_thread) {
    if (!t_reads_for_consumer || !main_thread_missed_interrupt()) {
      return false;
    }
    const WithGil locked;
    PyErr_SetNone(PyExc_KeyboardInterrupt);
    return true;
  }
  const auto now = std::chrono::steady_clock::now();
  if (last_ == std::chrono::steady_clock::time_point()) {
    last_ = now;
  }
  if (now - last_ < base::k_interrupt_interval || Py_IsInitialized() == 0) {
    return false;
  }
  const WithGil locked;
  const bool raised = run_handlers_ ? PyErr_CheckSignals() != 0 : raise_if_ctrl_c();
  last_ = std::chrono::steady_clock::now();
  return raised;
}

WithoutGil::WithoutGil(bool run_handlers)
    : scope_(std::in_place, SignalPoll(run_handlers)), state_(PyEval_SaveThread()) {}

WithoutGil::~WithoutGil() {
  scope_.reset();
  take_gil_or_sleep([this] { PyEval_RestoreThread(state_); });
}

ConsumerPoll::ConsumerPoll() : ctrl_c_interrupts_(has_default_handler()) {}

bool ConsumerPoll::operator()() {
  if (PyThread_get_thread_ident() != g_main_thread) {
    return ctrl_c_interrupts_ && main_thread_missed_interrupt();
  }
  if (!poll_()) {
    return false;
  }
  const WithGil locked;
  kept_ = std::make_shared<Kept>(std::in_place);
  auto shared = std::make_unique<std::shared_ptr<Kept>>(kept_);
  const auto raise = [](void* pending) {
    const std::unique_ptr<std::shared_ptr<Kept>> owned(
        static_cast<std::shared_ptr<Kept>*>(pending));
    Kept kept = std::exchange(**owned, std::nullopt);
    if (kept) {
      kept->restore();
    }
    return kept ? -1 : 0;
  };
  if (Py_AddPendingCall(raise, shared.get()) == 0) {
    static_cast<void>(shared.release());  // the pending call has it now
  }
  return true;
}

ConsumerPoll::~ConsumerPoll() {
  if (!kept_ || PyThread_get_thread_ident() != g_main_thread || Py_IsInitialized() == 0) {
    return;
  }
  const WithGil locked;
  if (PyErr_Occurred() != nullptr) {
    if (Kept kept = std::exchange(*kept_, std::nullopt)) {
      base::best_effort([&] { kept->restore(); });
    }
  }
}

}  // namespace varve::python
