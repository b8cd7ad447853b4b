// SPDX-License-Identifier: MIT OR Apache-2.0
// The locks and expiries of a salvaged Store v2. Their files are normally copied as they are. They
// are written again if the first has lost entries, or if jobs return from a backup, since a
// compaction may have dropped the entries of those.
#pragma once

#include <map>
#include <utility>

#include "tay/admin/salvage_from_backup.hpp"
#include "tay/queue/terms_file.hpp"

namespace varve::tay {

// Whether a plain copy of the files would be damaged too. False if that cannot be determined.
inline bool has_damaged_terms(io::Directory& root) {
  TermsFile terms(root);
  return terms.load() && (!terms.check() || terms.relies_on_copy());
}

class SalvagedTerms {
 public:
  // Takes the terms that only the backup has for the jobs that return from it.
  Result<void> add_from_backup(io::FileSystem& files, io::Directory& store,
                               const BackupJobs& recovered) {
    if (recovered.jobs.empty()) {
      return {};
    }
    VARVE_ASSIGN(const auto backup, files.open_directory(recovered.from));
    TermsFile saved(*backup);
    TermsFile own(store);
    VARVE_TRY(saved.load());
    VARVE_TRY(own.load());
    for (const auto& [id, one] : recovered.jobs) {
      if (const JobTerms* const terms = saved.find(one.job);
          terms != nullptr && own.find(one.job) == nullptr) {
        added_.emplace(std::pair(id, one.job.inserted_at), *terms);
      }
    }
    return {};
  }
  bool has_additions() const { return !added_.empty(); }

  // Does nothing if the files of `store` are to be copied.
  Result<void> write(io::Directory& store, io::Directory& salvaged) const {
    if (!has_additions() && !has_damaged_terms(store)) {
      return {};
    }
    TermsFile own(store);
    VARVE_TRY(own.load());
    VARVE_TRY(own.copy_to(salvaged));
    TermsFile written(salvaged);
    for (const auto& [job, terms] : added_) {
      VARVE_TRY(written.put(job.first, job.second, terms));
    }
    return written.sync();
  }

 private:
  std::map<std::pair<Id, std::uint64_t>, JobTerms> added_;  // by id and `inserted_at`
};

}  // namespace varve::tay
