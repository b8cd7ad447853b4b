// SPDX-License-Identifier: MIT OR Apache-2.0
// What the records of an epoch add up to: snapshots in its base, mutations in its tail, and
// schedules and results in both.
#pragma once

#include <cstdint>
#include <optional>

#include "tay/codec/record.hpp"
#include "tay/state/epoch_state.hpp"
#include "varve/tay_refusal.hpp"

namespace varve::tay {

// What the manifest and the index say about the replay of an epoch.
struct EpochPlan {
  std::optional<Id> store_id;                  // records of another store are never applied
  std::optional<std::uint64_t> base_segments;  // their number; unset without a manifest
  std::optional<std::uint64_t> availability_frontier;
  // The state was loaded from the index. Base records are then only decoded, unless the index is
  // damaged and they supply what it lacks.
  bool checkpoint = false;
  bool certain = true;              // nothing is known to be missing before the first record
  std::optional<SegmentPlace> end;  // the records from here on are not applied
};

// Applies the records of an epoch in log order. After a gap or a refused record it still applies
// every record that fits the state of its own job or schedule, and is silent about the others.
class V2Judge {
 public:
  V2Judge(JobTable& jobs, EpochState& state, const EventBudget& budget, const EpochPlan& plan)
      : jobs_(jobs), state_(state), budget_(budget), plan_(plan), certain_(plan.certain) {}

  // Announces the segment of the next records. At the first tail segment, returns what is wrong
  // with the base as a whole.
  std::optional<Refusal> enter(std::uint64_t segment_id,
                               const std::optional<SegmentHeader>& header);
  std::optional<Refusal> judge(const RecordHeader& header, SegmentPlace place, ByteSpan payload);
  // Whether the last record that was judged changed the state.
  bool applied() const { return applied_; }
  void gap() { certain_ = false; }
  // After the last record: what is wrong with the base, if no tail segment was entered.
  std::optional<Refusal> finish();

 private:
  std::optional<Refusal> snapshot(const RecordHeader& header, SegmentPlace place, ByteSpan payload);
  std::optional<Refusal> mutation(const RecordHeader& header, SegmentPlace place, ByteSpan payload);
  std::optional<Refusal> schema2(const RecordHeader& header, SegmentPlace place, ByteSpan payload);
  std::optional<Refusal> undecodable(Refusal refusal);
  std::optional<Refusal> not_allowed(const char* word, const char* message);

  JobTable& jobs_;
  EpochState& state_;
  const EventBudget& budget_;
  EpochPlan plan_;
  bool certain_;
  bool base_done_ = false;
  bool foreign_ = false;
  bool applied_ = false;
  Id previous_{};
};

struct V2Snapshot;  // v2_records.hpp

// Adds the job of the snapshot record at `place`. False if the table already has its id.
bool add_snapshot(const V2Snapshot& snapshot, SegmentPlace place, JobTable& jobs);

}  // namespace varve::tay
