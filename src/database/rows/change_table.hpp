// SPDX-License-Identifier: MIT OR Apache-2.0
// The table varve_changes, which the application empties, and the state that outlasts it.
//
//   varve_changes         what a ChangeWatch has found; the exporter keeps it as long as it exists
//   varve_changes_state   the next id, the time from which events are live, and the last cursor
//   varve_changes_notes   the few records whose live event did not bring them into their view
#pragma once

#include <cstdint>
#include <map>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "database/interface/options.hpp"
#include "database/rows/change_rule.hpp"
#include "database/schema/layout.hpp"

namespace varve::database {

struct NotedChange {
  std::string table;
  std::string uri;  // empty for an account
  std::string did;
  ChangeAction action = ChangeAction::none;
  bool is_live = false;
  std::string old = {};  // a JSON object, or empty for null
};

enum class ChangeNote : std::uint8_t {
  owed,      // the database has refused the record's live event, and may store it later
  unshown,   // the view omitted the record at its live event; this note lasts a day
  reported,  // the row came from elsewhere, and its live event has had its change
};
using ChangeNotes = std::map<std::string, ChangeNote>;  // by URI

// The columns of a table that refer to a record or an account, and their form in the column `old`.
class ReferenceColumns {
 public:
  explicit ReferenceColumns(const SqlTable& table);

  // Leaves out the columns that the database does not have yet.
  void keep_only(const Database::Texts& stored);
  // Follows another expression in a `select` of the rows `t`.
  std::string selection() const;
  std::size_t size() const { return names_.size(); }
  // `selected`: the results of selection().
  std::string to_json(std::span<const std::string> selected) const;

 private:
  Database::Texts names_;
};

// All calls run in the caller's transaction, and all but open() and is_on() need is_on(). The
// arguments of the constructor outlive the object.
class ChangeTable {
 public:
  ChangeTable(Database& database, const DatabaseLayout& layout, const DatabaseOptions& options)
      : database_(database), layout_(layout), options_(options) {}

  // Call it before the cursor or a view changes. Creates the table if the options ask for it. True
  // if an earlier release has moved the cursor since the last finish().
  Result<bool> open();
  bool is_on() const { return is_on_; }
  std::int64_t live_since_us() const { return live_since_us_; }
  // The application may drop the table at any time. That ends it, unless the options ask for it.
  Result<void> check_presence();

  Result<void> add(std::span<const NotedChange> changes);
  // Adds each row that the table's view shows as a new one that is not live.
  Result<void> add_new_table(const DatabaseLayout::Table& table);
  // Call it last before each commit. Stores the state, and notifies if a change was added.
  Result<void> finish();
  // When the oldest change was noted, or 0 if there is none.
  Result<std::int64_t> oldest_us();

  Result<ChangeNotes> notes_of(std::span<const std::string> uris);
  // The URIs of these accounts' rows that have the note `unshown`.
  Result<Database::Texts> unshown_rows(const SqlTable& table, std::span<const std::string> dids);
  Result<void> set_notes(const ChangeNotes& notes);
  Result<void> remove_notes(std::span<const std::string> uris);

 private:
  Result<void> create();
  // For a table that release 0.9 has created.
  Result<void> add_missing_column(std::string_view table, const SqlColumn& column);
  Result<void> add_changed_conditions();
  // The changes of the rows whose column `reasons` is not null, as the view shows or omits them.
  Result<void> add_invalid_rows(const DatabaseLayout::Table& table, const std::string& reasons,
                                const ReferenceColumns& references, bool are_shown);

  Database& database_;
  const DatabaseLayout& layout_;
  const DatabaseOptions& options_;
  bool is_on_ = false;
  std::int64_t live_since_us_ = 0;
  std::int64_t next_id_ = 1;
  std::int64_t notified_id_ = 1;  // `next_id_` at the last finish()
  std::int64_t notes_swept_us_ = 0;
};

}  // namespace varve::database
