// SPDX-License-Identifier: MIT OR Apache-2.0
// `export --follow`: keeps tables of SQLite or PostgreSQL equal to a store's live tables.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "base/doorbell.hpp"
#include "exports/database/archive_keeper.hpp"
#include "exports/database/author_source.hpp"
#include "exports/database/gaps.hpp"
#include "exports/database/invalid_records.hpp"
#include "exports/export.hpp"
#include "store/change_feed.hpp"

namespace varve::exports {

// A table of records, as the database has it.
struct KeptTable {
  std::string name;    // without the prefix
  std::string source;  // the store's name for it
  std::string collection;
};

// By record type, a model::TableDefinition::text. It is empty if it was lost.
using TypeDefinitions = std::map<std::string, std::string>;

// docs/guide/feed.md describes these.
struct DatabaseOptions {
  store::FollowRequest source;  // its filters select accounts; the database supplies the start
  store::TableChoice choice;
  std::string sqlite_path;  // empty for PostgreSQL
  std::string postgres_url;
  std::string prefix;
  // By record type, for new tables: the names that a lost database had.
  std::map<std::string, std::string> earlier_names;
  TypeDefinitions earlier_definitions;      // the archive's, for a database that has stored none
  std::shared_ptr<const void> lexicon_pin;  // keeps the lexicons of `source` as they were read
  std::vector<std::string> containing;
  bool reconcile = false;
  bool dry_run = false;       // of the reconcile, after which the run ends
  bool counts_lists = false;  // keep rejected_rows and waiting_rows, which reads those tables
  Trust trust = Trust::neither;
  std::chrono::milliseconds resync_wait = std::chrono::minutes(5);

  // If set, the exporter passes every listed gap and a changed archive, and stops only at damage.
  // It outlives the run.
  ArchiveKeeper* keeper = nullptr;
  // If set, its ring ends the wait between two polls of the archive. It outlives the run.
  base::Doorbell* new_rows = nullptr;
  bool notes_deliveries = false;    // create the table of delivered_records.hpp
  AuthorSource* authors = nullptr;  // if set, keep author_table.hpp; it outlives the run
  // If set, each connection calls it once the database has accepted the tables, before any load.
  // `have_changed`: a table or a column is new, or a table was dropped.
  std::function<void(std::span<const KeptTable> tables, bool have_changed)> report_tables;
};

// The refusals that the exporter tries again by itself.
enum class OpenRefusal : std::uint8_t { none, waiting_record, deletion };
using OpenRefusals = std::unordered_map<std::uint64_t, OpenRefusal>;  // by a hash of table and key

// Any thread may read these during a run.
struct DatabaseCounters {
  using Count = std::atomic<std::int64_t>;
  Count loaded, changes, transactions, rejected, replaced, retries, gaps, invalid;
  Count connected, loading, open_resyncs, last_seq, last_time_us;
  Count settled;  // of the rejected changes, those that have since been applied or superseded
  Count waiting;  // of the others, the records that wait for their parent
  // In the database's lists, including those of earlier runs. They are counted now and then.
  Count rejected_rows, waiting_rows;
  std::int64_t still_rejected() const { return rejected - settled; }
  // Only for the exporter: those that `rejected` includes. A feed runs it several times.
  OpenRefusals open_refusals;
  // Likewise. Once the last run has ended, its caller takes the remaining warnings.
  InvalidReport invalid_report;
  std::set<std::string> said;  // about the tables, which each connection would repeat

  enum class Health : std::uint8_t { waiting, writing, rejecting };
  std::atomic<Health> health;
  // When the transaction of the current changes began; the clock's epoch if there is none.
  std::atomic<std::chrono::steady_clock::time_point> writing_since;
  // Why the database is not being kept current; empty if it is.
  const char* trouble() const;
};

class DatabaseObserver : public ExportObserver {
 public:
  virtual void say(const std::string& text) = 0;
  // A dry run calls it for each row that the reconcile would remove.
  virtual void would_remove(const std::string& table, const std::string& uri) = 0;
};

// Runs until `source.idle_exit`, an error that waiting cannot remove, or base::Interrupted, and
// returns the worst verdict of what it skipped. The database is consistent however it ends.
Result<Verdict> keep_database(const Format& format, io::FileSystem& files,
                              const DatabaseOptions& options, DatabaseObserver& observer,
                              DatabaseCounters& counters);

using RecordsCollection = std::function<bool(std::string_view collection)>;

// The error with which keep_database() would begin, if its keeper recorded these collections. It
// tries once, and changes no table.
Result<void> check_database(const Format& format, io::FileSystem& files,
                            const DatabaseOptions& options, const RecordsCollection& records);

// The definitions of the database's tables. It only reads, with a connection of its own.
Result<TypeDefinitions> stored_definitions(io::FileSystem& files, const DatabaseOptions& options);
// Makes `options` define those of the types that no lexicon defines, and returns them.
Result<std::vector<std::string>> add_retired_types(const Format& format,
                                                   const TypeDefinitions& stored,
                                                   std::map<std::string, std::string>& options);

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
// The DIDs of all rows, on the same terms.
Result<std::vector<std::string>> stored_accounts(io::FileSystem& files,
                                                 const DatabaseOptions& options);

struct StoredAccountState {
  std::string rev;     // the highest that the database has read; empty if it is unknown
  std::string hiding;  // the status that hides it, or "inactive"; empty if none does
  std::vector<std::string> collections;  // of its rows
};
// Those of `dids` that have rows or a revision, or are hidden, on the same terms.
Result<std::map<std::string, StoredAccountState>> account_states(io::FileSystem& files,
                                                                 const DatabaseOptions& options,
                                                                 std::span<const std::string> dids);

}  // namespace varve::exports
