// SPDX-License-Identifier: MIT OR Apache-2.0
// The table varve_changes, which the application empties, and the state that outlasts it.
//
//   varve_changes         what a ChangeWatch has found; the exporter keeps it as long as it exists
//   varve_changes_state   the next id, the time from which events are live, and the last cursor
//   varve_changes_notes   the few records whose row and whose live event did not arrive together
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
};

enum class ChangeNote : std::uint8_t {
  owed,      // the database has refused the record's live event, and may store it later
  reported,  // the row came from elsewhere, and its live event has had its change
};
using ChangeNotes = std::map<std::string, ChangeNote>;  // by URI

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
  Result<void> set_notes(const ChangeNotes& notes);
  Result<void> remove_notes(std::span<const std::string> uris);

 private:
  Result<void> create();
  // A change that is not live for each row `t` of `source`, which follows `from`.
  Result<void> add_rows(const std::string& table, const std::string& source, ChangeAction action);
  Result<void> add_changed_conditions();

  Database& database_;
  const DatabaseLayout& layout_;
  const DatabaseOptions& options_;
  bool is_on_ = false;
  std::int64_t live_since_us_ = 0;
  std::int64_t next_id_ = 1;
  std::int64_t notified_id_ = 1;  // `next_id_` at the last finish()
};

}  // namespace varve::database
