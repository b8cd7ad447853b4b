// SPDX-License-Identifier: MIT OR Apache-2.0
// Where the records of one generation are, by their ordinal. No file stores this, so frames are
// counted by their headers, from the nearest place that is already known.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <tuple>
#include <vector>

#include "arena/codec/layout.hpp"
#include "varve/file_system.hpp"

namespace varve::arena {

// The place of a record, or of the log's end, and the number of records before it.
struct RecordMark {
  std::uint64_t ordinal = 0;
  LogPlace place;
};

// The segments of one generation.
struct SegmentRun {
  const io::Directory& directory;
  Geometry geometry;
  std::uint32_t last_segment = 0;
};

class RecordIndex {
 public:
  RecordIndex() = default;
  explicit RecordIndex(std::uint64_t mark_distance_bytes) : distance_bytes_(mark_distance_bytes) {}

  // Takes the marks of `other` from the start of a segment, `from`, up to `end_segment`. In this
  // generation that start is `to`.
  void adopt(const RecordIndex& other, const RecordMark& from, std::uint32_t end_segment,
             const RecordMark& to);
  // For another generation. Files that it shares with this one will not be counted again.
  void restart();

  // Remembers the mark unless a known one is close before it.
  void note(const RecordMark& mark);
  // The last known mark that is not past the ordinal or the place of `target`.
  RecordMark nearest(const RecordMark& target) const;

  // Counts from `from` to the first mark that reaches the ordinal or the place of `target`. Stops
  // earlier at the log's end, and at a frame of the last segment whose length is in doubt. The same
  // doubt in an earlier segment is ErrorCode::damaged, because no later record can be numbered.
  Result<RecordMark> count(const SegmentRun& run, RecordMark from, const RecordMark& target);
  Result<RecordMark> seek(const SegmentRun& run, const RecordMark& target) {
    return count(run, nearest(target), target);
  }

  static RecordMark at_ordinal(std::uint64_t ordinal) { return {ordinal, {UINT32_MAX, 0}}; }
  static RecordMark at_place(LogPlace place) { return {UINT64_MAX, place}; }

 private:
  // A segment before the last that was counted to its end.
  struct Counted {
    std::uint64_t records = 0;
    std::optional<std::uint32_t> last_seq;
    bool in_use = true;  // by this generation
  };
  using FileVersion =
      std::tuple<std::uint64_t, std::uint64_t, std::int64_t>;  // device, inode, time

  std::uint64_t distance_bytes_ = std::uint64_t{64} << 10;
  std::vector<std::vector<RecordMark>> marks_{
      std::vector<RecordMark>(1)};  // ascending, grouped by segment
  std::map<FileVersion, Counted> counted_;
};

// ErrorCode::invalid_argument for a number outside [first, end): number-dropped or number-ahead.
std::unexpected<Error> number_dropped(std::uint64_t number, std::uint64_t first,
                                      const std::string& path);
std::unexpected<Error> number_ahead(std::uint64_t number, std::uint64_t end,
                                    const std::string& path);

}  // namespace varve::arena
