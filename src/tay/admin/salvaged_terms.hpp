// SPDX-License-Identifier: MIT OR Apache-2.0
// The locks and expiries of a salvaged Store v2. Their files are normally copied as they are. They
// are written again if the first has lost entries, or if jobs return from a backup, since a
// compaction or a restore may have dropped the entries of those.
#pragma once

#include <map>
#include <string>
#include <utility>

#include "tay/queue/terms_file.hpp"

namespace varve::tay {

// Whether a plain copy of the files would be damaged too. False if that cannot be determined.
inline bool has_damaged_terms(io::Directory& root) {
  TermsFile terms(root);
  return terms.load() && (!terms.check() || terms.relies_on_copy());
}

class SalvagedTerms {
 public:
  // Takes the terms that only the backup has for one of `jobs`.
  Result<void> add_from_backup(io::FileSystem& files, io::Directory& store,
                               const std::string& backup, const JobTable& jobs) {
    VARVE_ASSIGN(const auto root, files.open_directory(backup));
    TermsFile saved(*root);
    TermsFile own(store);
    VARVE_TRY(saved.load());
    VARVE_TRY(own.load());
    for (std::size_t index = 0; index < jobs.size(); ++index) {
      const Job& job = jobs.jobs()[index];
      if (const JobTerms* const terms = saved.find(job);
          terms != nullptr && own.find(job) == nullptr) {
        added_.emplace(std::pair(job.id, job.inserted_at), *terms);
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
