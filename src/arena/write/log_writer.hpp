// SPDX-License-Identifier: MIT OR Apache-2.0
// The end of a log being written: frames collected and written as one range with a marker behind
// them, the next segment begun where a frame does not fit, files grown in steps (section 6).
#pragma once

#include <cstdint>
#include <memory>
#include <optional>

#include "arena/codec/codec.hpp"
#include "io/zero_ahead.hpp"
#include "varve/file_system.hpp"

namespace varve::arena {

// Not thread-safe. After a failure every call returns ErrorCode::poisoned: the state of the tail is
// unknown (section 6 step 7).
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
                                                  std::uint32_t segment = 0);

  // From now on ends segments early, as JournalOptions::segment_bytes describes.
  Result<void> limit_segments(std::optional<std::uint64_t> bytes);
  bool ends_segments_early() const { return limit_bytes() < geometry_.segment_bytes; }
  // Makes the last segment whole and durable, so that another can follow it.
  Result<void> finish_segment();

  // Takes a frame, as append_frame() makes it, under the next seq. Gives where it will stand. It is
  // in the file after write(), at the latest.
  Result<LogPlace> add(base::ByteSpan frame);
  // Reserves disk space for so many more bytes of frames, as far as they fit the last segment. A
  // failure poisons nothing.
  Result<void> reserve(std::uint64_t frame_bytes);
  // Writes what was taken and a marker behind it, in one call.
  Result<void> write();
  // Makes durable what was written.
  Result<void> sync();

  // Keeps the directory's committed_end file, which must exist, at the durable end of the log from
  // now on. Removes it if it cannot be written: readers then go to the last complete frame.
  // `is_current`: it already names the end.
  Result<void> maintain_committed_end(bool is_current);
  // The same, but creates the file if needed, and makes it durable.
  Result<void> create_committed_end();

  // From the next write on; 0: none.
  void set_zero_ahead(std::uint64_t step_bytes) { zero_ahead_bytes_ = step_bytes; }

  const Geometry& geometry() const { return geometry_; }
  // Where the next frame goes, if it fits.
  LogPlace end() const { return {segment_, base_ + pending_.size()}; }
  std::uint32_t next_seq() const { return next_seq_; }
  void set_next_seq(std::uint32_t seq) { next_seq_ = seq; }
  // About the size of the log, without the holes of segments that end early.
  std::uint64_t log_bytes() const {
    return (ends_segments_early() ? earlier_bytes_ : geometry_.global_offset(segment_, 0)) +
           end().offset;
  }
  // Whether a call has failed.
  bool poisoned() const { return poisoned_; }
  // Of frames that were taken and are not in the file yet.
  std::uint64_t waiting_bytes() const { return pending_.size(); }

 private:
  LogWriter(std::unique_ptr<io::Directory> directory, const Geometry& geometry,
            std::uint64_t zero_ahead_bytes)
      : directory_(std::move(directory)),
        geometry_(geometry),
        zero_ahead_bytes_(zero_ahead_bytes) {}

  Result<void> create_segment(std::uint32_t number);
  std::uint64_t limit_bytes() const;
  Result<void> roll_over();
  Result<void> grow(std::uint64_t end);
  Result<void> fill_ahead(std::uint64_t end);
  Result<void> write_pending();
  Result<void> record_committed_end();
  template <class Step>
  auto guarded(Step step) -> decltype(step());

  std::unique_ptr<io::Directory> directory_;
  Geometry geometry_;
  std::uint64_t zero_ahead_bytes_;
  std::unique_ptr<io::File> file_;
  std::unique_ptr<io::File> committed_end_;
  std::uint32_t segment_ = 0;
  std::uint64_t file_bytes_ = 0;
  std::uint64_t base_ = 0;  // where pending_ begins
  std::optional<std::uint64_t> limit_ = 0;
  std::uint64_t earlier_bytes_ = 0;  // in the segments before the last
  std::uint64_t reserved_end_ = 0;   // in the last segment
  base::Bytes pending_;
  std::uint32_t next_seq_ = 0;
  std::optional<io::ZeroAhead> ahead_;
  bool dirty_ = false;  // written and not synced
  bool poisoned_ = false;
};

// Creates seg_<number>.bin with the length of a new segment and makes file and name durable.
Result<std::unique_ptr<io::File>> create_segment_file(io::Directory& directory,
                                                      std::uint32_t number,
                                                      const Geometry& geometry);

}  // namespace varve::arena
