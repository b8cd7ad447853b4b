// SPDX-License-Identifier: MIT OR Apache-2.0
// A reader's check that its records are still live takes a system call, which costs as much as
// verifying dozens of records. So one check holds for k_lease from its beginning, and a writer lets
// that time pass after a change before it returns. A read that follows a drop or truncation thus
// always sees it. Other writers need longer than that to sync and to remove the old files.
#pragma once

#include <chrono>

namespace varve::arena {

using LeaseClock = std::chrono::steady_clock;
inline constexpr std::chrono::microseconds k_lease{10};

}  // namespace varve::arena
