// SPDX-License-Identifier: MIT OR Apache-2.0
// The steps of set_up() for the tables of --app. They do nothing for other tables. `plans` and
// `needs` are by table.
#pragma once

#include <span>

#include "database/session.hpp"

namespace varve::database {

// These run in the caller's transaction. The first two only warn if the role may not do that.
Result<void> store_lexicons(DatabaseSession& session);
Result<void> add_page_indexes(DatabaseSession& session, std::span<const TablePlan> plans);
// Of the tables that were just loaded. Their rows are then no news to the writer's own count. A
// table that is about to get its indexes counts too, since release 0.7 loaded it without a report.
Result<InvalidTallies> count_loaded_invalid(DatabaseSession& session,
                                            std::span<const TablePlan> plans,
                                            std::span<const TableNeed> needs);

// Call it once the new columns are committed, because no later run can tell what they replaced.
void report_app_columns(DatabaseRun& run);

// Call it after the commit. It repeats nothing that an earlier connection has said of the names.
void report_app_tables(DatabaseRun& run, const InvalidTallies& invalid);

}  // namespace varve::database
