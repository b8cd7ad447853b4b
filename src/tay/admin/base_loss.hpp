// SPDX-License-Identifier: MIT OR Apache-2.0
// The jobs whose snapshots a Store v2 may have lost, and their surviving records. A salvage replays
// those records over an earlier state of each job, which a backup or an older epoch has.
#pragma once

#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "tay/admin/index_loss.hpp"
#include "tay/admin/salvage_from_backup.hpp"

namespace varve::tay {

// The ids whose snapshots may have been in the holes of a base.
class LostIds {
 public:
  // Takes the intact records of the base in order: the id of a snapshot, or none for the schedules
  // and results that follow them all.
  void see(std::uint64_t sequence, const std::optional<Id>& id) {
    if (std::exchange(next_sequence_, sequence + 1) != sequence && previous_) {
      ranges_[*previous_] = id;
    }
    previous_ = id;
  }
  // For a checkpoint, whose base is in no order. `index` outlives the object.
  void follow_index(const IndexLoss& index) { index_ = &index; }
  // For an id that the store lacks.
  bool contains(const Id& id) const {
    if (index_ != nullptr) {
      return !index_->names_all_jobs || index_->jobs.contains(id);
    }
    const auto after = ranges_.lower_bound(id);
    if (after == ranges_.begin()) {
      return false;
    }
    const std::optional<Id>& end = std::prev(after)->second;
    return !end || id < *end;
  }

  // Whether the index lists the job as ended.
  bool has_ended(const Id& id) const {
    return index_ != nullptr && index_->jobs.contains(id) && index_->jobs.at(id);
  }

 private:
  const IndexLoss* index_ = nullptr;
  std::map<Id, std::optional<Id>> ranges_;  // both ends are excluded
  std::uint64_t next_sequence_ = 1;
  std::optional<Id> previous_ = Id{};
};

// A surviving record of a job that the store's state lacks.
struct OrphanRecord {
  SegmentPlace place;
  Event event;  // a result counts as a successful finish
  std::uint64_t order = 0;
  Bytes result = {};
  bool is_result_only = false;  // it follows the finish, and has the job's final revision
};

struct BaseLoss {
  LostIds ids;
  std::map<Id, std::vector<OrphanRecord>> orphans;
};

// `index` is unset unless the epoch is a checkpoint, and outlives the result.
Result<BaseLoss> find_base_loss(const Snapshot& snapshot, const Examination& found,
                                const std::optional<IndexLoss>& index, const EventBudget& budget);

// Brings `saved` up to date, and adds the places of the records that it now reflects. Those that
// precede the revision `reflected_revision` are known to be part of its state already. Returns
// false if the job must not return: the records are those of a later job with the same id, or
// the index shows an end that they lack.
bool replay_orphans(const BaseLoss& loss, std::uint64_t reflected_revision, BackupJob& saved,
                    std::vector<SegmentPlace>& replayed);

}  // namespace varve::tay
