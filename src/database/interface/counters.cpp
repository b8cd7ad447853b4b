// SPDX-License-Identifier: MIT OR Apache-2.0
#include "database/interface/counters.hpp"

namespace varve::database {

namespace {

// A batch takes about a second. A server that hangs, or a proxy without one, gives no error.
constexpr std::chrono::seconds k_longest_healthy_commit(30);

}  // namespace

const char* DatabaseCounters::trouble() const {
  using Clock = std::chrono::steady_clock;
  const Clock::time_point since = writing_since;
  const bool hangs =
      since != Clock::time_point() && Clock::now() - since > k_longest_healthy_commit;
  return health == Health::waiting || hangs ? "waiting for the archive or the database"
         : health == Health::rejecting      ? "the database rejects every record of a table"
                                            : "";
}

}  // namespace varve::database
