// SPDX-License-Identifier: MIT OR Apache-2.0
// Lets a recursion over a value continue when the stack is nearly used up (is_stack_low()).
#pragma once

#include <functional>

#include "varve/result.hpp"

namespace varve::kladde::detail {

// Runs `step` on a new thread, and waits for it. Passes on what it throws. Fails without running it
// if the system has no thread to give.
Result<void> run_on_new_stack(const std::function<void()>& step);

}  // namespace varve::kladde::detail
