// SPDX-License-Identifier: MIT OR Apache-2.0
// Reads the definitions and results of jobs, which replay leaves on disk.
#pragma once

#include <functional>
#include <span>

#include "tay/read/examine.hpp"
#include "tay/read/rows.hpp"

namespace varve::tay {

// The views are valid during the call that receives them.
struct JobValues {
  DefinitionView definition;
  ByteSpan result;                          // one encoded value; empty if the job has none
  std::uint64_t unavailable_until = k_nil;  // see JobTable
};

// Calls `take(index, values)` for each index of JobTable::jobs() in `order`, until it returns
// false. Reads a few thousand jobs at a time in file order, so one descriptor serves any number of
// segments. ErrorCode::locked, reason "changed", if a value is no longer where it was.
Result<void> for_each_job(const Snapshot& snapshot, const Examination& found,
                          std::span<const std::uint32_t> order,
                          const std::function<Result<bool>(std::uint32_t, const JobValues&)>& take);

// Adds a row of state_schema(). The last two arguments select its computed columns.
void add_job_row(const Job& job, const JobValues& values, BatchBuilder& row, bool args_json,
                 bool result_json);
// The same as `varve job` shows the job: with its JobTable::shown_state(), and a dependent's
// plain_definition().
void add_shown_job_row(const JobTable& table, std::uint32_t index, JobValues values,
                       BatchBuilder& row, bool args_json, bool result_json);
// Such a row as a line of `varve state`.
std::string shown_job_line(const JobTable& table, std::uint32_t index, const JobValues& values,
                           bool int64_as_string);

}  // namespace varve::tay
