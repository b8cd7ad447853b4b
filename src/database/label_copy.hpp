// SPDX-License-Identifier: MIT OR Apache-2.0
// The archive's copy of the followed labels, for a database that is lost or restored.
//
// The copy has the labelers' rows together with their cursors, so the streams bring even an old one
// up to date. Each change raises a version, and the side with the higher one replaces the other.
//
// It also has the labels of unlisted accounts, but only for the archive's readers. Each database
// finds those accounts by itself.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "database/interface/observer.hpp"
#include "database/rows/label_table.hpp"

namespace varve::database {

inline constexpr const char* k_label_version = "version";
// 0 if the state has none.
std::int64_t version_of(const LabelState& state);

// The references outlive the object.
class ArchivedLabels {
 public:
  ArchivedLabels(Database& database, const DatabaseLayout& layout, LabelTable& labels,
                 LabelSource& source, DatabaseObserver& observer)
      : database_(database),
        layout_(layout),
        labels_(labels),
        source_(source),
        observer_(observer) {}

  // Runs in the caller's transaction, and returns the state that the database must now have.
  Result<LabelState> load_if_newer(const LabelState& stored);

  // Call it between transactions, with the committed state. `has_new_rows`: more than a cursor has
  // changed since the last call. A copy that cannot be written causes only a warning.
  Result<void> save_if_due(const LabelState& state, bool has_new_rows, bool is_last);

 private:
  Result<void> load_rows(const LabelState& state);
  Result<LabelRows> read_page(const LabelState& state, const Database::Texts& after);

  Database& database_;
  const DatabaseLayout& layout_;
  LabelTable& labels_;
  LabelSource& source_;
  DatabaseObserver& observer_;

  std::int64_t version_ = 0;  // of the copy; negative if it is damaged
  bool lacks_rows_ = true;
  bool has_failed_ = false;
  std::optional<std::int64_t> saved_us_;
  std::int64_t saved_rows_ = 0;
};

}  // namespace varve::database
