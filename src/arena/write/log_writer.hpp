// SPDX-License-Identifier: MIT OR Apache-2.0
// The end of a log being written: frames collected and written as one range with a marker behind
// them, the next segment begun where a frame does not fit, files grown in steps (section 6).
#pragma once

#include <cstdint>
#include <memory>
#include <optional>

#include "arena/codec/codec.hpp"
#include "arena/write/frame_batch.hpp"
#include "base/mutex.hpp"
#include "io/zero_ahead.hpp"
#include "varve/arena.hpp"

namespace varve::arena {

// JournalOptions::segment_bytes and without_holes.
struct SegmentShape {
  std::optional<std::uint64_t> limit = 0;
  // A file gets the length of the limit, and the next one begins when a frame does not fit. Readers
  // rely on the length that they listed, so a published file never shrinks.
  bool without_holes = false;

  // Where a segment ends early after `earlier_bytes` of log, if its first frame or batch has
  // `frame_bytes`; UINT64_MAX if it is filled.
  std::uint64_t limit_bytes(std::uint64_t earlier_bytes, std::uint64_t frame_bytes = 0) const;
  // The length of its new file.
  std::uint64_t file_bytes(const Geometry& geometry, std::uint64_t earlier_bytes = 0,
                           std::uint64_t frame_bytes = 0) const;
};

// Not thread-safe. After a failure every call returns ErrorCode::poisoned: the state of the tail is
// unknown (section 6 step 7). The exception is a frame whose new segment could not be created.
class LogWriter {
 public:
  struct End {
    LogPlace place;
    std::uint64_t file_bytes = 0;  // of the final segment
    std::uint32_t next_seq = 0;
  };

  // Goes on at `end`. The bytes behind it are zeros, apart from a marker at it.
  static Result<std::unique_ptr<LogWriter>> resume(std::unique_ptr<io::Directory> directory,
                                                   const Geometry& geometry, const End& end,
                                                   std::uint64_t zero_ahead_bytes);
  // Begins a log with this segment, which must not exist.
  static Result<std::unique_ptr<LogWriter>> begin(std::unique_ptr<io::Directory> directory,
                                                  const Geometry& geometry,
                                                  std::uint32_t segment = 0,
                                                  const SegmentShape& shape = {});
  // The same in a directory that nothing reads yet. The segment is durable after the first sync(),
  // and its name once the caller has synced the directory.
  static Result<std::unique_ptr<LogWriter>> begin_unpublished(
      std::unique_ptr<io::Directory> directory, const Geometry& geometry, std::uint32_t segment,
      const SegmentShape& shape);

  // From now on ends segments early, as JournalOptions::segment_bytes describes.
  Result<void> limit_segments(const SegmentShape& shape);
  bool ends_segments_early() const { return limit_bytes() < geometry_.segment_bytes; }
  // Makes the last segment of an unpublished log whole and durable, so that another can follow it.
  Result<void> finish_segment();

  // Takes a frame, as append_frame() makes it, under the next seq. Gives where it will stand. It is
  // in the file after write(), at the latest.
  Result<LogPlace> add(base::ByteSpan frame);
  // The same, but it begins a new segment only if the format has no room for the frame.
  Result<LogPlace> add_in_same_segment(base::ByteSpan frame);
  // Takes frames that are kept all or not at all: it marks them, and writes them to one segment in
  // one call. They must leave room there for a marker. Gives where the first will stand.
  Result<LogPlace> add_batch(FrameBatch& frames);
  // Reserves disk space for so many more bytes of frames, as far as they fit the last segment. A
  // failure poisons nothing.
  Result<void> reserve(std::uint64_t frame_bytes);
  // Sets a descriptor aside if so many more bytes of frames may need a new segment, so that a batch
  // does not fail halfway. It fails only if there is none, and poisons nothing.
  Result<void> hold_descriptor(std::uint64_t frame_bytes);
  // Writes what was taken and a marker behind it, in one call.
  Result<void> write();
  // Makes durable what was written.
  Result<void> sync();
  // The same, but it releases `held`, the lock under which all calls are made, while the disk
  // works. Frames can be added and written meanwhile, and stay unsynced; a call that syncs the
  // segment waits. One thread at a time may call this, and must keep the writer alive.
  Result<void> sync_unlocked(std::unique_lock<std::mutex>& held);
  // Waits for a sync that sync_unlocked() is making, if any, and takes over its outcome.
  Result<void> await_sync();

  // Keeps the directory's committed_end file, which must exist, at the durable end of the log from
  // now on. Removes it if it cannot be written: readers then go to the last complete frame.
  // `is_current`: it already names the end.
  Result<void> maintain_committed_end(bool is_current);
  // The same, but creates the file if needed, and makes it durable.
  Result<void> create_committed_end();
  // The same for an unpublished log whose frames are synced. The caller syncs the directory.
  Result<void> begin_committed_end(Durability durability);

