// SPDX-License-Identifier: MIT OR Apache-2.0
// Keeps a line in varve_gaps for each record type that the keeper leaves without a history. Such a
// gap is not a missed time, because no fetch of a time would close it.
#pragma once

#include <optional>
#include <set>
#include <string>

#include "database/gaps/gaps.hpp"
#include "database/interface/archive_keeper.hpp"

namespace varve::database {

// The arguments of the constructor outlive the object.
class LackingHistories {
 public:
  LackingHistories(Database& database, const DatabaseLayout& layout, ArchiveKeeper& keeper)
      : database_(database), layout_(layout), keeper_(keeper) {}

  // Call it first.
  Result<void> read();
  bool has_news() const { return wanted().value_or(listed_) != listed_; }
  // In the caller's transaction, before `ledger` is written.
  Result<void> write(GapLedger& ledger);

 private:
  using Descriptions = std::set<std::string>;

  // Nullopt until the keeper knows.
  std::optional<Descriptions> wanted() const;

  Database& database_;
  const DatabaseLayout& layout_;
  ArchiveKeeper& keeper_;
  Descriptions listed_;
};

}  // namespace varve::database
