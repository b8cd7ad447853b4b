// SPDX-License-Identifier: MIT OR Apache-2.0
// The one writer of a store that was activated: appending (section 10), sealing and rotation
// (section 11). It owns the lock and the only writable descriptor.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "io/publish.hpp"
#include "tay/write/end_note.hpp"
#include "tay/write/recovery.hpp"

namespace varve::tay {

struct LogWriterOptions {
  Durability durability = Durability::sync;
  // The active segment is rotated before it, with its footer, would become larger. The public
  // entries allow k_min_rotation_bytes to k_max_sealed_bytes; tests use less.
  std::uint64_t rotation_bytes = k_default_rotation_bytes;
  Budgets budgets;
  unsigned threads = 1;                    // of the looks at the whole store around a rotation
  io::Environment* environment = nullptr;  // null: the system's
  bool notes_end = false;                  // after each sync; see read/durable_end.hpp
};

// Milliseconds since 1970, as the format stores times.
inline std::uint64_t wall_clock_ms(io::Environment& environment) {
  return static_cast<std::uint64_t>(std::max<std::int64_t>(environment.now_us(), 0)) / 1000;
}

// The error for an attempt to compact a Store v1.
std::unexpected<Error> needs_store_v2(const std::string& path);

// Where a record stands, or will.
struct RecordPlace {
  std::uint64_t sequence = 0;
  std::uint64_t segment_id = 0;
  std::uint64_t offset = 0;
  std::uint32_t frame_bytes = 0;
};

// Records are added, which touches no file, then committed together: one write, one read-back and
// one sync for as many as fit the segment.
//
// Any failure of a commit, sync or rotation poisons the writer: what of it is in the log is not
// known, and every later call fails with ErrorCode::poisoned. Whoever wants to know must let go of
// the writer and recover. The exception is a lack of descriptors before rotate() or seal() has
// changed a file. Not thread-safe.
class LogWriter {
 public:
  // `active` is the highest segment of `facts`, open for writing; null if the store is exhausted.
  LogWriter(Ownership owner, const PhysicalFacts& facts, std::unique_ptr<io::File> active,
            const LogWriterOptions& options);

  // Where a record with so many bytes of payload would stand; refused as by add().
  Result<RecordPlace> plan(std::size_t payload_bytes) const;
  // Puts a record behind those that wait. Refused without any trace: ErrorCode::limit, reason
  // `sequence_exhausted` or `segment_ids_exhausted`; ErrorCode::invalid_argument with the word of
  // section 7 for a type, schema or size that no record has.
  Result<RecordPlace> add(std::uint8_t type, std::uint8_t schema, ByteSpan payload);
  // Reserves disk space for a planned record and `headroom_bytes` after it, as far as they lie in
  // the active segment. A failure does not poison the writer.
  Result<void> claim(const RecordPlace& place, std::uint64_t headroom_bytes);
  // Writes what waits, rotating where it must. With `sync` the records are durable on success,
  // else they survive the process only.
  Result<void> commit(bool sync);
  // The same in the writer's own mode.
  Result<void> commit() { return commit(options_.durability == Durability::sync); }
  // Makes durable what was committed without a sync.
  Result<void> sync();

  // Commits, seals the active segment and begins the next one (R0 to R7). ErrorCode::invalid_
  // argument, reason `empty_segment`, if there is no record to seal; ErrorCode::limit if nothing
  // could follow. Gives the id of the sealed segment.
  Result<std::uint64_t> rotate();
  // The first half alone, R0 to R2: afterwards only complete_rotation() may follow.
  Result<void> seal();
  // R3 to R7 for a sealed segment that nothing follows yet.
  Result<void> complete_rotation();
  // Store v2: the handles with which the writer continues in another epoch.
  struct OpenedEpoch {
    std::unique_ptr<io::Directory> segments;
    std::unique_ptr<io::File> tail;
  };
  // Changes nothing, so a failure does not poison the writer.
  Result<OpenedEpoch> open_epoch(const PhysicalFacts& facts) const;
  // Publishes `current`, and continues in the epoch that it names. It opens no file. No record may
  // wait.
  Result<void> switch_epoch(io::StagedFile& current, const PhysicalFacts& facts,
                            OpenedEpoch opened) {
    return guarded([&] { return enter_epoch(current, facts, std::move(opened)); });
  }

