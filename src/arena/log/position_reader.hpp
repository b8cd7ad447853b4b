// SPDX-License-Identifier: MIT OR Apache-2.0
// The half of a LogReader that reads frames at known places, and follows the writer's changes.
//
// A read first tries the place as given: one read of a cached file, the frames' checks, and a stat
// that shows whether the generation is still live. Only if that fails does it find out why: a stale
// position, the end of a segment or of the log, an append in progress, or damage. The store is
// mapped again only after a change other than appends, new segments and lazy drops.
//
// For all reads, a standalone log ends before an unfinished batch.
#pragma once

#include <optional>
#include <span>

#include "arena/log/durable.hpp"
#include "arena/log/finished_end.hpp"
#include "arena/log/frame_reader.hpp"
#include "arena/log/open_segments.hpp"
#include "arena/read/lease.hpp"
#include "arena/read/log_walk.hpp"
#include "varve/arena_reader.hpp"

namespace varve::arena {

// One thread at a time. Payloads are valid until the next read.
class PositionReader {
 public:
  PositionReader(io::FileSystem& files, std::string path, const ReaderOptions& options,
                 const EngineCalls* engine);

  // Maps the store. This or use_map() must succeed once before any other call.
  Result<void> remap();
  // The same with a map that the caller has just made.
  Result<void> use_map(StoreMap map);
  // As remap(), unless only frames were appended or dropped lazily since then.
  Result<void> refresh();
  // Whether the map's generation is still live. Updates the map's start, and may add segments.
  bool is_current();
  // The same, unless a recent check still holds (lease.hpp).
  bool holds_lease();

  const StoreMap& map() const { return map_; }
  const std::string& path() const { return path_; }
  // How many live directories this reader has met.
  std::uint64_t directories() const { return directories_; }
  // Of the record that was read last.
  const FrameHeader& last_header() const { return frames_.last_header(); }
  // Makes that one of the records of the last read_frames(), with no other read since.
  void select(const Record& record) { frames_.select(record); }
  // Has the payloads of the last read. Its caller may keep them by exchanging it for another.
  FrameReader& frames() { return frames_; }
  Position position_at(LogPlace place) const {
    return {generation_, map_.geometry.global_offset(place.segment, place.offset)};
  }

  // The record at the position; with `cross_segments` also the first one after a segment's end.
  Result<std::optional<Record>> find(Position position, bool cross_segments);
  // Skips `skip` frames from `from` on, and returns up to `limit` valid ones, as they are stored.
  // Stops at anything unusual, which find() explains. The caller checks is_current() afterwards.
  std::span<const Record> read_frames(Position from, std::uint64_t skip, std::size_t limit);
  // Frames may be counted up to the result, which is `wanted` unless an unfinished batch begins
  // before that.
  Result<LogPlace> countable_end(LogPlace wanted);
  // Applies ReaderOptions::durable to the records before `end`, which were just read.
  Result<void> settle(Position end);
  // How long the caller of the next reads is prepared to wait.
  void set_wait(std::chrono::milliseconds wait) {
    wait_ = wait;
    awaits_batch_ = wait.count() > 0;
  }
  // Turns settle() and the rule for batches off: the writer itself decides which of its records a
  // read may return.
  void serve_writer() { is_of_writer_ = true; }

 private:
  bool has_same_names();
  bool follow_appends();
  bool add_segments();
  SyncPatience patience() const;
  bool is_finished(LogPlace place) const { return is_of_writer_ || place < finished_.known(); }
  bool await_batch(const io::File& file, LogPlace place);
  Error in_store(Error error) const;
  std::optional<Record> read_directly(Position position);
  Result<std::optional<Record>> investigate(Position position, bool cross_segments,
                                            bool has_remapped);
  Result<void> require_boundary(const SegmentImage& image, Position position, LogPlace place);
  Result<void> require_torn(const SegmentContext& segment, const RunEnd& at) const;
  Result<void> require_true_end(const SegmentContext& segment, const RunEnd& at);

  io::FileSystem& files_;
  const std::string path_;
  const ReaderOptions options_;
  const EngineCalls* const engine_;  // null for a bare log
  StoreMap map_;
  std::uint64_t generation_ = 0;
  io::FileIdentity live_;
  std::optional<io::FileIdentity> quiet_arena_;  // any change of a name in it changes this
  std::unique_ptr<io::File> first_record_;       // null if there is none
  std::uint64_t directories_ = 0;
  OpenSegments open_;
  std::size_t batch_bytes_ = 0;  // of the frames that were read last
  std::size_t frame_bytes_ = 0;  // their mean size
  std::optional<LogPlace> checked_end_;
  io::FileIdentity checked_file_;  // if that end has no marker
  std::optional<LogPlace> checked_boundary_;
  std::optional<LogPlace> durable_end_;
  FinishedEnd finished_;
  std::optional<LogPlace> awaited_in_vain_;  // the writer did not sync the frame there in time
  std::chrono::milliseconds wait_ = {};
  bool awaits_batch_ = false;  // only until it has a record: a busy writer always has another batch
  bool is_of_writer_ = false;
  LeaseClock::time_point lease_end_;
  FrameReader frames_;
  base::Bytes plain_;
};

}  // namespace varve::arena
