// SPDX-License-Identifier: MIT OR Apache-2.0
// Keeps the rows of varve_labels that come from moderation services.
//
// 1. Take the archive's copy if the database is behind it (label_copy.hpp).
// 2. Choose the labelers (labelers.hpp), and remove the rows of those that no longer apply.
// 3. Each transaction applies what their streams have brought, together with the cursors.
// 4. After a reset, the stream is replayed, and the rows that it has not sent again are removed.
//
// Bluesky's stream is too long for a replay, and has labels about the whole network. So it begins
// at its live end, the subjects of a history wait in varve_label_checks until that service has
// been asked about them, and labels that cannot concern the tables are not kept.
//
// varve_label_state has the values of --labeler, the version, and a Progress for each labeler.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "database/interface/labelers.hpp"
#include "database/label_copy.hpp"
#include "database/unlisted_accounts.hpp"

namespace varve::database {

// Unless it says otherwise, a call runs in the caller's transaction. Without
// DatabaseOptions::labels, all do nothing. The references outlive the object.
class FollowedLabels {
 public:
  using Table = DatabaseLayout::Table;

  FollowedLabels(Database& database, const DatabaseLayout& layout, const DatabaseOptions& options,
                 LabelTable& labels, UnlistedAccounts& unlisted, DatabaseObserver& observer)
      : database_(database),
        layout_(layout),
        options_(options),
        labels_(labels),
        unlisted_(unlisted),
        observer_(observer) {}

  // Call it before any load, which may take long. The streams begin.
  Result<void> open(const LabelState& state);
  // Call it once the tables exist.
  Result<void> see_loaded(std::span<const Table* const> loaded);
  // Call it in each later transaction, once it has applied these changes.
  Result<void> write(const PendingChanges& applied);
  // Call it between transactions. `is_last`: the run ends.
  Result<void> save_copy_if_due(bool is_last = false);

  // Whether write() has work of its own.
  bool has_news() const;
  // Whether a run that ends by itself must wait.
  bool is_awaited() const;

 private:
  struct Progress {
    ChosenLabeler labeler;
    LabelPosition position = {};
    // When it was first followed, or last reset. Earlier labels are not live, and during a replay,
    // earlier rows are unconfirmed.
    std::int64_t since_us = 0;

    std::string text() const;
    static std::optional<Progress> parse(const std::string& did, const std::string& text);
  };

  Result<void> choose(LabelState& state);
  Result<void> store_state(LabelState state);
  bool asks_about_history() const;
  Result<void> take(LabelNews news);
  Result<void> apply(const Progress& progress, std::vector<Label> labels, bool may_be_live);
  Result<void> ask_about(const PendingChanges& applied);
  Result<void> remove_needless();

  Database& database_;
  const DatabaseLayout& layout_;
  const DatabaseOptions& options_;
  LabelSource* const source_ = options_.labels;
  LabelTable& labels_;
  UnlistedAccounts& unlisted_;
  DatabaseObserver& observer_;

  std::optional<ArchivedLabels> copy_;
  LabelState state_;                          // as stored, and as the copy has it
  std::map<std::string, Progress> labelers_;  // by DID
  bool has_asked_all_ = false;                // about the history that the tables had
  bool has_checks_ = true;                    // varve_label_checks may have rows
  bool has_changed_rows_ = false;             // since the last store_state()
  bool has_unsaved_rows_ = false;             // since the last save_copy_if_due()
  std::optional<std::int64_t> pruned_us_;
};

}  // namespace varve::database
