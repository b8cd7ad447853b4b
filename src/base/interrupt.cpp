// SPDX-License-Identifier: MIT OR Apache-2.0
#include "base/interrupt.hpp"

#include <utility>

namespace varve::base {

namespace {

thread_local const std::function<bool()>* t_interrupt_poll = nullptr;
thread_local bool t_interruptible = true;

}  // namespace

InterruptScope::InterruptScope(std::function<bool()> poll)
    : poll_(std::move(poll)), outer_(std::exchange(t_interrupt_poll, &poll_)) {}

InterruptScope::~InterruptScope() { t_interrupt_poll = outer_; }

Interruptible::Interruptible(bool allowed) : outer_(std::exchange(t_interruptible, allowed)) {}

Interruptible::~Interruptible() { t_interruptible = outer_; }

void interruption_point() {
  if (t_interrupt_poll != nullptr && t_interruptible && std::uncaught_exceptions() == 0 &&
      (*t_interrupt_poll)()) {
    throw Interrupted();
  }
}

}  // namespace varve::base
