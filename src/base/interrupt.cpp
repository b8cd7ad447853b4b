// SPDX-License-Identifier: MIT OR Apache-2.0
#include "base/interrupt.hpp"

#include <pthread.h>

#include <atomic>
#include <thread>
#include <utility>

#include "base/shutdown.hpp"

namespace varve::base {

namespace {

thread_local const std::function<bool()>* t_interrupt_poll = nullptr;
thread_local bool t_interruptible = true;

constinit std::atomic<unsigned> g_threads_in_scope{0};
constinit std::atomic<bool> g_interrupt_all{false};

// A child has only the thread that forked.
[[maybe_unused]] const int g_recount_in_child = ::pthread_atfork(
    nullptr, nullptr, [] { g_threads_in_scope = t_interrupt_poll != nullptr ? 1 : 0; });

}  // namespace

InterruptScope::InterruptScope(std::function<bool()> poll)
    : poll_(std::move(poll)), outer_(std::exchange(t_interrupt_poll, &poll_)) {
  if (outer_ == nullptr) {
    ++g_threads_in_scope;
  }
}

InterruptScope::~InterruptScope() {
  t_interrupt_poll = outer_;
  if (outer_ == nullptr) {
    --g_threads_in_scope;
  }
}

Interruptible::Interruptible(bool allowed) : outer_(std::exchange(t_interruptible, allowed)) {}

Interruptible::~Interruptible() { t_interruptible = outer_; }

void interruption_point() {
  if (t_interrupt_poll != nullptr && t_interruptible && std::uncaught_exceptions() == 0 &&
      (g_interrupt_all.load(std::memory_order_relaxed) || (*t_interrupt_poll)())) {
    throw Interrupted();
  }
}

bool interrupt_all(std::chrono::milliseconds patience) {
  g_interrupt_all = true;
  const auto deadline = std::chrono::steady_clock::now() + patience;
  while (g_threads_in_scope != 0 && std::chrono::steady_clock::now() < deadline) {
    std::this_thread::sleep_for(std::chrono::milliseconds(1));
  }
  return g_threads_in_scope == 0;
}

}  // namespace varve::base
