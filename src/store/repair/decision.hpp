// SPDX-License-Identifier: MIT OR Apache-2.0
// What a repair does, as a function of facts alone (evidence.hpp gathers them).
#pragma once

#include <cstdint>
#include <vector>

#include "varve/repair.hpp"

namespace varve::store {

// How a store without damage compares with its newest backup.
enum class BackupRelation : std::uint8_t {
  in_step,    // or there is no backup, or the candidate repair covers the difference
  unrelated,  // the backups were made from another path, and nothing shows that they are its own
  replaced,   // other files have taken the store's place, and they lack records of the backup
  diverged,   // the store has lost records of the backup, and has newer ones
};

struct Situation {
  Verdict verdict = Verdict::clean;  // `damaged` also if only a backup shows a loss
  BackupRelation relation = BackupRelation::in_step;
  // The least harmful candidate that has passed its dry run.
  RepairMethod method = RepairMethod::none;

  // Of the backup that a restore would take.
  bool is_backup_named = false;  // by the operator
  bool has_backup_faults = false;
  bool may_others_have_more = false;  // the end of an archive, or a side file

  bool has_lost_consumers = false;
  bool has_lost_places = false;
  bool has_newer_data = false;     // that the repair could drop; see Finding::is_newer
  bool may_have_lost_key = false;  // it lacks its key, and no backups show that it always has
};

enum class Refusal : std::uint8_t {
  none,
  newer_data,
  unknown_verdict,
  absent_key,
  foreign_backups,
  replaced,  // only the operator knows which of the two is wanted, as also in the next case
  diverged,
  hopeless,
};

struct Decision {
  Refusal refusal = Refusal::none;
  std::vector<RepairStep> steps = {};  // empty after a refusal, and for a healthy store

  friend bool operator==(const Decision&, const Decision&) = default;
};

Decision decide(const Situation& situation);

}  // namespace varve::store
