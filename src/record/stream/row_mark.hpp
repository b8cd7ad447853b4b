// SPDX-License-Identifier: MIT OR Apache-2.0
// Recognizes an event that arrives again, from either stream, from an archive or from another host.
#pragma once

#include <cstdint>
#include <functional>
#include <span>
#include <vector>

#include "base/reasons.hpp"
#include "jss/payload/row_identity.hpp"
#include "jss/read/scan_events.hpp"

namespace varve::serve {

struct RowMark {
  std::uint64_t seq = 0;
  std::int64_t time_us = 0;  // witnessed_at, clamped so that sums of times cannot overflow
  std::int64_t display_us = 0;
  std::uint64_t content = 0;  // jss::content_hash()

  static RowMark of(const jss::Event& event);
  // Whether `again` is this row, unchanged. A timestamp import moves a time back; a host that has
  // read the event a second time, after a crash, gives it a later one.
  bool is_repeated_by(const RowMark& again) const {
    return content == again.content && (again.time_us <= time_us || again.display_us == display_us);
  }
};

using jss::clamped_time;

inline bool is_replacement(std::uint8_t kind) {
  return is_kind(kind, jss::Kind::update) || is_kind(kind, jss::Kind::remove);
}
inline bool is_sync(std::uint8_t kind) { return is_kind(kind, jss::Kind::sync); }

// For a metric; 0 for a time before 1970.
std::uint64_t whole_seconds(std::int64_t time_us);

// Whether `time` is later than `other` by more than the clock of one server can step back.
bool is_much_later(std::int64_t time, std::int64_t other);

// A visitor that gives `take` each row, and fails once `stop`, which must outlive it, returns true.
auto each_row_until(const std::function<bool()>& stop, auto take) {
  return [&stop, take](std::span<const jss::Event> rows) -> Result<bool> {
    if (stop()) {
      return fail(ErrorCode::io, reasons::k_interrupted, "interrupted");
    }
    for (const jss::Event& row : rows) {
      VARVE_TRY(take(row));
    }
    return !rows.empty();
  };
}

// Visits the first `limit` readable rows that match, or with `reverse` the last ones.
Result<void> scan_readable(StoreView& view, const Predicate& predicate, std::uint64_t limit,
                           bool reverse, const jss::EventVisitor& visit);
// The marks of those rows.
Result<std::vector<RowMark>> scan_marks(StoreView& view, const Predicate& predicate,
                                        std::uint64_t limit, bool reverse = false);

}  // namespace varve::serve
