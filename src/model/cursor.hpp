// SPDX-License-Identifier: MIT OR Apache-2.0
// A reader's place in a log, and the one check that the log still continues there. Most readers
// need only store/continued_scan.hpp, which applies the check and moves the cursor.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "model/log_extent.hpp"
#include "varve/store.hpp"

namespace varve::model {

// A cursor recognises its log by its last record. If that is a commit marker or a heartbeat, a log
// that was restored and written again may have an equal one under the same number. So a cursor also
// names the nearest earlier record that did not repeat a recent one (store/landmark.hpp).
struct Landmark {
  std::uint64_t number = 0;
  std::uint32_t fingerprint = 0;  // the low half of the record's

  static Landmark of(std::uint64_t number, std::uint64_t fingerprint) {
    return {number, static_cast<std::uint32_t>(fingerprint)};
  }
  friend bool operator==(const Landmark&, const Landmark&) = default;
};

// What a cursor lacks is not checked, so one can be made from a bare sequence number.
struct Cursor {
  // The reader has had every record up to this number.
  std::optional<std::uint64_t> last = {};

  std::optional<std::uint64_t> store = {};
  std::optional<std::uint64_t> epoch = {};
  // Record `last`. With a segment and no fingerprint, the time is the latest of that segment.
  std::optional<std::uint64_t> fingerprint = {};
  std::optional<std::int64_t> time_us = {};
  // The segment of record `last`, and whether it was closed with no later record.
  std::optional<std::uint64_t> segment = {};
  bool segment_complete = false;
  std::uint64_t truncations = 0;  // Truncations::count() when record `last` was last seen
  std::optional<Landmark> landmark = {};

  // At most 120 characters, all of which can be part of a file name.
  std::string text() const;
  static std::optional<Cursor> parse(std::string_view text);
  friend bool operator==(const Cursor&, const Cursor&) = default;
};

struct Continuity {
  enum class Kind : std::uint8_t {
    continues,
    restarted,  // a new epoch began right after the cursor: nothing is lost, but numbers repeat
    missing,    // `gap` names the records, which the log no longer has
    hole,       // likewise, between two segments; only a scan finds it
    went_back,  // the log lacks the cursor's record, or has another one in its place
    another_store,
  };
  Kind kind = Kind::continues;
  Gap gap = {};  // explains a break; with `continues`, the cursor's record if damage hides it
  // Where a reader that accepts the answer continues.
  Cursor next = {};

  // Whether it is a gap that the store lists as refetched or accepted, which stops no reader.
  bool is_closed_gap() const { return kind == Kind::hole && gap.state != Gap::State::open; }
  std::string text() const;
  // Exit code 66 with one of the reasons below, except that a hole is damage.
  Error error(std::string path) const;
};

inline constexpr const char* k_gap_reason = "gap";
inline constexpr const char* k_hole_reason = "segment-gap";
inline constexpr const char* k_recorded_gap = "recorded-gap";
inline constexpr const char* k_went_back_reason = "log-went-back";
inline constexpr const char* k_another_store_reason = "different-source";

// A log that was renumbered from the time in nanoseconds has numbers that mean nothing to a user.
// Messages count such records instead.
constexpr bool is_shown_number(std::uint64_t number) { return number < std::uint64_t{1} << 60; }

// The facts about the log as the view shows it. Reads headers only.
Result<LogExtent> read_extent(StoreView& view);

// Judges the cursor by the extent alone, which cannot show that a log went back within an epoch.
// Holes after the cursor are the caller's to report when it reaches them.
Continuity check_cursor(const Cursor& cursor, const LogExtent& extent);
// The whole check, which also reads the cursor's record and its landmark. `extent` is that of
// `view`. `reading`: the reader's request, which matters only where it decides how rows are
// counted.
Result<Continuity> check_cursor(const Cursor& cursor, const LogExtent& extent, const Format& format,
                                StoreView& view, const ScanRequest& reading = {});

// The cursor after the last record with a number up to `limit`; nullopt if there is none, or if
// the log's rows do not carry their numbers.
Result<std::optional<Cursor>> cursor_up_to(std::uint64_t limit, const LogExtent& extent,
                                           const Format& format, StoreView& view);

// The cursor after the first record that matches, without what only the extent knows.
Result<std::optional<Cursor>> cursor_of_first(const Predicate& rows, const Format& format,
                                              StoreView& view);

// Selects the records [first, last] of a log that needs a landmark. Unlike the option `from`, this
// filter seeks, and leaves out rows whose numbers damage hides.
Predicate records_numbered(std::uint64_t first, std::uint64_t last);

// Makes cursors from the rows of a scan.
class CursorMaker {
 public:
  CursorMaker(const Format& format, const Schema& schema);

  // Adds the columns that the other calls read to a request that names columns.
  void add_columns(ScanRequest& request) const;
  bool has_sequence() const { return sequence_.has_value(); }
  // Whether a row's number is known only by counting the rows before it.
  bool counts_rows() const { return !sequence_ && !index_; }
  // Records with a sequence number have a time too, and seldom repeat.
  bool needs_landmark() const { return !has_sequence() && !counts_rows(); }
  // `rows_before`: the rows of the log that precede the batch.
  std::uint64_t number(const Batch& batch, std::size_t row, std::uint64_t rows_before,
                       const LogExtent& extent) const;
  std::uint64_t fingerprint(const Batch& batch, std::size_t row) const;
  // The cursor after a row that has this number.
  Cursor after(const Batch& batch, std::size_t row, std::uint64_t number,
               const LogExtent& extent) const;

 private:
  const Schema& schema_;
  std::vector<std::size_t> fingerprint_;
  std::optional<std::size_t> sequence_;
  std::optional<std::size_t> index_;
  std::optional<std::size_t> time_;
};

// The cursor of a reader that wants the records from this number on, and has read none.
Cursor cursor_before(std::uint64_t number, const LogExtent& extent);

}  // namespace varve::model
