// SPDX-License-Identifier: MIT OR Apache-2.0
// Keeps an application's database current from Jetstream servers, and repairs itself
// (docs/guide/feed.md). It repeats these steps:
//
// 1. Prepare the archive's directory, and settle its retention and filter (archive_home.hpp).
// 2. Run the recorder, with the exporter and a check of the segments in the background. The
//    recorder also fetches the times that the archive or the database lacks (gap_keeper.hpp).
// 3. When one of the three fails, end the others, and do what faults.hpp says.
//
// Each step derives its work from the files and the database, so a crash needs only a restart.
#pragma once

#include <atomic>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "database/export_database.hpp"
#include "feed/settings.hpp"
#include "record/record.hpp"

namespace varve::feed {

struct FeedOptions {
  std::vector<std::string> urls;  // at least one
  std::string archive;
  bool has_default_archive = false;  // the path derives from the database's, so it is a feed's
  AskedSettings asked;               // its collections are those that no table needs
  serve::RemoteOptions remote;       // `interrupted` ends the run
  // The settings replace its collections, retention, compaction and index. `notify` must be set,
  // and gets all messages except the exporter's. `tick` is also called during a repair.
  serve::RecordOptions record;
  // Without tables, it has all that its lexicons define.
  database::DatabaseOptions database;
  serve::AccountOptions label_hosts;  // where labelers are found; see choose_labels()
  bool accepts_gaps = false;          // each counts as closed after one more attempt
  bool syncs_early = true;  // for the tables' records; otherwise as if the stream were busy
  // The lexicons are those of --app (app_defaults.hpp). `record.accounts` must then be set.
  bool is_app = false;
  bool has_default_tables = false;  // the command has no --table
  // Set by run() if the database's stored lexicons stand in for those of --app: why they do.
  std::optional<Error> lexicon_fault;
  // Set by run(): the table `authors` is kept, for the rows that are not of Bluesky's own types.
  bool wants_authors = false;
};

// Any thread may read these during a run.
struct FeedCounters {
  using Count = std::atomic<std::uint64_t>;
  serve::RecordCounters record;
  database::DatabaseCounters database;
  Count open_gaps = 0;        // times that the database or the archive lacks
  Count repairs = 0;          // including the times that the archive was lost
  Count repairing = 0;        // 1 while the condition lasts
  Count lexicon_fault = 0;    // 1 if FeedOptions::lexicon_fault is set
  Count heartbeat = 0;        // rises unless the recorder or the exporter hangs
  Count failed_labelers = 0;  // of those that --labeler names
  // Since when the labels of some labeler may be missing; 0 while all are current.
  std::atomic<std::int64_t> labels_behind_since_us = 0;
  Count failed_authors = 0;  // a service has failed or refused their last lookup
};

// Runs until `remote.interrupted` returns true, or until the recorder ends by itself and the
// database has all its rows. `observer` is called on one thread at a time.
//
// Errors: those of serve::record(), database::keep_database(), ArchiveHome::open() and repair() for
// which judge_fault() has no remedy. A run that ends by itself then returns its `lexicon_fault`.
Result<void> run(serve::RecordWorld& world, FeedOptions options,
                 database::DatabaseObserver& observer, FeedCounters& counters);

}  // namespace varve::feed
