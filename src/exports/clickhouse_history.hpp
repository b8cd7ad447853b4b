// SPDX-License-Identifier: MIT OR Apache-2.0
// What earlier loads of a log left in a ClickHouse table, and whether the log continues there.
//
// The cursors and accepted gaps are rows of a second table, TABLE_varve_loads, which --create
// makes. Without it the highest seq in the table serves as the cursor.
#pragma once

#include <optional>
#include <string>

#include "encoders/clickhouse/clickhouse.hpp"
#include "exports/export_target.hpp"

namespace varve::exports {

// `table` is the name as the user gave it.
Result<bool> has_rows(const output::ClickHousePost& post, const std::string& table);

class LoadHistory {
 public:
  // The arguments outlive the object.
  static Result<LoadHistory> read(const ExportJob& job, const ScanRequest& request,
                                  const output::ClickHousePost& post, bool create);

  // Fails if rows were removed since the last load, or if this one would replace other records.
  Result<void> check();
  // Whether damage hides the record at which the last load ended. check() then cannot show that the
  // earlier records are still those that the table has. Call it after check(). `findings` gets that
  // damage if a filter on `seq` could skip it.
  Result<bool> is_last_unreadable(FindingList& findings) const;
  // The number of the last record that earlier loads reached, if that is known.
  std::optional<std::uint64_t> last() const { return cursor_ ? cursor_->last : std::nullopt; }
  // Whether an earlier load came past the gap.
  bool has_passed(const model::Gap& gap) const;
  // As pass_gap(), and records the gap on the server.
  Result<void> pass(const model::Continuity& how);
  // Records that the table has the rows up to the cursor.
  Result<void> advance(const model::Cursor& cursor);

 private:
  LoadHistory(const ExportJob& job, const ScanRequest& request, const output::ClickHousePost& post)
      : job_(job), request_(request), post_(post) {}
  Result<void> create_history();
  Result<void> read_last();
  Result<void> check_without_cursor();
  Result<void> pass_holes_before_start();
  Result<void> refuse_overwrite(const std::string& why);
  Result<void> insert(const std::string& gap);
  // Changes whenever the default key starts to name other records.
  std::string numbering() const;

  const ExportJob& job_;
  const ScanRequest& request_;
  const output::ClickHousePost& post_;
  std::string table_;    // quoted
  std::string history_;  // likewise
  std::string load_;     // a hash of the filters, and with --key of the source
  model::LogExtent extent_;
  bool exists_ = false;
  bool is_last_hidden_ = false;  // as check() has found
  std::uint64_t entry_ = 0;      // the highest of this load
  std::optional<model::Cursor> cursor_;
  std::string numbering_;  // at that cursor
};

}  // namespace varve::exports