  // From the next write on; 0: none. The step starts small, since another drop may soon follow.
  void set_zero_ahead(std::uint64_t step_bytes);
  // Writes no zeros ahead while the disk is nearly full.
  void pause_zero_ahead(bool is_paused);
  // Makes the next sync() cover what an earlier writer may have left unsynced.
  void assume_unsynced() { dirty_ = true; }

  const Geometry& geometry() const { return geometry_; }
  // Where the next frame goes, if it fits.
  LogPlace end() const { return {segment_, base_ + pending_.size()}; }
  std::uint32_t next_seq() const { return next_seq_; }
  void set_next_seq(std::uint32_t seq) { next_seq_ = seq; }
  // As the last add() stored it.
  std::uint32_t last_seq() const { return last_seq_; }
  // For a copy of a batch: makes the seq of the next add() a mark for so many following frames.
  void mark_next(std::uint32_t following) { next_following_ = following; }
  // About the size of the log, without the holes of segments that end early.
  std::uint64_t log_bytes() const {
    return (ends_segments_early() ? earlier_bytes_ : geometry_.global_offset(segment_, 0)) +
           end().offset;
  }
  // Whether a call has failed.
  bool poisoned() const { return poisoned_; }
  void poison() { poisoned_ = true; }
  // Of frames that were taken and are not in the file yet.
  std::uint64_t waiting_bytes() const { return pending_.size(); }

 private:
  LogWriter(std::unique_ptr<io::Directory> directory, const Geometry& geometry,
            std::uint64_t zero_ahead_bytes)
      : directory_(std::move(directory)),
        geometry_(geometry),
        zero_ahead_bytes_(zero_ahead_bytes),
        zero_step_bytes_(zero_ahead_bytes) {}

  Result<LogPlace> add(base::ByteSpan frame, bool may_end_early);
  Result<void> enter_segment(std::unique_ptr<io::File> created, std::uint32_t number,
                             std::uint64_t frame_bytes);
  Result<void> sync_new_segment();
  Result<void> settle_unlocked_sync();
  std::uint64_t limit_bytes() const {
    return shape_.limit_bytes(earlier_bytes_, first_frame_bytes_);
  }
  bool omits_holes() const { return shape_.without_holes && ends_segments_early(); }
  Result<void> close_segment(std::uint64_t min_file_bytes);
  enum class NewSegment : std::uint8_t { zeros, marker };
  Result<void> roll_over(std::uint64_t frame_bytes, NewSegment start = NewSegment::zeros);
  Result<void> grow(std::uint64_t end);
  Result<void> fill_ahead(std::uint64_t end);
  bool must_end_early(std::uint64_t frame_bytes) const;
  Result<void> write_pending();
  Result<void> write_frames(base::ByteSpan frames_and_marker);
  Result<void> record_committed_end(LogPlace durable_end);
  template <class Step>
  auto guarded(Step step) -> decltype(step());

  std::unique_ptr<io::Directory> directory_;
  Geometry geometry_;
  std::uint64_t zero_ahead_bytes_;
  std::uint64_t zero_step_bytes_;  // doubles up to that
  std::unique_ptr<io::File> file_;
  std::unique_ptr<io::File> committed_end_;
  std::unique_ptr<io::File> spare_;  // see hold_descriptor()
  std::uint32_t segment_ = 0;
  std::uint64_t file_bytes_ = 0;
  std::uint64_t base_ = 0;  // where pending_ begins
  SegmentShape shape_;
  std::uint64_t earlier_bytes_ = 0;      // in the segments before the last
  std::uint64_t reserved_end_ = 0;       // in the last segment
  std::uint64_t first_frame_bytes_ = 0;  // of the last segment, if this writer began it for one
  base::Bytes pending_;
  std::uint32_t next_seq_ = 0;
  std::uint32_t next_following_ = 0;
  std::uint32_t last_seq_ = 0;
  std::optional<io::ZeroAhead> ahead_;
  bool is_ahead_paused_ = false;
  bool dirty_ = false;        // written and not synced
  bool is_new_file_ = false;  // its length and owner are not synced either
  bool is_new_note_ = false;  // committed_end has never been synced
  bool poisoned_ = false;

  // What a sync without the lock covers, until its outcome is taken over.
  std::optional<LogPlace> unlocked_sync_end_;
  base::Mutex unlocked_sync_mutex_;  // held during that sync; taken after the caller's lock
  bool has_unlocked_sync_succeeded_ VARVE_GUARDED_BY(unlocked_sync_mutex_) = false;
};

// Creates seg_<number>.bin with the length of a new segment and makes file and name durable.
Result<std::unique_ptr<io::File>> create_segment_file(io::Directory& directory,
                                                      std::uint32_t number,
                                                      const Geometry& geometry,
                                                      const SegmentShape& shape = {});

}  // namespace varve::arena
