// SPDX-License-Identifier: MIT OR Apache-2.0
// The command line and the summary of a recorder, for `record` and `feed`.
#pragma once

#include <string>
#include <vector>

#include "cli/session.hpp"
#include "record/record.hpp"

namespace varve::cli {

// The exit code of a run that ends while some accounts fail. A later run may get them.
inline constexpr int k_accounts_missing = 75;

// The entries of `record` in the command table.
std::vector<Option> recorder_options();
// Reads those of them that the session has.
Result<serve::RecordOptions> record_options(const Session& session);

// Reads --plc, --relay, --trust-host and --max-accounts.
Result<serve::AccountOptions> account_options(const Session& session);

// Fails with EEXIST where segments would damage another store or a backup.
Result<void> check_archive_place(const Session& session, const std::string& path);
Result<const Format*> archive_format(const Session& session);

// Runs a verb as a service that records for months, and reports its error.
Result<int> run_as_recorder(Session& session, Result<int> (*run)(Session&));
std::string record_summary(const serve::RecordCounters& counters, const std::string& path);

}  // namespace varve::cli
