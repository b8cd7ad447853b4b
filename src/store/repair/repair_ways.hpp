// SPDX-License-Identifier: MIT OR Apache-2.0
// Gathers the facts of every way to repair a store, for the planner (model/repair_plan.hpp).
//
//   1. Make a dry run of each way to salvage that the format offers, after any proven fill.
//   2. If a copy has more than can be proven, make a dry run that takes that too. What it regains
//      is a loss of every other way.
//   3. If the best of these does harm, add the restore of a backup, with what that would undo and
//      regain (restore_count.hpp).
//   4. If only an unfinished write is to be removed, the format's own recovery does that in place.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "engine/replace/salvage_trial.hpp"
#include "model/consequences.hpp"
#include "model/effect.hpp"
#include "model/repair_plan.hpp"
#include "varve/repair.hpp"

namespace varve::store {

// Of a queue's salvage: holds the jobs that could run again.
inline constexpr const char* k_hold_option = "hold";

struct RepairWay {
  enum class Kind : std::uint8_t {
    salvage,   // the requested one, or one that the format offers
    thorough,  // a salvage with a flag that keeps records which would be set aside
    unproven,  // a salvage that takes more from a copy
    restore,
  };
  Kind kind = Kind::salvage;
  model::WayOptions added = {};                   // to the request
  std::optional<model::SalvageTrial> trial = {};  // unset for a restore, and if no salvage works
  std::vector<Consequence> consequences = {};     // of a restore, only those that were counted here
  model::RepairFacts facts = {};
  bool lacks_saved_records = false;  // a backup shows a loss that the trial cannot
};

// How the planner takes a log that ends as after a crash.
enum class UnfinishedEnd : std::uint8_t {
  is_crash,    // as a writer does, and `salvage`
  is_unknown,  // nothing proves that no more is missing, so it is a loss of unknown size
};

// The format and the file system outlive the object. A dry run that fails for the store's contents
// is no way; see failure() for any other.
class RepairWays {
 public:
  // Steps 1 and 2. `first` is the dry run of `request`, unless that has failed.
  RepairWays(const Format& format, io::FileSystem& files, std::string path, SalvageRequest request,
             std::optional<model::SalvageTrial> first, UnfinishedEnd end);

  // Step 3, for the store at `backup`. Replaces the restore of an earlier call.
  void weigh_restore(const std::string& backup);
  void withdraw_restore();
  // Charges a salvage with a loss that only this backup shows.
  void add_loss_shown_by(const std::string& backup, std::size_t index);
  // Takes a way out of the choice.
  void rule_out(std::size_t index);

  // The first error of the system that a dry run has met. The ways are then incomplete.
  const Result<void>& failure() const { return failure_; }
  const std::vector<RepairWay>& all() const { return ways_; }  // the requested one first
  model::RepairChoice choice() const;
  model::RepairChoice choice_of_salvage() const;  // as if there were no backup to restore
  // Step 4: whether this way does no more than a recovery.
  bool is_recovery(const RepairWay& way) const;

 private:
  RepairWay way_of(RepairWay::Kind kind, model::WayOptions added, model::SalvageTrial trial) const;
  std::optional<RepairWay> try_way(RepairWay::Kind kind, model::WayOptions added);
  void add_offered_ways();
  void add_thorough_ways();
  void add_unproven_way();
  void add_way_with_unproven_pages();

  const Format& format_;
  io::FileSystem& files_;
  std::string path_;
  SalvageRequest request_;  // of a dry run
  UnfinishedEnd end_;
  bool has_unproven_end_ = false;
  std::vector<RepairWay> ways_;
  Result<void> failure_;
  std::uint64_t unseen_loss_ = 0;  // of each salvage, which only the restore's backup shows
};

// Whether nothing is wrong with the store, unless a copy shows that its end is missing.
bool is_clean_by_itself(const model::SalvageTrial& trial);

// Whether the filled store can be compared with a backup. Damage that remains in view could pass
// for a loss.
bool is_comparable(const Format& format, const model::SalvageTrial& trial);

// The consequence that a repaired store lacks records of this backup.
Consequence loss_shown_by(const std::string& backup);

}  // namespace varve::store
