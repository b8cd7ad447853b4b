// SPDX-License-Identifier: MIT OR Apache-2.0
// What the caller of an exporter chooses.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <vector>

#include "base/doorbell.hpp"
#include "database/interface/archive_keeper.hpp"
#include "database/interface/author_source.hpp"
#include "database/interface/label_source.hpp"
#include "store/change_feed.hpp"

namespace varve::database {

// The side that a load believes, where the database may have read what the archive has lost.
enum class Trust : std::uint8_t { neither, archive, database };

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
  bool counts_lists = false;   // keep the counters that need a read of the database's lists
  bool keeps_changes = false;  // create the table of change_table.hpp
  std::optional<std::int64_t> first_start_us;  // of the feed; earlier events are not live
  Trust trust = Trust::neither;
  std::chrono::milliseconds resync_wait = std::chrono::minutes(5);

  // keep_database() needs it, and it outlives the run.
  ArchiveKeeper* keeper = nullptr;
  // If set, its ring ends the wait between two polls of the archive. It outlives the run.
  base::Doorbell* new_rows = nullptr;
  bool notes_deliveries = false;     // create the table of delivered_records.hpp
  AuthorSource* authors = nullptr;   // if set, keep author_table.hpp; it outlives the run
  LabelSource* labels = nullptr;     // if set, keep followed_labels.hpp; it outlives the run
  std::set<std::string> labelers;    // the values of --labeler; if empty, the stored ones apply
  bool is_on_bluesky = false;        // so Bluesky's labeler may be followed by default
  bool has_bluesky_history = false;  // the tables of Bluesky's types get earlier records too
  // If set, each connection calls it once the database has accepted the tables, before any load.
  // `have_changed`: a table or a column is new, or a table was dropped.
  std::function<void(std::span<const KeptTable> tables, bool have_changed)> report_tables;
};

}  // namespace varve::database
