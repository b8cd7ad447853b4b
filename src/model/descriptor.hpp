// SPDX-License-Identifier: MIT OR Apache-2.0
// Everything that shared code knows about a format beyond the public Format interface. Each format
// fills one in its format.cpp. A new fact or capability is a new member with a default, so that no
// caller compares a format's name or casts it.
#pragma once

#include <functional>
#include <memory>
#include <span>
#include <string>
#include <string_view>

#include "model/entries.hpp"
#include "model/log_extent.hpp"
#include "model/sql_names.hpp"
#include "model/typed_tables.hpp"
#include "varve/store.hpp"

namespace varve::model {

struct ChangedBackup;  // engine/backup/catalogue_check.hpp
struct CopyPair;       // engine/backup/succession.hpp
enum class Succession : std::uint8_t;
class JobQueueFormat;  // model/job_queue_format.hpp
class StateCensus;     // model/state_census.hpp
struct FillRules;      // engine/fill/fill_rules.hpp
struct IntentRules;    // engine/backup/intent.hpp

// Sets `by_writer` where writing to the store explains a difference from its backup catalogue.
using ExplainDifferences = Result<void> (*)(ChangedBackup& backup);

// Opens the files of a store at an address. `interrupted` may be null; requests end once it returns
// true.
using OpenRemoteFiles = std::function<Result<std::unique_ptr<io::FileSystem>>(
    const std::string& url, const OpenOptions& options, std::function<bool()> interrupted)>;

// Another way to read the same files: with `option` set to `value`, or without it if that is empty.
struct OtherReading {
  std::string_view option;
  std::string_view value = {};
  // The finding codes, separated by spaces, which show that `option` has the wrong value.
  std::string_view refuted_by = {};
};

// A key `file` of a store that may be kept elsewhere and named by `option`.
struct OutsideKey {
  std::string_view file = {};
  std::string_view option = {};
};

// Takes what a row of the log deletes, and that row's seq. The key is a record's URI, which begins
// with the URI of its account, or the URI of an account.
using OnDeletion = std::function<Result<void>(std::string_view key, std::uint64_t seq)>;

// What a repair must know about the stores of a format. A log of numbered records has none of
// these.
struct RepairTraits {
  // The user's data is a state of entries. Its records are superseded, so they are not counted.
  bool counts_entries = false;
  // The user's data is jobs, which could run again after a loss, and are then held.
  bool holds_jobs = false;
  // Its numbers have holes, and it lists what it has lost as gaps.
  bool lists_gaps = false;

  constexpr bool counts_records() const { return !counts_entries && !holds_jobs; }
};

struct FormatDescriptor {
  // Set only for the stand-in of a format that this program lacks: the product that has it. Such a
  // format recognises its stores, and refuses everything else (model/missing_product.hpp).
  std::string_view missing_product = {};

  // Layout.

  // A foreign file or directory among a store's own makes it a damaged store.
  bool owns_directory = false;
  bool may_be_one_file = false;
  // What each entry of a store's directory is. Empty if a store is always one file.
  EntryRules entries = {};

  // Reading.

  SqlNames sql = {};
  TypedTables typed_tables = {};
  // Finds the deletions that concern the rows which `request` selects from the view's log. Null if
  // the format's records have no URIs.
  Result<ScanSummary> (*scan_deletions)(StoreView& view, const ScanRequest& request,
                                        const OnDeletion& found, FindingSink& findings) = nullptr;
  // How a cursor recognises its record. Each scan adds the facts of its store (LogExtent).
  LogRules log = {};
  // Null if the state has no independent parts that `diff` could count instead of folding.
  Result<std::unique_ptr<StateCensus>> (*make_census)(const ScanRequest& request) = nullptr;
  // Makes a format whose views share what they learn about a store, for callers that open the same
  // store repeatedly. Null if views have nothing to share.
  std::unique_ptr<const Format> (*make_remembering)() = nullptr;
  // Set only for a format whose paths are addresses.
  OpenRemoteFiles open_remote_files = nullptr;

  // Writing.

  // Null if every difference from the catalogue is damage.
  ExplainDifferences explain_backup_differences = nullptr;
  // Null if the format does not store jobs.
  const JobQueueFormat* job_queue = nullptr;
  // `salvage --replace` refuses a store that is better in one of these, or lacks only its key.
  std::span<const OtherReading> other_readings = {};
  OutsideKey outside_key = {};
  // Null if only the log can show that a later copy has lost records.
  Result<Succession> (*compare_copies)(const CopyPair& pair) = nullptr;
  // Null if a salvage cannot take bytes from a copy.
  const FillRules* fill = nullptr;
  // Durably notes in a store that a restore or a fill has just copied that all its records are
  // durable. Null if the format has no such note, or copies always have it.
  Result<void> (*note_durable_end)(io::FileSystem& files, const std::string& path) = nullptr;
  // Sets aside, if it can, the space that a restored or salvaged store needs on a full disk.
  void (*make_reserve)(io::FileSystem& files, const std::string& path) = nullptr;
  // The folder that `varve index` builds beside a log, and that no backup has. Empty if there is
  // none.
  std::string_view index_folder = {};
  // Copies a store to the new path `target` in the latest revision of its format. The report's
  // detail may have a list of sentences under "warnings". Null for a job queue, which has its own
  // call, and for a format with nothing to convert.
  Result<WriteReport> (*convert)(io::FileSystem& files, const std::string& path,
                                 const std::string& target, const WriteRequest& request) = nullptr;
  // Null if a restore changes nothing that an operator or a program has set.
  const IntentRules* intent = nullptr;
  RepairTraits repair = {};
};

}  // namespace varve::model
