// SPDX-License-Identifier: MIT OR Apache-2.0
// A cursor recognises its log by its last record. If that is a commit marker or a heartbeat, a log
// that was restored and written again may have an equal one under the same number. So a reader also
// keeps a landmark: the last record before that one which did not repeat a recent one.
//
// Records with a sequence number have a time too, and need no landmark.
#pragma once

#include <optional>
#include <unordered_set>
#include <utility>

#include "model/cursor.hpp"

namespace varve::store {

class Landmark {
 public:
  // `saved` is what before() returned in an earlier run.
  explicit Landmark(std::optional<model::Cursor> saved = {}) : record_(saved) {}

  // Call it before the first add(). Returns `went_back` if the log has another record in the
  // landmark's place, and nullopt otherwise; the check of `cursor` itself is the caller's. Decodes
  // only the landmark and the records just before `cursor`.
  Result<std::optional<model::Continuity>> resume(const model::Cursor& cursor, const Format& format,
                                                  StoreView& view);
  // Takes the first `rows` rows of a batch. `cursor` is after the last of them.
  void add(const Format& format, const Batch& batch, std::size_t rows, const model::Cursor& cursor);
  // For a log that does not continue.
  void forget() { *this = Landmark(); }

  // What to save with `cursor`, if anything. The cursor's own record never serves, because a marker
  // seems new the first time that it is read.
  std::optional<model::Cursor> before(const model::Cursor& cursor) const;

 private:
  bool is_new(std::uint64_t fingerprint);
  void keep(const model::Cursor& record) { earlier_record_ = std::exchange(record_, record); }

  // The last two records that seemed new.
  std::optional<model::Cursor> record_;
  std::optional<model::Cursor> earlier_record_;
  // The fingerprints of the recent records, in two generations of limited size.
  std::unordered_set<std::uint64_t> recent_;
  std::unordered_set<std::uint64_t> older_;
};

}  // namespace varve::store
