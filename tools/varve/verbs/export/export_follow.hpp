// SPDX-License-Identifier: MIT OR Apache-2.0
#pragma once

#include <string>

#include "cli/session.hpp"
#include "database/export_database.hpp"
#include "http/metrics.hpp"

namespace varve::cli {

// Runs `export --follow` as a service, and returns its exit code.
Result<int> follow_into_database(Session& session, const std::string& path);

// `feed` runs the same exporter, and shares these three.

// The options that say what the tables contain, without the database and the archive.
Result<database::DatabaseOptions> table_options(const Arguments& arguments);
// `session` and `counters` outlive `metrics`.
void add_database_metrics(const Session& session, const database::DatabaseCounters& counters,
                          serve::Metrics& metrics);
std::string database_summary(const database::DatabaseCounters& counters);

}  // namespace varve::cli
