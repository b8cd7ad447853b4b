// SPDX-License-Identifier: MIT OR Apache-2.0
// A thread where the system may have none to give: containers limit processes, and threads count.
#pragma once

#include <system_error>
#include <thread>
#include <utility>

#include "varve/result.hpp"

namespace varve::base {

// The only way to start a thread. `work` may take a std::stop_token, and must catch what it throws.
// Errors: ErrorCode::io with the system's number (EAGAIN).
template <class Work>
Result<std::jthread> start_thread(Work work) {
  try {
    return std::jthread(std::move(work));
  } catch (const std::system_error& refused) {
    return fail_errno(refused.code().value(), "start thread", "");
  }
}

}  // namespace varve::base
