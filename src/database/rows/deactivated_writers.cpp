// SPDX-License-Identifier: MIT OR Apache-2.0
#include "database/rows/deactivated_writers.hpp"

#include <fmt/format.h>

#include <cstdint>
#include <string>
#include <string_view>
#include <unordered_map>

namespace varve::database {

Result<void> report_deactivated_writers(Database& database, const DatabaseLayout& layout,
                                        const PendingChanges& changes, ArchiveKeeper& keeper) {
  std::unordered_map<std::string_view, std::uint64_t> writes;  // the last seq after any status
  for (const auto& [change, row, did, status, handle] : changes.arrivals) {
    if (change.active.has_value()) {
      writes.erase(did);
    } else if (row.batch && change.kind != model::Change::Kind::restate) {
      writes[row.batch->columns[store::k_feed_did].bytes(row.row)] = change.seq;
    }
  }
  Database::Texts dids;
  dids.reserve(writes.size());
  std::string scratch;
  for (const auto& [did, seq] : writes) {
    dids.emplace_back(stored_key(did, scratch));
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
  for (const std::string& did : dids) {
    if (const auto write = writes.find(did);
        write != writes.end() && !fetched.includes(write->second)) {
      keeper.doubt_deactivation(did);
    }
  }
  return {};
}

}  // namespace varve::database
