// SPDX-License-Identifier: MIT OR Apache-2.0
// The steps of set_up() for the tables of --app. They do nothing for other tables. `plans` is by
// table.
#pragma once

#include <span>

#include "database/session.hpp"

namespace varve::database {

// These run in the caller's transaction. The first two only warn if the role may not do that.
Result<void> store_lexicons(DatabaseSession& session);
Result<void> add_page_indexes(DatabaseSession& session, std::size_t table, const TablePlan& plan);
// Of the tables that were just loaded. Their rows are then no news to the writer's own count. A
// table that is about to get its indexes counts too, since release 0.7 loaded it without a report.
// recheck.hpp counts for the tables that it checks.
Result<InvalidTallies> count_loaded_invalid(DatabaseSession& session,
                                            std::span<const TablePlan> plans);

// Call it once the new columns are committed, because no later run can tell what they replaced.
void report_app_columns(DatabaseRun& run);

// Call them after the commit. The second repeats nothing that an earlier connection has said.
void report_invalid_rows(DatabaseRun& run, const InvalidTallies& invalid);
void report_app_tables(DatabaseRun& run);

}  // namespace varve::database
