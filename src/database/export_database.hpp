// SPDX-License-Identifier: MIT OR Apache-2.0
// The exporter of a feed, which keeps tables of SQLite or PostgreSQL equal to a store's live
// tables.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "database/interface/counters.hpp"
#include "database/interface/observer.hpp"
#include "database/interface/options.hpp"

namespace varve::database {

// Runs until `source.idle_exit`, an error that waiting cannot remove, or base::Interrupted. It
// passes every listed gap and a changed archive, and stops at damage. The database is consistent
// however it ends.
Result<void> keep_database(const Format& format, io::FileSystem& files,
                           const DatabaseOptions& options, DatabaseObserver& observer,
                           DatabaseCounters& counters);

using RecordsCollection = std::function<bool(std::string_view collection)>;

// The error with which keep_database() would begin, if its keeper recorded these collections. It
// tries once, and changes no table.
Result<void> check_database(const Format& format, io::FileSystem& files,
                            const DatabaseOptions& options, const RecordsCollection& records);

// The definitions of the database's tables. It only reads, with a connection of its own.
Result<TypeDefinitions> stored_definitions(io::FileSystem& files, const DatabaseOptions& options);

struct AccountCut {
  std::string did;
  std::int64_t time_us = 0;
};

using UriPageVisitor = std::function<Result<void>(const std::vector<std::string>& uris)>;
// A few megabytes. The pages are large, because each may cost a pass over the account's rows.
inline constexpr std::size_t k_uris_per_page = 50'000;

// Visits the URIs, in all tables, of each account's rows whose `witnessed_at` is before its time.
// It has its own connection, takes no exporter's lock and writes nothing, so any thread may call
// it.
Result<void> records_before(io::FileSystem& files, const DatabaseOptions& options,
                            std::span<const AccountCut> cuts, const UriPageVisitor& visit,
                            std::size_t page_size = k_uris_per_page);
// The DIDs of all records of the wanted collections, on the same terms.
Result<std::vector<std::string>> stored_accounts(io::FileSystem& files,
                                                 const DatabaseOptions& options,
                                                 const RecordsCollection& is_wanted);

struct StoredAccountState {
  std::string rev;     // the highest that the database has read; empty if it is unknown
  std::string hiding;  // the status that hides it, or "inactive"; empty if none does
  std::vector<std::string> collections;  // of its rows
  std::vector<std::string> optimistic;   // the URIs of its rows without a CID, up to a limit
};
// Those of `dids` that have rows or a revision, or are hidden, on the same terms.
Result<std::map<std::string, StoredAccountState>> account_states(io::FileSystem& files,
                                                                 const DatabaseOptions& options,
                                                                 std::span<const std::string> dids);

}  // namespace varve::database
