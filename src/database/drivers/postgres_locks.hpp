// SPDX-License-Identifier: MIT OR Apache-2.0
// How a change of the schema waits its turn in PostgreSQL. A request for an exclusive lock stalls
// all later readers for as long as it waits, so the exporter
//
// 1. takes the lock that excludes only a vacuum and other changes, which ends an autovacuum;
// 2. watches the transactions that use the relations, without joining their queue;
// 3. once those have all ended, asks for the lock, and gives up before the server would look for a
//    deadlock. Several locks are taken as a reader takes them: the views, and then the tables.
//
// A dump thus causes no attempt at all. The caller's next connection tries again.
#pragma once

#include <string>

#include "database/drivers/database.hpp"

namespace varve::database {

// Database::lock_for_change().
Result<void> lock_postgres_relations(Database& database, const Database::Texts& views,
                                     const Database::Texts& tables);

// As in "process 7 (pg_dump, role app)". `pids` is a query for their ids. Empty if there are none.
Result<std::string> describe_postgres_sessions(Database& database, const std::string& pids,
                                               const Database::Texts& parameters);

}  // namespace varve::database
