// SPDX-License-Identifier: MIT OR Apache-2.0
#include "bindings/python/missed_interrupt.hpp"

#include <pybind11/pybind11.h>

#include <atomic>
#include <chrono>
#include <csignal>

namespace varve::python {

namespace {

using SignalClock = std::chrono::steady_clock;
using Instant = SignalClock::time_point;

// How long a main thread that runs Python code may take to get the GIL.
constexpr std::chrono::milliseconds k_main_thread_grace(150);
constexpr Instant k_never;

static_assert(std::atomic<Instant>::is_always_lock_free);
constinit std::atomic<Instant> g_pressed_at{k_never};
constinit std::atomic<Instant> g_queued_at{k_never};  // of the pending call, until it runs

// The handler that ours replaced, in one of its two forms.
constinit std::atomic<void (*)(int)> g_next_handler{nullptr};
constinit std::atomic<void (*)(int, siginfo_t*, void*)> g_next_action{nullptr};
constinit std::atomic<bool> g_in_handler{false};

void record_interrupt(int number, siginfo_t* info, void* context) {
  g_pressed_at = SignalClock::now();
  // Another library may have put its handler in front of ours, and we ours in front of that again.
  // The circle ends here, with what Python's own handler does.
  if (g_in_handler.exchange(true)) {
    PyErr_SetInterrupt();
    return;
  }
  if (const auto action = g_next_action.load()) {
    action(number, info, context);
  } else if (const auto handler = g_next_handler.load()) {
    handler(number);
  }
  g_in_handler = false;
}

void watch_interrupts() {
  struct sigaction current{};
  if (::sigaction(SIGINT, nullptr, &current) != 0 || current.sa_handler == SIG_DFL ||
      current.sa_handler == SIG_IGN || current.sa_sigaction == record_interrupt) {
    return;
  }
  if ((current.sa_flags & SA_SIGINFO) != 0) {
    g_next_action = current.sa_sigaction;
  } else {
    g_next_handler = current.sa_handler;
    g_next_action = nullptr;
  }
  current.sa_sigaction = record_interrupt;
  current.sa_flags |= SA_SIGINFO;
  ::sigaction(SIGINT, &current, nullptr);
}

int note_main_thread_ran(void*) {
  g_queued_at = k_never;
  return 0;
}

}  // namespace

bool main_thread_missed_interrupt() {
  if (Py_IsInitialized() == 0) {
    return false;
  }
  watch_interrupts();
  const Instant now = SignalClock::now();
  Instant queued_at = k_never;
  if (g_queued_at.compare_exchange_strong(queued_at, now)) {
    if (Py_AddPendingCall(note_main_thread_ran, nullptr) != 0) {
      g_queued_at = k_never;
    }
    return false;
  }
  const Instant pressed_at = g_pressed_at;
  return pressed_at > queued_at && now - pressed_at >= k_main_thread_grace;
}

}  // namespace varve::python
