// SPDX-License-Identifier: MIT OR Apache-2.0
// Gives a table's existing rows its new columns, and applies its new rules to them.
//
// 1. The set-up has committed the columns, and has marked them and the rules as not yet applied.
// 2. The archive's live records are put in the order of the log, in short transactions. Each stores
//    how far the check has come. One statement changes a row's values and its verdict, so the view
//    shows each row under either the old rules or the new ones.
// 3. A last transaction removes the marks.
//
// The cursor does not move meanwhile. A later run continues at the stored position if it would
// write the same, and otherwise begins again, as after a rollback of the lexicon.
#pragma once

#include <cstddef>

#include "database/load_plan.hpp"

namespace varve::database {

// Steps 2 and 3, outside any transaction. It updates the plan's `unchecked_until_us`.
Result<void> recheck_table(DatabaseLoad& load, const LoadPlan& limits, std::size_t table,
                           TablePlan& plan);

// Step 3 for a reconcile, which has put the records itself. It runs in the caller's transaction,
// and returns the message for the user, if there is one.
Result<std::string> finish_reconciled_check(DatabaseLoad& load, const LoadPlan& limits,
                                            std::size_t table, TablePlan& plan);

}  // namespace varve::database
