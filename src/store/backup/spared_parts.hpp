// SPDX-License-Identifier: MIT OR Apache-2.0
// Which backup of a series is the last to have a part of the store intact. Damage to a side file,
// or the loss of an archive's end, is at most a warning, so newer backups verify with it.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <vector>

#include "engine/backup/intent.hpp"
#include "store/backup/prune_plan.hpp"
#include "varve/store.hpp"

namespace varve::store {

// The key files that the store at `earlier` has and the one at `later` lacks, relative to each.
Result<std::vector<std::string>> keys_only_in(const Format& format, io::FileSystem& files,
                                              const std::string& earlier, const std::string& later);

// For the restore of `restored`: names the first of the `older` copies that has a key which it
// lacks. Empty if none has. One that cannot be read is passed over.
std::string warning_of_older_key(const Format& format, io::FileSystem& files,
                                 const std::string& restored, std::span<const std::string> older);

class SparedParts {
 public:
  // `newest` is the path of the newest copy of the store, which is read only by add_older().
  SparedParts(const Format& format, io::FileSystem& files, OpenOptions options, std::string newest);

  // Takes each finding of a full verification of the newest copy, and then its end. Unless one of
  // them names a damaged part, add_older() need not verify that copy again.
  void see_finding(const Finding& finding);
  void end_verification() { is_newest_verified_ = true; }

  // Takes the path of the next older copy, and sets `intact_part` or `lost_key` if that copy has to
  // stay.
  Result<void> add_older(const std::string& copy, BackupFacts& facts);

 private:
  // Each part with the file that an intact copy must have; "." if there is no such file.
  using Parts = std::map<std::string, std::string>;
  void add_damaged_parts(const Finding& finding, Parts& parts) const;
  Result<Parts> damaged_parts(const std::string& copy) const;
  Result<void> survey_newest();
  Result<void> find_lost_key(const std::string& copy, BackupFacts& facts);
  // Whether the copy lists a gap that the newest still has, but no longer lists.
  Result<bool> lists_lost_gap(const std::string& copy) const;

  const Format& format_;
  io::FileSystem& files_;
  OpenOptions options_;
  std::string newest_;
  bool is_newest_verified_ = false;
  std::optional<Result<void>> surveyed_;
  model::LostIntent lost_intent_;      // until a verified copy has shown such a loss
  Parts wanted_;                       // no verified copy so far has them intact
  std::set<std::string> missing_;      // those of them that `newest` lacks without a warning
  std::set<std::string> known_;        // the side files that `newest` has, or that were wanted
  std::set<std::string> emptied_;      // those that it has, but without content
  std::set<std::string> spared_keys_;  // that it lacks, and that a verified copy has
};

}  // namespace varve::store
