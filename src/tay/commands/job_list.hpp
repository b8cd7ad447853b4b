// SPDX-License-Identifier: MIT OR Apache-2.0
// `job list`, `job show` and `job schedules`, which take no lock. See model::JobQueueFormat.
#pragma once

#include "model/job_queue_format.hpp"

namespace varve::tay {

Result<bool> ask_for_jobs(io::FileSystem& files, const std::string& path,
                          const model::JobListing& listing);
Result<model::FindJobFailure> job_failures(io::FileSystem& files, const std::string& path);
Result<Json> browse_jobs(io::FileSystem& files, const std::string& path,
                         const model::JobBrowsing& browsing);
// Each as an object with `queue` and the members of its policy, sorted by queue.
Result<std::vector<Json>> list_policies(io::FileSystem& files, const std::string& path);
Result<std::vector<model::ListedSchedule>> list_schedules(io::FileSystem& files,
                                                          const std::string& path,
                                                          const WriteRequest& request);

// The members of a request for the page of jobs that follows the id `after`, which may be empty.
Json page_request(const model::JobFilter& filter, std::string_view after);

}  // namespace varve::tay
