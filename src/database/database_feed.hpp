// SPDX-License-Identifier: MIT OR Apache-2.0
// Applies the change feed to a database that has been set up. Each batch commits together with its
// cursor.
//
// Nothing marks the end of a resync. Once the log has been read to its end and an account has
// restated nothing for a while, its unconfirmed rows are deleted.
#pragma once

#include <chrono>

#include "database/session.hpp"

namespace varve::database {

using DatabaseClock = std::chrono::steady_clock;

// Continues at the `stored` cursor.
Result<void> follow_changes(DatabaseSession& session, const model::Cursor& stored,
                            io::FileSystem& files);

// Returns true, and early, if the bell rings.
bool sleep_interruptibly(std::chrono::milliseconds time, base::Doorbell* bell = nullptr);

}  // namespace varve::database
