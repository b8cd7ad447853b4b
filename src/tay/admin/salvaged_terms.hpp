// SPDX-License-Identifier: MIT OR Apache-2.0
// The locks and expiries of a salvaged Store v2. Their files are normally copied as they are. They
// are written again if the first has lost entries, or if a backup has entries that they lack: those
// of jobs that return from it, or any if both files were deleted.
#pragma once

#include <map>
#include <string>
#include <utility>
#include <vector>

#include "engine/backup/intent.hpp"
#include "tay/queue/files/terms_file.hpp"
#include "tay/read/examine.hpp"

namespace varve::tay {

// Whether a plain copy of the files would be damaged too. False if that cannot be determined.
bool has_damaged_terms(io::Directory& root);

class SalvagedTerms {
 public:
  // Takes the terms that only the backup has for a job or a schedule of `found`.
  Result<void> add_from_backup(io::FileSystem& files, io::Directory& store,
                               const std::string& backup, const Examination& found);
  // Declares that the store never needed what was taken so far, because it lacked those jobs.
  void expect_additions() {
    lacking_ = 0;
    lacking_from_.clear();
  }
  bool has_additions() const { return !added_.empty(); }

  // The backup that has supplied terms which the store's intact files should have had, for a job
  // that can still run or for an active schedule. Empty if there is none.
  const std::string& lost_terms_from() const { return lacking_from_; }
  // If there is one: counts those terms, and names what is newer than that backup and has none.
  Result<std::vector<Consequence>> consequences(io::FileSystem& files, io::Directory& store,
                                                const Examination& found) const;

  // Does nothing if the files of `store` are to be copied.
  Result<void> write(io::Directory& store, io::Directory& salvaged) const;

 private:
  std::map<std::pair<Id, std::uint64_t>, JobTerms> added_;  // by id and `inserted_at`
  std::uint64_t lacking_ = 0;
  std::string lacking_from_;
};

// See IntentRules::watch_for_loss. It reads only the ends of the files while the store's continue
// the copy's, and replays the store at most once.
model::LostIntent watch_for_lost_terms(io::FileSystem& files, const std::string& store);

}  // namespace varve::tay
