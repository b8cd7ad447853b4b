// SPDX-License-Identifier: MIT OR Apache-2.0
// The steps that the writing commands share.
#pragma once

#include <chrono>
#include <optional>
#include <string>

#include "tay/format_options.hpp"
#include "tay/queue/engine/job_engine.hpp"

namespace varve::tay {

// The environment of the result is never null.
Result<LogWriterOptions> requested_options(const WriteRequest& request);
// The option `retention`: "infinity", or a number followed by m, h or d.
Result<std::optional<std::chrono::minutes>> requested_retention(const OptionMap& options);
// The same form.
std::string retention_text(std::chrono::minutes retention);

// What recovery leaves in memory.
enum class Replayed : std::uint8_t { nothing, jobs };

// Takes the lock, also from a stand-in, and recovers. Changes nothing.
Result<Candidate> recovered(io::FileSystem& files, const std::string& path,
                            const LogWriterOptions& options, Replayed replayed);
// The same for a caller that has the lock.
Result<Candidate> recovered(Ownership owner, const LogWriterOptions& options);
Result<LogWriter> activated(Candidate& candidate, const LogWriterOptions& options);
// Activates the store. Executing jobs are not settled.
Result<JobEngine> activated_engine(Candidate& candidate, const LogWriterOptions& options,
                                   const InsertionLimits& limits = {});

WriteReport report_for(const WriteRequest& request);

}  // namespace varve::tay
