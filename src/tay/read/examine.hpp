// SPDX-License-Identifier: MIT OR Apache-2.0
// Looking at a whole snapshot, as `verify`, `info` and `state` do: the log pass, then replay.
#pragma once

#include <functional>
#include <optional>

#include "tay/read/index_walk.hpp"
#include "tay/read/snapshot.hpp"
#include "tay/state/epoch_state.hpp"
#include "tay/state/job_table.hpp"

namespace varve::tay {

struct ExamineRequest {
  Policy policy = Policy::report;
  bool replay = true;
  // Store v2: the segments, if the caller holds the lock and has verified their records.
  const std::vector<Segment>* walked = nullptr;
  unsigned threads = 1;
  Budgets budgets = {};
  std::function<void(const Refusal&)> refused = {};  // each refusal, in order; may be empty
  // Warnings, and what only the original engine would refuse; may be empty.
  std::function<void(const Finding&)> warned = {};
  std::function<void(std::uint64_t done)> progress = {};
  // See LogPassOptions. Replay needs all records: it is off if this is not empty.
  std::vector<ProvenRun> proven = {};
  // Store v2: called for each record that became part of the state. May be empty.
  std::function<void(std::size_t segment, std::uint64_t offset)> applied = {};
};

struct Examination {
  std::vector<Segment> segments;
  LogTotals totals;
  JobTable jobs;                       // of all events that could be applied
  std::optional<Refusal> first;        // what the format's own recovery would say
  std::optional<Refusal> newer;        // the first unit of a later release
  std::optional<Refusal> first_fault;  // the first refusal of any other kind
  // Store v2, after a replay.
  EpochState epoch;
  IndexFiles index_files;
  // The segments of older epochs that the index points into, named by their path below the root.
  std::vector<Segment> older;
  bool lacks_durable_end = false;  // see read/durable_end.hpp
  bool engine_refuses = false;     // see ExamineRequest::warned

  Verdict verdict() const {
    if (first) {
      return (first_fault ? first_fault : first)->verdict;
    }
    return engine_refuses ? Verdict::damaged : Verdict::clean;
  }
  // Whether the jobs are all that the log has acknowledged.
  bool has_all_jobs() const { return !first || (!newer && first->verdict == Verdict::torn); }
};

Result<Examination> examine(const Snapshot& snapshot, const ExamineRequest& request);

// Store v2: the state of the records of `walked` that precede `end`.
Result<Examination> examine_before(const Snapshot& snapshot, const std::vector<Segment>& walked,
                                   SegmentPlace end, const ExamineRequest& request);

// The format reads a unit's version before its checksum, so it takes a flipped bit there for a
// later version. Returns true, and says so in the message, if the checksum matches with version 1.
bool explain_damaged_version(const Snapshot& snapshot, const Refusal& refusal, Finding& finding);

// Whether the segment that a writer would append to is known to be gone, or to have lost even its
// header, which no crash does. Nothing shows how many records it had.
bool lacks_last_segment(const Snapshot& snapshot);
// Whether a segment is gone, and those after it are too damaged to show how many records it had.
bool lacks_segment_before_end(const Snapshot& snapshot, const Examination& found);

// Jobs and results name a segment by its index in `segments` followed by `older`.
inline const Segment& segment_at(const Examination& found, std::size_t index) {
  return index < found.segments.size() ? found.segments[index]
                                       : found.older[index - found.segments.size()];
}
// Its path below the root.
std::string segment_path_at(const Snapshot& snapshot, const Examination& found, std::size_t index);
// Errors: as open_listed().
Result<std::unique_ptr<io::File>> open_segment(const Snapshot& snapshot, const Examination& found,
                                               std::size_t index);

// The options of a pass over the snapshot's segments for a reader without the lock.
LogPassOptions reading_options(const Snapshot& snapshot, const Budgets& budgets, unsigned threads);

}  // namespace varve::tay
