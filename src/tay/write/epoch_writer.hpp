// SPDX-License-Identifier: MIT OR Apache-2.0
// Builds the epochs of a Store v2 (section 21), for initialization, conversion and compaction.
//
// 1. Write the base and the tail into epochs/.tay-candidate-<nonce>.tmp, and sync them.
// 2. Read the records back, decode them, and compare their content with what was given.
// 3. Write MANIFEST, rename the candidate to e-<id>, and sync epochs/.
//
// The epoch has no effect until the caller publishes a CURRENT that names it.
#pragma once

#include <chrono>
#include <functional>
#include <optional>
#include <set>
#include <span>

#include "io/publish.hpp"
#include "tay/write/log_writer.hpp"
#include "tay/write/segment_series.hpp"

namespace varve::tay {

// ErrorCode::invalid_argument unless a manifest can hold it; k_keep_forever is valid.
Result<void> check_retention(std::chrono::minutes retention);
std::chrono::minutes retention_of(const Manifest& manifest);
void set_retention(Manifest& manifest, std::chrono::minutes retention);

// Whether an epoch with this manifest's time and retention leaves the job out, unless it is among
// the needed_predecessors().
bool has_expired(const Job& job, const Manifest& manifest);
// The expired or missing jobs that such an epoch needs, because it keeps a dependent of theirs that
// may still run, and read their results.
std::set<Id> needed_predecessors(const JobTable& jobs, const Manifest& manifest);
// The indexes of the jobs that an epoch with this manifest's time and retention keeps, by id.
std::vector<std::uint32_t> retained_jobs(const JobTable& jobs, const Manifest& manifest);

// Calls `take` for each index in `order` with the job as it is to be stored, its definition, and
// its result (empty if it has none).
using TakeBaseJob =
    std::function<Result<void>(std::uint32_t index, const Job&, ByteSpan, ByteSpan)>;
using VisitBaseJobs =
    std::function<Result<void>(std::span<const std::uint32_t> order, const TakeBaseJob& take)>;

// Encodes a base: the jobs, the schedules, the gates and then the results, each sorted by key.
class BaseWriter {
 public:
  explicit BaseWriter(SegmentSeries& out) : out_(out) {}
  Result<void> add_job(const Job& job, ByteSpan definition);
  Result<void> add_schedules(const Schedules& schedules);
  Result<void> add_gates(const AvailabilityGates& gates);
  Result<void> add_result(const Job& job, std::uint64_t at, ByteSpan result);
  // Records the base and the start of the tail in `manifest`.
  Result<void> seal(Manifest& manifest);

  // Of the jobs, gates and results as they were given, not of their encoding.
  std::uint32_t checksum() const { return checksum_; }
  const Schedules& schedules() const { return schedules_; }

 private:
  Result<void> add(std::uint8_t type, std::uint8_t schema);

  SegmentSeries& out_;
  Bytes payload_;
  std::uint32_t checksum_ = 0;
  Schedules schedules_;
};

// Writes and seals a base: the snapshots of `order`, the schedules, the gates, then the results.
// Records the base and the start of the tail in `manifest`.
Result<void> write_base(SegmentSeries& out, const EpochState& state, const AvailabilityGates& gates,
                        std::vector<std::uint32_t> order, const VisitBaseJobs& visit,
                        Manifest& manifest);

// A durable epoch, as it was read back.
struct NewEpoch {
  Current current;
  PhysicalFacts facts;  // without a listing
};

// Streams one epoch to disk; its memory does not depend on the number of jobs. The calls come in
// the order of their declarations, and add_to_tail() and verify() may be repeated. Unless keep()
// was called, the destructor removes what was written, where possible.
class EpochBuilder {
 public:
  // Where a job's definition or result is stored; segment 1 has the index 0.
  struct Value {
    Id job{};
    SegmentPlace place;
    bool is_result = false;
    bool in_base = false;
  };

  // `manifest` supplies the store id, the retention and the source epoch. `options.environment` is
  // not null, and only the constructor uses it. Nothing is written yet.
  EpochBuilder(io::Directory& epochs, Manifest manifest, std::uint64_t last_order,
               const LogWriterOptions& options, AccessPattern access);
  ~EpochBuilder();
  EpochBuilder(const EpochBuilder&) = delete;
  EpochBuilder& operator=(const EpochBuilder&) = delete;
  const Manifest& manifest() const { return manifest_; }

  Result<void> add_base(const std::function<Result<void>(BaseWriter&)>& fill);
  // Returns the record's sequence.
  Result<std::uint64_t> add_to_tail(std::uint8_t type, std::uint8_t schema, ByteSpan payload);
  // Syncs and reads back the records added since the last call, and reports their values in order.
  Result<void> verify(const std::function<void(const Value&)>& found);
  Result<NewEpoch> finish(std::uint64_t source_frontier);
  void keep() { discards_ = false; }

  // May be called at any time from `fill` on.
  Result<void> sync() { return series_->sync(); }

 private:
  // False if the record does not decode or is out of order.
  bool read_back(const RecordHeader& header, SegmentPlace place, ByteSpan payload,
                 const std::function<void(const Value&)>& found);
  Result<void> write_manifest();

  io::Directory& epochs_;
  Manifest manifest_;
  LogWriterOptions options_;
  AccessPattern access_;
  std::string candidate_;
  bool discards_ = false;
  std::unique_ptr<io::Directory> epoch_;
  std::unique_ptr<io::Directory> segments_;
  std::optional<SegmentSeries> series_;
  NewEpoch made_;
  std::uint32_t written_checksum_ = 0;
  std::uint32_t read_checksum_ = 0;
  Schedules unread_schedules_;
  Id last_read_id_{};
};

// The first epoch of a store. `jobs` keeps its definitions, and has no results.
Result<NewEpoch> write_epoch(io::Directory& epochs, Manifest manifest, const JobTable& jobs,
                             const EpochState& state, const LogWriterOptions& options,
                             const AccessPattern& access);

// Writes `bytes` to a new staging file in the root and reads them back. The caller publishes it.
Result<io::StagedFile> stage_root_file(io::Directory& root, std::string_view prefix, ByteSpan bytes,
                                       io::Environment& environment, const AccessPattern& access);
// Removes the staging files of CURRENT that killed compactions have left, where possible.
void remove_staged_pointers(io::Directory& root);

// Removes the files that the format defines from an epoch or candidate, and its directories if
// nothing else is in them. Fails if anything of it is left.
Result<void> remove_epoch(io::Directory& epochs, const std::string& name);

}  // namespace varve::tay
