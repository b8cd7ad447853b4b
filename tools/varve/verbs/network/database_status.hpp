// SPDX-License-Identifier: MIT OR Apache-2.0
// What `varve feed` shows of its database.
#pragma once

#include <string>

#include "cli/session.hpp"
#include "database/interface/counters.hpp"
#include "http/metrics.hpp"

namespace varve::cli {

// `session` and `counters` outlive `metrics`.
void add_database_metrics(const Session& session, const database::DatabaseCounters& counters,
                          serve::Metrics& metrics);
std::string database_summary(const database::DatabaseCounters& counters);

}  // namespace varve::cli
