// SPDX-License-Identifier: MIT OR Apache-2.0
// Builds the epochs of a Store v2 (section 21), for initialization, conversion and compaction.
//
// 1. Write the base, an empty tail and MANIFEST into epochs/.tay-candidate-<nonce>.tmp; sync them.
// 2. Read the segments back, replay them, and compare the result with the state in memory.
// 3. Rename the candidate to e-<id> and sync epochs/.
//
// The epoch has no effect until the caller publishes a CURRENT that names it.
#pragma once

#include <chrono>
#include <functional>
#include <optional>
#include <span>

#include "io/publish.hpp"
#include "tay/write/log_writer.hpp"
#include "tay/write/segment_series.hpp"

namespace varve::tay {

// ErrorCode::invalid_argument unless a manifest can hold it; k_keep_forever is valid.
Result<void> check_retention(std::chrono::minutes retention);
std::chrono::minutes retention_of(const Manifest& manifest);
void set_retention(Manifest& manifest, std::chrono::minutes retention);

// The indexes of the jobs that an epoch with this manifest's time and retention keeps, by id.
std::vector<std::uint32_t> retained_jobs(const JobTable& jobs, const Manifest& manifest);

// Calls `take` for each index in `order` with the job as it is to be stored, its definition, and
// its result (empty if it has none).
using TakeBaseJob =
    std::function<Result<void>(std::uint32_t index, const Job&, ByteSpan, ByteSpan)>;
using VisitBaseJobs =
    std::function<Result<void>(std::span<const std::uint32_t> order, const TakeBaseJob& take)>;

// Writes and seals a base: the snapshots of `order`, the schedules, then the results. Records the
// base and the start of the tail in `manifest`.
Result<void> write_base(SegmentSeries& out, const EpochState& state,
                        std::vector<std::uint32_t> order, const VisitBaseJobs& visit,
                        Manifest& manifest);

// A durable epoch, as it was read back.
struct NewEpoch {
  Current current;
  PhysicalFacts facts;  // without a listing
  JobTable jobs = JobTable(true);
  EpochState state = EpochState(true);
};

// `jobs` and `state` keep their values. `manifest` supplies the store id, the retention and the
// source. `options.environment` is not null. A failure removes what was written, where possible.
Result<NewEpoch> write_epoch(io::Directory& epochs, Manifest manifest, const JobTable& jobs,
                             const EpochState& state, const LogWriterOptions& options,
                             const AccessPattern& access);

// Writes `bytes` to a new staging file in the root and reads them back. The caller publishes it.
Result<io::StagedFile> stage_root_file(io::Directory& root, std::string_view prefix, ByteSpan bytes,
                                       io::Environment& environment, const AccessPattern& access);

// Removes the files that the format defines from an epoch or candidate, and its directories if
// nothing else is in them. Best effort.
void remove_epoch(io::Directory& epochs, const std::string& name);

}  // namespace varve::tay
