// SPDX-License-Identifier: MIT OR Apache-2.0
// Hides the accounts that have rows but are no longer recorded, because their deletions and
// takedowns no longer arrive. It deletes no row, since the list may be mistyped.
//
// 1. Such an account gets a label, and a row in varve_unlisted with the time from which the
//    database may lack its events.
// 2. Once it is recorded again, the time in between is a gap, which that row then names.
// 3. When the gap closes, the label and the row go.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "database/gaps/decision.hpp"
#include "database/gaps/missed_times.hpp"
#include "database/rows/label_table.hpp"
#include "database/rows/writer.hpp"

namespace varve::database {

// The source of those labels.
inline constexpr const char* k_unlisted_src = "--did-file";

// All calls run in the caller's transaction, and do nothing without DatabaseOptions::labels. The
// references outlive the object.
class UnlistedAccounts {
 public:
  using Table = DatabaseLayout::Table;
  using OpenGap = std::function<Result<void>(const MissedSpan&)>;

  UnlistedAccounts(Database& database, const DatabaseLayout& layout, const DatabaseOptions& options,
                   LabelTable& labels, const MissedTimes& missed, OpenGap open_gap)
      : database_(database),
        layout_(layout),
        options_(options),
        labels_(labels),
        missed_(missed),
        open_gap_(std::move(open_gap)) {}

  // Call it once the tables exist. `loaded` are those whose rows may be of any earlier list.
  Result<void> open(const LabelState& state, std::span<const Table* const> loaded);
  // Call it in each later transaction, once it has applied these changes.
  Result<void> write(const PendingChanges& applied);
  // Whether write() has work of its own.
  bool has_news() const;
  // Whether it has added or removed a label since the last call.
  bool take_change() { return std::exchange(has_changed_labels_, false); }

  // Removes the labels about accounts that the database neither records nor has rows of.
  Result<void> leave_out_strangers(std::vector<Label>& labels);

 private:
  bool is_listed(std::string_view did) const {
    return list_->dids.empty() || list_->dids.contains(did);
  }
  Result<void> follow_list(std::span<const Table* const> loaded);
  Result<void> hide_rows_of(const Table& table, std::int64_t since_us);
  Result<void> hide(const std::map<std::string, std::int64_t>& since_us);
  Result<void> await_returned();
  Result<void> show_fetched();
  Result<void> note_time();

  Database& database_;
  const DatabaseLayout& layout_;
  const DatabaseOptions& options_;
  LabelTable& labels_;
  const MissedTimes& missed_;
  const OpenGap open_gap_;

  std::string table_;  // its quoted name
  std::shared_ptr<const AccountList> list_;
  // A list, and a time until which the archive has all events of its accounts; 0 if unknown.
  std::string digest_;
  std::int64_t listed_until_us_ = 0;
  std::optional<std::int64_t> noted_us_;  // that time, as this session has stored it
  std::int64_t asked_us_ = 0;             // when the source was last asked for such a time
  std::set<std::string> awaited_gaps_;
  bool has_changed_labels_ = false;
};

}  // namespace varve::database
