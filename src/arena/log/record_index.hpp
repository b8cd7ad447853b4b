// SPDX-License-Identifier: MIT OR Apache-2.0
// Where the records of one generation are, by their ordinal. Frames are counted by their headers,
// from the nearest place that is already known.
//
// The writer of a bare arena caches the ordinal of each segment's first record in .varve-counts:
//
//   byte 24 * segment   ordinal | the first frame's seq and CRC | XXH3 of generation, segment and
//   both
//
// The file is never synced. An entry is used only if its hash matches and no other frame starts the
// segment, so one that is missing, torn or stale costs only the time to count.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <vector>

#include "arena/codec/layout.hpp"
#include "arena/read/segment_image.hpp"
#include "varve/file_system.hpp"

namespace varve::arena {

struct StoreMap;

class RecordIndex {
 public:
  static constexpr std::uint64_t k_mark_distance_bytes = std::uint64_t{64} << 10;

  // The entries of .varve-counts from an offset on.
  struct Counts {
    base::Bytes bytes;
    std::uint64_t offset = 0;
  };

  RecordIndex() = default;
  explicit RecordIndex(std::uint64_t mark_distance_bytes) : distance_bytes_(mark_distance_bytes) {}

  // Takes the marks of `other` from the start of a segment, `from`, up to `end_segment`. In this
  // generation that start is `to`.
  void adopt(const RecordIndex& other, const RecordMark& from, std::uint32_t end_segment,
             const RecordMark& to);
  // What is needed to seek `target`, as an index of its own.
  RecordIndex excerpt(const RecordMark& target,
                      std::uint64_t mark_distance_bytes = k_mark_distance_bytes) const;
  // Takes what such an excerpt has found since.
  void merge(const RecordIndex& excerpt);

  // Reads the cached counts of the first `segments` segments, as far as they are valid.
  void load(const io::Directory& arena, std::uint64_t generation, std::size_t segments);
  // The counts that were found since the last call, for write_counts(). Usually empty.
  Counts take_unsaved(std::uint64_t generation);
  // Durably removes the counts after the first `segments` segments. If the log has lost those, its
  // next ones will start at other records.
  static Result<void> forget_later(io::Directory& arena, std::uint64_t generation,
                                   std::size_t segments);
  // The mark at the start of a segment, if that is known without counting.
  std::optional<RecordMark> start_of(const SegmentRun& run, std::uint32_t segment);

  // Remembers the mark unless a known one is close before it.
  void note(const RecordMark& mark) { note(mark, distance_bytes_); }
  void note(const RecordMark& mark, std::uint64_t distance_bytes);
  // The same for the mark of a frame with this CRC and seq.
  void note_frame(const RecordMark& mark, std::uint32_t crc32, std::uint32_t seq);
  // The last known mark that is not past the ordinal or the place of `target`.
  RecordMark nearest(const RecordMark& target) const;

  // Counts to the first mark that reaches the ordinal or the place of `target`; from `known`, if
  // that is nearest. Stops earlier at the log's end, and at a frame of the last segment whose
  // length is in doubt. Damage in an earlier segment is passed if the number of its records can be
  // established. Otherwise, and for a target within it, the result is ErrorCode::damaged; in
  // that last case `after_damage`, unless it is null, gets the ordinal at which the log continues.
  Result<RecordMark> seek(const SegmentRun& run, const RecordMark& target,
                          const RecordMark& known = {},
                          std::optional<std::uint64_t>* after_damage = nullptr);

  static RecordMark at_ordinal(std::uint64_t ordinal) { return {ordinal, {UINT32_MAX, 0}}; }
  static RecordMark at_place(LogPlace place) { return {UINT64_MAX, place}; }

 private:
  struct SegmentStart {
    std::uint64_t ordinal = 0;
    std::uint64_t first_frame = 0;  // its CRC and seq
    bool saved = false;
  };

  Result<RecordMark> count(const SegmentRun& run, RecordMark from, const RecordMark& target,
                           std::optional<std::uint64_t>* after_damage);

  std::uint64_t distance_bytes_ = k_mark_distance_bytes;
  std::vector<std::vector<RecordMark>> marks_{
      std::vector<RecordMark>(1)};                // ascending, grouped by segment
  std::map<std::uint32_t, SegmentStart> starts_;  // by segment
  bool has_unsaved_ = false;
};

// An index with the log's stored counts, if it has any. The map must have a segment.
RecordIndex stored_index_of(const StoreMap& map);
// What a backup needs as .varve-counts to be judged like the log: the hint of a lost first_record,
// and the entries if the seqs that begin the segments disagree with them. Usually empty.
std::string counts_to_back_up(const StoreMap& map);
// The ordinal of a segment's first record, if a bare log's stored counts give it.
std::optional<std::uint64_t> stored_start_of(const StoreMap& map, std::uint32_t segment);
// How many records precede the place, if the stored counts or the frames establish it.
std::optional<std::uint64_t> ordinal_at(const StoreMap& map, LogPlace place);

// Ends the message about damage that can be passed.
void tell_next_record(Error& damage, std::uint64_t number);

// ErrorCode::invalid_argument for a number outside [first, end): number-dropped or number-ahead.
std::unexpected<Error> number_dropped(std::uint64_t number, std::uint64_t first,
                                      const std::string& path);
std::unexpected<Error> number_ahead(std::uint64_t number, std::uint64_t end,
                                    const std::string& path);

}  // namespace varve::arena