  // Of the next record added; 0: there can be none.
  std::uint64_t next_sequence() const { return next_sequence_; }
  std::size_t waiting_bytes() const { return waiting_.size(); }
  // The waiting bytes from this position on; empty if the position has been written.
  ByteSpan waiting_from(std::uint64_t segment_id, std::uint64_t offset) const;
  // The directory of the segments, as a path below the root.
  std::string segments_path() const;
  // Of the active segment, without what waits.
  std::uint64_t segment_id() const { return header_.segment_id; }
  std::uint64_t segment_bytes() const { return size_; }
  // Of all segments, with what waits.
  std::uint64_t history_bytes() const;
  // Store v2: of the base segments alone.
  std::uint64_t base_bytes() const;
  // Of the current epoch; unset for Store v1.
  const std::optional<Manifest>& manifest() const { return manifest_; }
  bool writable() const { return active_ != nullptr && !poison_; }
  const std::optional<Error>& poison() const { return poison_; }
  const Ownership& owner() const { return owner_; }
  const LogWriterOptions& options() const { return options_; }

 private:
  // Records that wait and go into one segment.
  struct Run {
    std::size_t begin = 0;  // in waiting_
    std::uint64_t count = 0;
    bool rotate_before = false;
  };
  bool rotates(std::uint64_t frame_bytes) const;

  Result<void> check_place(std::uint64_t end) const;
  Result<void> check_size(const io::FileIdentity& now, std::uint64_t end) const;
  Result<void> reserve(std::uint64_t end);
  Result<void> write_verified(ByteSpan bytes, bool sync);
  Result<void> write_run(const Run& run, std::size_t end, bool sync);
  Result<void> write_waiting(bool sync);
  Result<void> check_rotation() const;
  Result<PhysicalFacts> look_again();
  Result<void> seal_active();
  Result<void> begin_next();
  Result<void> adopt(std::unique_ptr<io::File> file, const Segment& segment);
  Result<void> enter_epoch(io::StagedFile& current, const PhysicalFacts& facts, OpenedEpoch opened);
  void plan_from_here();
  void note_durable_end();
  std::unexpected<Error> poisoned() const;

  // Runs a step that changes files; its failure is final.
  template <class Step>
  auto guarded(Step step) -> decltype(step()) {
    if (poison_) {
      return poisoned();
    }
    auto result = step();
    if (!result) {
      poison(result.error());
    }
    return result;
  }
  void poison(Error& error);

  Ownership owner_;
  EndNote end_note_;  // after `owner_`, so that its last write is under the lock
  LogWriterOptions options_;
  std::optional<Error> poison_;
  std::optional<Manifest> manifest_;
  std::vector<Segment> verified_;  // by the last pass over the store
  // The active segment.
  std::unique_ptr<io::File> active_;
  io::FileIdentity identity_;
  SegmentHeader header_;
  std::string name_;
  std::uint64_t size_ = 0;
  std::uint64_t count_ = 0;
  std::uint32_t crc_ = 0;  // over [0, size_)
  bool unsynced_ = false;
  std::uint64_t reserved_end_ = 0;      // disk space is reserved up to this offset
  std::uint64_t earlier_bytes_ = 0;     // of the segments before it
  std::uint64_t written_sequence_ = 0;  // that follows the last record written; 0: none can
  // With what waits.
  std::uint64_t next_sequence_ = 0;
  std::uint64_t planned_id_ = 0;
  std::uint64_t planned_size_ = 0;
  std::uint64_t planned_count_ = 0;
  std::uint64_t planned_earlier_bytes_ = 0;
  Bytes waiting_;
  std::vector<Run> runs_;
};

}  // namespace varve::tay
