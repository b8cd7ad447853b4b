// SPDX-License-Identifier: MIT OR Apache-2.0
#pragma once

#include <chrono>

namespace varve::base {

// For a host that is about to exit while its threads are inside the library: interrupts every call
// that has an InterruptScope, now and from now on, and waits until they have ended. Static objects
// can then be destroyed. Returns false if `patience` ran out first.
bool interrupt_all(std::chrono::milliseconds patience);

}  // namespace varve::base
