// SPDX-License-Identifier: MIT OR Apache-2.0
#include "database/rows/deactivated_writers.hpp"

#include <fmt/format.h>

#include <set>
#include <string>
#include <string_view>

namespace varve::database {

namespace {

// Empty unless the change is a write.
std::string_view writer_of(const PendingChanges::Arrival& arrival) {
  const store::FeedRow& row = arrival.row;
  const bool is_write = row.batch && arrival.numbers.kind != model::Change::Kind::restate;
  return is_write ? row.batch->columns[store::k_feed_did].bytes(row.row) : std::string_view();
}

}  // namespace

Result<void> report_deactivated_writers(Database& database, const DatabaseLayout& layout,
                                        const PendingChanges& changes, ArchiveKeeper& keeper) {
  Database::Texts dids;
  dids.reserve(changes.arrivals.size());
  std::string scratch;
  for (const PendingChanges::Arrival& arrival : changes.arrivals) {
    const std::string_view did = writer_of(arrival);
    if (!did.empty() && (dids.empty() || dids.back() != did)) {
      dids.emplace_back(stored_key(did, scratch));
    }
  }
  VARVE_ASSIGN(dids,
               database.for_keys(fmt::format("select did from {} where did {} and hidden and "
                                             "status = 'deactivated'",
                                             layout.own("accounts"), database.dialect().is_key),
                                 dids));
  if (dids.empty()) {
    return {};
  }
  // The listing that ends a deactivation appends its deletions before the new status.
  VARVE_ASSIGN(const FetchedRows fetched, keeper.fetched_rows());
  std::set<std::string_view> undecided(dids.begin(), dids.end());
  // Only a write after the account's last status casts doubt on that.
  for (auto last = changes.arrivals.rbegin(); last != changes.arrivals.rend(); ++last) {
    if (last->numbers.active.has_value()) {
      undecided.erase(last->did);
    } else if (!fetched.includes(last->numbers.seq) && undecided.erase(writer_of(*last)) != 0) {
      keeper.doubt_deactivation(std::string(writer_of(*last)));
    }
  }
  return {};
}

}  // namespace varve::database
