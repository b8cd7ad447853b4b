// SPDX-License-Identifier: MIT OR Apache-2.0
// The reads of a log's own writer. After each change the writer publishes which records they may
// return, so a read takes none of the writer's locks and asks the file system for nothing but the
// records, and for recent ones not even that. Only a record that cannot be read in that way is left
// to a LogReader, which says why.
#pragma once

#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "arena/log/frame_reader.hpp"
#include "arena/log/recent_records.hpp"
#include "arena/log/shared_generation.hpp"

namespace varve::arena {

// Thread-safe.
class OwnReader {
 public:
  // How far apart the places are that appends and replays remember. A search fills in the rest.
  static constexpr std::uint64_t k_mark_distance_bytes = std::uint64_t{16} << 10;

  // The records that reads may return.
  struct Visible {
    std::shared_ptr<SharedGeneration> generation;
    RecordMark start;
    RecordMark end;

    RecordNumbers numbers() const {
      return {generation->base_number + start.ordinal, generation->base_number + end.ordinal};
    }
  };

  // The buffers of a read, and where it ended. It keeps no file open.
  struct Cursor {
    FrameReader frames;
    std::optional<std::uint64_t> generation;  // unset if no read can continue from here
    std::span<const Record> unvisited;        // read ahead
    RecordMark next;                          // of the record after those
    std::size_t run_bytes = 0;                // that were read without a jump
    std::vector<Record> copied;               // recent ones, or one that a LogReader has found
    base::Bytes copied_payloads;
  };

  // One pass over consecutive records. For one thread at a time.
  struct Replay {
    RecordNumbers rest;
    std::unique_ptr<Cursor> cursor = {};
    std::uint64_t truncations = 0;  // their count when the cursor was last filled
    std::size_t recent_bytes = 0;   // that it has taken from memory
  };

  // `files` must outlive this.
  OwnReader(io::FileSystem& files, std::string path, const Geometry& geometry)
      : files_(files), path_(std::move(path)), geometry_(geometry) {}

  // The writer must call one of these before any read.
  void publish(Visible visible);
  // From now on, reads fail with this error.
  void stop(Error refusal);

  // The writer is appending this record. Reads see it only once it is published, so one that fails
  // needs no further call.
  void remember(std::uint64_t number, base::ByteSpan payload);

  Result<RecordNumbers> numbers() const;
  // Unset unless the log has this record, and it is in memory.
  std::optional<std::string> read_recent(std::uint64_t number);
  // Takes the first record from the rest, which must have one. It is valid until the next call.
  Result<base::ByteSpan> next(Replay& replay) {
    if (!replay.cursor || replay.cursor->unvisited.empty()) {
      VARVE_TRY(fill(replay));
    }
    std::span<const Record>& unvisited = replay.cursor->unvisited;
    const base::ByteSpan payload = unvisited.front().payload;
    unvisited = unvisited.subspan(1);
    ++replay.rest.first;
    return payload;
  }
  // Keeps the cursor for a later replay, which may continue this one. The call is optional.
  void finish(Replay& replay);

 private:
  Result<void> fill(Replay& replay);
  Result<Visible> visible_for(Replay& replay);
  std::unique_ptr<Cursor> take_cursor(std::uint64_t ordinal) VARVE_REQUIRES(mutex_);
  void copy_recent(Replay& replay) VARVE_REQUIRES(mutex_);
  bool is_replaced(const Visible& log) const;
  bool read_ahead(const Visible& log, const RecordNumbers& wanted, Cursor& cursor) const;
  Result<void> read_alone(std::uint64_t number, Cursor& cursor) const;

  io::FileSystem& files_;
  const std::string path_;
  const Geometry geometry_;

  mutable base::Mutex mutex_;  // never held during a call to the file system
  Visible visible_ VARVE_GUARDED_BY(mutex_);
  std::optional<Error> refusal_ VARVE_GUARDED_BY(mutex_);
  model::Truncations truncations_ VARVE_GUARDED_BY(mutex_);  // a name has only the last few
  std::vector<std::unique_ptr<Cursor>> idle_ VARVE_GUARDED_BY(mutex_);  // the oldest first
  RecentRecords recent_ VARVE_GUARDED_BY(mutex_);  // may continue past the visible end
  bool has_been_read_ VARVE_GUARDED_BY(mutex_) = false;
};

}  // namespace varve::arena
