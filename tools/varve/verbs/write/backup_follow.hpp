// SPDX-License-Identifier: MIT OR Apache-2.0
// `varve backup --follow`: the follower's clock, signals and messages.
#pragma once

#include "cli/open.hpp"
#include "cli/session.hpp"
#include "store/backup/backup_series.hpp"

namespace varve::cli {

// Until a signal comes; gives the exit code.
Result<int> follow_with_backups(Session& session, const Target& target,
                                const store::BackupSeries& series);

// Completes the report of a run of `backup --into`, with or without --follow.
void note_new_series(WriteReport& report, const store::BackupSeries& series);

}  // namespace varve::cli
