// SPDX-License-Identifier: MIT OR Apache-2.0
// Finds the accounts that write although the database hides them as deactivated. A relay can
// correct that status without an event, and only the account's own server then knows.
#pragma once

#include <string>
#include <vector>

#include "database/interface/archive_keeper.hpp"
#include "database/rows/writer.hpp"

namespace varve::database {

// A quiet feed looks each writer up. A busy one gradually reads those accounts into a filter of
// fixed size, which then rules out most writers. The arguments outlive the object.
class DeactivatedWriters {
 public:
  DeactivatedWriters(Database& database, const DatabaseLayout& layout)
      : database_(database), layout_(layout) {}

  // Tells the keeper of those among the writers of `changes`. Call it for each batch, in the
  // transaction that has applied it.
  Result<void> report(const PendingChanges& changes, ArchiveKeeper& keeper);

 private:
  std::string select() const;
  Result<void> update_filter(const PendingChanges& changes);

  Database& database_;
  const DatabaseLayout& layout_;
  std::vector<bool> filter_;  // by a hash of the DID; empty until the first large batch
  std::string last_read_;     // the filter has the stored accounts up to this DID
  bool is_filter_complete_ = false;
};

}  // namespace varve::database
