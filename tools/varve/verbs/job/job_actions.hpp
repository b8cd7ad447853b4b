// SPDX-License-Identifier: MIT OR Apache-2.0
// The longer actions of `varve job`. Each returns the exit code.
#pragma once

#include "model/job_queue_format.hpp"
#include "verbs/write/write_report.hpp"

namespace varve::cli {

Result<int> serve_jobs(Session& session, const Target& target, const model::JobQueueFormat& queue);
// Lists the jobs that the options select, or shows the job `id` if that is not empty.
Result<int> list_jobs(Session& session, Target target, const model::JobQueueFormat& queue,
                      const std::string& id);
Result<int> list_schedules(Session& session, const Target& target,
                           const model::JobQueueFormat& queue);

// `policy`, `pause` and `resume`.
Result<int> handle_policy(Session& session, const Target& target,
                          const model::JobQueueFormat& queue);

// From --state, --queue, --worker and --error.
model::JobFilter job_filter(const Arguments& arguments);

}  // namespace varve::cli
