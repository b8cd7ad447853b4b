// SPDX-License-Identifier: MIT OR Apache-2.0
#include "arena/write/log_writer.hpp"

#include <algorithm>
#include <cerrno>
#include <tuple>
#include <utility>

#include "arena/codec/manifest.hpp"
#include "base/endian.hpp"
#include "io/concurrent_sync.hpp"
#include "io/join.hpp"
#include "io/lacks_descriptors.hpp"
#include "io/take_after.hpp"
#include "io/watched_file.hpp"

namespace varve::arena {

namespace {

// Frames that wait are written when there are so many bytes of them.
constexpr std::size_t k_max_pending_bytes = std::size_t{4} << 20;
constexpr std::uint64_t k_min_limit_bytes = std::uint64_t{4} << 20;
constexpr std::uint64_t k_max_limit_bytes = std::uint64_t{12} << 20;
// A new segment costs three syncs, so it should last for several large frames.
constexpr std::uint64_t k_min_frames_per_segment = 8;
// Zeros ahead of a write of this size would cost more than they save in its sync.
constexpr std::uint64_t k_large_write_bytes = std::uint64_t{256} << 10;

Result<std::unique_ptr<io::File>> open_new_segment(io::Directory& directory, std::uint32_t number) {
  return directory.open_file(segment_name(number), io::OpenMode::create_exclusive);
}

Result<void> shape_new_segment(io::File& file, const io::Directory& directory, std::uint32_t number,
                               std::uint64_t length) {
  const std::string before = number == 0 ? std::string(k_manifest_name) : segment_name(number - 1);
  VARVE_TRY(io::take_after(file, directory, before, io::MadeFor::writing));
  return file.truncate(length);
}

Result<void> sync_with_name(io::File& file, io::Directory& directory) {
  VARVE_TRY(file.sync());
  VARVE_TRY(directory.sync());
  return {};
}

}  // namespace

std::uint64_t SegmentShape::limit_bytes(std::uint64_t earlier_bytes,
                                        std::uint64_t frame_bytes) const {
  const std::uint64_t wanted = std::max(earlier_bytes / 16, k_min_frames_per_segment * frame_bytes);
  return limit == 0 ? UINT64_MAX
                    : limit.value_or(std::clamp(wanted, k_min_limit_bytes, k_max_limit_bytes));
}

std::uint64_t SegmentShape::file_bytes(const Geometry& geometry, std::uint64_t earlier_bytes,
                                       std::uint64_t frame_bytes) const {
  const std::uint64_t frames = limit_bytes(earlier_bytes, frame_bytes);
  return without_holes && frames < geometry.segment_bytes
             ? std::min(std::max(frames, frame_bytes) + k_header_bytes, geometry.segment_bytes)
             : geometry.new_segment_bytes();
}

Result<std::unique_ptr<io::File>> create_segment_file(io::Directory& directory,
                                                      std::uint32_t number,
                                                      const Geometry& geometry,
                                                      const SegmentShape& shape) {
  VARVE_ASSIGN(auto file, open_new_segment(directory, number));
  VARVE_TRY(shape_new_segment(*file, directory, number, shape.file_bytes(geometry)));
  VARVE_TRY(sync_with_name(*file, directory));
  return file;
}

Result<std::unique_ptr<LogWriter>> LogWriter::resume(std::unique_ptr<io::Directory> directory,
                                                     const Geometry& geometry, const End& end,
                                                     std::uint64_t zero_ahead_bytes) {
  std::unique_ptr<LogWriter> writer(
      new LogWriter(std::move(directory), geometry, zero_ahead_bytes));
  VARVE_ASSIGN(writer->file_, writer->directory_->open_file(segment_name(end.place.segment),
                                                            io::OpenMode::read_write));
  VARVE_ASSIGN(writer->file_, io::watch_for_replacement(std::move(writer->file_)));
  writer->segment_ = end.place.segment;
  writer->base_ = end.place.offset;
  writer->file_bytes_ = end.file_bytes;
  writer->next_seq_ = end.next_seq;
  return writer;
}

Result<std::unique_ptr<LogWriter>> LogWriter::begin(std::unique_ptr<io::Directory> directory,
                                                    const Geometry& geometry, std::uint32_t segment,
                                                    const SegmentShape& shape) {
  VARVE_ASSIGN(auto writer, begin_unpublished(std::move(directory), geometry, segment, shape));
  VARVE_TRY(writer->sync_new_segment());
  return writer;
}

Result<std::unique_ptr<LogWriter>> LogWriter::begin_unpublished(
    std::unique_ptr<io::Directory> directory, const Geometry& geometry, std::uint32_t segment,
    const SegmentShape& shape) {
  std::unique_ptr<LogWriter> writer(new LogWriter(std::move(directory), geometry, 0));
  writer->segment_ = segment;
  VARVE_TRY(writer->limit_segments(shape));
  VARVE_ASSIGN(auto created, open_new_segment(*writer->directory_, segment));
  VARVE_TRY(writer->enter_segment(std::move(created), segment, 0));
  return writer;
}

template <class Step>
auto LogWriter::guarded(Step step) -> decltype(step()) {
  if (poisoned_) {
    return fail(ErrorCode::poisoned, "poisoned",
                "an earlier append failed; reopen the arena to recover it",
                file_ ? file_->path() : directory_->path());
  }
  auto outcome = step();
  poisoned_ = !outcome.has_value();
  return outcome;
}

Result<void> LogWriter::enter_segment(std::unique_ptr<io::File> created, std::uint32_t number,
                                      std::uint64_t frame_bytes) {
  const std::uint64_t length = shape_.file_bytes(geometry_, earlier_bytes_, frame_bytes);
  VARVE_TRY(shape_new_segment(*created, *directory_, number, length));
  VARVE_ASSIGN(file_, io::watch_for_replacement(std::move(created)));
  segment_ = number;
  file_bytes_ = length;
  first_frame_bytes_ = frame_bytes;
  base_ = 0;
  dirty_ = is_new_file_ = true;
  return {};
}

Result<void> LogWriter::sync_new_segment() {
  VARVE_TRY(sync_with_name(*file_, *directory_));
  dirty_ = is_new_file_ = false;
  return {};
}

void LogWriter::set_zero_ahead(std::uint64_t step_bytes) {
  constexpr std::uint64_t k_first_step_bytes = std::uint64_t{16} << 10;
  zero_ahead_bytes_ = step_bytes;
  zero_step_bytes_ = std::min(step_bytes, k_first_step_bytes);
}

void LogWriter::pause_zero_ahead(bool is_paused) {
  is_ahead_paused_ = is_paused;
  if (is_paused) {
    ahead_.reset();  // the log will pass the place at which its zeros would continue
  }
}

Result<void> LogWriter::limit_segments(const SegmentShape& shape) {
  shape_ = shape;
  earlier_bytes_ = 0;
  for (std::uint32_t number = 0; number < segment_ && ends_segments_early(); ++number) {
    VARVE_ASSIGN(const io::FileIdentity earlier, directory_->identity_of(segment_name(number)));
    earlier_bytes_ += earlier.allocated_bytes;
  }
  return {};
}

Result<void> LogWriter::finish_segment() { return close_segment(0); }

Result<void> LogWriter::close_segment(std::uint64_t min_file_bytes) {
  VARVE_TRY(settle_unlocked_sync());
  VARVE_TRY(write_pending());
  const std::uint64_t used = base_ + k_header_bytes;
  if (omits_holes()) {  // this also frees what was reserved past the file's end
    file_bytes_ = std::min(std::max(used, min_file_bytes), geometry_.segment_bytes);
    VARVE_TRY(file_->truncate(file_bytes_));
  } else if (file_bytes_ < geometry_.segment_bytes) {
    file_bytes_ = geometry_.segment_bytes;
    VARVE_TRY(file_->truncate(file_bytes_));
  }
  if (ends_segments_early() && used <= geometry_.segment_bytes) {
    base::Bytes marker;  // shows that the end is planned; a log that was resumed here may lack it
    append_marker(marker);
    VARVE_TRY(file_->write_at(marker, base_));
    if (reserved_end_ > used) {
      std::ignore = file_->punch_hole(used, reserved_end_ - used);  // at worst, space is wasted
    }
  }
  VARVE_TRY(file_->sync());
  dirty_ = false;
  is_new_file_ = false;
  return {};
}

// Section 6 step 4. The old segment is whole and durable before the new name exists.
Result<void> LogWriter::roll_over(std::uint64_t frame_bytes, NewSegment start) {
  VARVE_TRY(guarded([&] { return close_segment(file_bytes_); }));
  const std::uint64_t unused = std::max(std::exchange(reserved_end_, 0), base_) - base_;
  ahead_.reset();
  spare_.reset();
  auto created = open_new_segment(*directory_, segment_ + 1);
  if (!created) {
    // Unless the name exists, the log still ends in the old segment, as after a crash here.
    const auto found = directory_->identity_of(segment_name(segment_ + 1));
    poisoned_ = found || found.error().system_errno != ENOENT;
    return std::unexpected(std::move(created).error());
  }
  earlier_bytes_ += base_;
  VARVE_TRY(guarded([&]() -> Result<void> {
    VARVE_TRY(enter_segment(*std::move(created), segment_ + 1, frame_bytes));
    if (start == NewSegment::marker) {
      base::Bytes marker;
      append_marker(marker);
      VARVE_TRY(file_->write_at(marker, 0));
    }
    return sync_new_segment();
  }));
  if (unused != 0) {
    std::ignore = reserve(unused);  // the write reports a full disk
  }
  return {};
}

// Section 6 step 5.
Result<void> LogWriter::grow(std::uint64_t end) {
  const std::uint64_t wanted = std::min(end + k_header_bytes, geometry_.segment_bytes);
  if (file_bytes_ >= wanted) {
    return {};
  }
  const std::uint64_t target = omits_holes() ? wanted : geometry_.logical_bytes(wanted, true);
  VARVE_TRY(settle_unlocked_sync());
  VARVE_TRY(file_->truncate(target));
  if (!is_new_file_) {
    VARVE_TRY(file_->sync());
  }
  file_bytes_ = target;
  ahead_.reset();
  return {};
}

Result<void> LogWriter::fill_ahead(std::uint64_t end) {
  if (zero_ahead_bytes_ == 0 || is_ahead_paused_) {
    return {};
  }
  if (end - base_ >= k_large_write_bytes) {
    // The log passes the place at which the zeros would continue, and they would then overwrite it.
    ahead_.reset();
    set_zero_ahead(zero_ahead_bytes_);
    return {};
  }
  const std::uint64_t most = std::min(file_bytes_, limit_bytes());
  if (!ahead_) {
    // What stands at base_ is a marker: zeros begin behind it.
    ahead_.emplace(std::min(base_ + k_header_bytes, most), zero_step_bytes_, most);
  } else if (const std::uint64_t filled = ahead_->filled_bytes(); end + k_header_bytes > filled) {
    zero_step_bytes_ = std::min(2 * zero_step_bytes_, zero_ahead_bytes_);
    ahead_.emplace(filled, zero_step_bytes_, most);
  }
  return ahead_->reserve(*file_, std::min(end + k_header_bytes, most));
}

Result<void> LogWriter::write_pending() {
  if (pending_.empty()) {
    return {};
  }
  append_marker(pending_);
  auto written = write_frames(pending_);
  pending_.resize(written ? 0 : pending_.size() - k_header_bytes);
  return written;
}

Result<void> LogWriter::write_frames(base::ByteSpan frames_and_marker) {
  // Without a valid note, opening recognises the remains of only one unsynced write.
  if (dirty_ && committed_end_ && std::exchange(is_new_note_, false)) {
    VARVE_TRY(committed_end_->sync());
  }
  base::ByteSpan bytes = frames_and_marker.first(frames_and_marker.size() - k_header_bytes);
  const std::uint64_t end = base_ + bytes.size();
  VARVE_TRY(grow(end));
  VARVE_TRY(fill_ahead(end));
  if (end + k_header_bytes <= file_bytes_) {
    bytes = frames_and_marker;
  }
  VARVE_TRY(file_->write_at(bytes, base_));
  dirty_ = true;
  base_ = end;
  return {};
}

bool LogWriter::must_end_early(std::uint64_t frame_bytes) const {
  const bool outgrows_file = omits_holes() && end().offset != 0 &&
                             end().offset + frame_bytes + k_header_bytes > file_bytes_;
  return end().offset >= limit_bytes() || outgrows_file;
}

Result<LogPlace> LogWriter::add(base::ByteSpan frame) { return add(frame, true); }

Result<LogPlace> LogWriter::add_in_same_segment(base::ByteSpan frame) { return add(frame, false); }

Result<LogPlace> LogWriter::add(base::ByteSpan frame, bool may_end_early) {
  if (frame.size() > geometry_.segment_bytes) {
    return fail(ErrorCode::invalid_argument, "payload-size", "the frame is larger than a segment");
  }
  if (may_end_early && must_end_early(frame.size())) {
    VARVE_TRY(roll_over(frame.size()));
  }
  if (frame.size() > geometry_.segment_bytes - end().offset) {
    VARVE_TRY(roll_over(frame.size()));
  }
  return guarded([&]() -> Result<LogPlace> {
    const LogPlace place = end();
    const std::size_t at = pending_.size();
    pending_.insert(pending_.end(), frame.begin(), frame.end());
    last_seq_ = seq_of(next_seq_++, std::exchange(next_following_, 0));
    base::store_le(pending_.data() + at + k_seq_offset, last_seq_);
    if (pending_.size() >= k_max_pending_bytes) {
      VARVE_TRY(write_pending());
    }
    return place;
  });
}

Result<LogPlace> LogWriter::add_batch(FrameBatch& frames) {
  const std::uint64_t bytes = frames.bytes().size();
  VARVE_ASSERT(bytes + k_header_bytes <= geometry_.segment_bytes);
  if (must_end_early(bytes) || bytes + k_header_bytes > geometry_.segment_bytes - end().offset) {
    // If a power failure loses the batch's first sector, zeros there would look like damage.
    VARVE_TRY(roll_over(bytes, NewSegment::marker));
  }
  // Without the note, which a failed write has removed, opening would keep a part of the batch.
  if (!committed_end_ && !poisoned_) {
    VARVE_TRY(create_committed_end());
    if (!committed_end_) {
      return fail(ErrorCode::io, "write", "a batch needs this file, which cannot be written",
                  io::join(directory_->path(), k_committed_end_name));
    }
  }
  return guarded([&]() -> Result<LogPlace> {
    const LogPlace place = end();
    if (place == LogPlace()) {
      next_seq_ = 0;  // no earlier frame would show the count of a mark that a crash leaves alone
    }
    const base::ByteSpan sealed = frames.seal(next_seq_);
    next_seq_ += static_cast<std::uint32_t>(frames.count());
    if (bytes >= k_large_write_bytes) {
      VARVE_TRY(write_pending());
      VARVE_TRY(write_frames(sealed));
      return place;
    }
    pending_.insert(pending_.end(), frames.bytes().begin(), frames.bytes().end());
    if (pending_.size() >= k_max_pending_bytes) {
      VARVE_TRY(write_pending());
    }
    return place;
  });
}

Result<void> LogWriter::reserve(std::uint64_t frame_bytes) {
  const std::uint64_t length =
      std::min(pending_.size() + frame_bytes + k_header_bytes, geometry_.segment_bytes - base_);
  if (!poisoned_ && length != 0) {
    VARVE_TRY(file_->reserve(base_, length));
    reserved_end_ = std::max(reserved_end_, base_ + length);
  }
  return {};
}

Result<void> LogWriter::hold_descriptor(std::uint64_t frame_bytes) {
  const std::uint64_t last_bytes =
      std::min(limit_bytes(), omits_holes() ? file_bytes_ : geometry_.segment_bytes);
  if (spare_ || poisoned_ || end().offset + frame_bytes + k_header_bytes <= last_bytes) {
    return {};
  }
  auto spare = directory_->open_file(segment_name(segment_), io::OpenMode::read);
  if (spare) {
    spare_ = *std::move(spare);
  } else if (io::lacks_descriptors(spare.error())) {
    return std::unexpected(std::move(spare).error());
  }
  // The batch does not need this handle. If the fault concerns the log, its write reports it.
  return {};
}

Result<void> LogWriter::write() {
  return guarded([&] { return write_pending(); });
}

Result<void> LogWriter::sync() {
  return guarded([&]() -> Result<void> {
    VARVE_TRY(settle_unlocked_sync());
    VARVE_TRY(write_pending());
    if (dirty_) {
      if (std::exchange(is_new_file_, false)) {
        VARVE_TRY(file_->sync());
      } else {
        VARVE_TRY(file_->data_sync());
      }
      dirty_ = false;
      if (committed_end_) {
        return record_committed_end(end());
      }
    }
    return {};
  });
}

// 1. Note the end, which is all that this sync is known to cover.
// 2. Sync without the lock. No other sync of the segment may overlap this one or overtake its
//    outcome: after a failure, the next sync succeeds although the data is lost.
// 3. Whoever next needs the outcome under the lock takes it over, in settle_unlocked_sync().
Result<void> LogWriter::sync_unlocked(std::unique_lock<std::mutex>& held) {
  VARVE_ASSERT(held.owns_lock() && !unlocked_sync_end_);
  VARVE_TRY(write());
  const auto* const file = io::ability<io::ConcurrentSync>(*file_);
  if (file == nullptr || !dirty_ || is_new_file_) {
    return sync();
  }
  Result<void> synced;
  {
    const base::MutexLock running(unlocked_sync_mutex_);
    unlocked_sync_end_ = end();
    has_unlocked_sync_succeeded_ = false;
    held.unlock();
    synced = file->data_sync_concurrently();
    has_unlocked_sync_succeeded_ = synced.has_value();
  }
  held.lock();
  const Result<void> settled = await_sync();
  return synced ? settled : synced;
}

Result<void> LogWriter::await_sync() {
  return guarded([&] { return settle_unlocked_sync(); });
}

Result<void> LogWriter::settle_unlocked_sync() {
  const std::optional<LogPlace> covered = std::exchange(unlocked_sync_end_, std::nullopt);
  if (!covered) {
    return {};
  }
  if (const base::MutexLock ended(unlocked_sync_mutex_); !has_unlocked_sync_succeeded_) {
    return fail(ErrorCode::poisoned, "poisoned",
                "another thread's sync failed; reopen the arena to recover it", file_->path());
  }
  VARVE_ASSERT(covered->segment == segment_ && covered->offset <= base_);
  VARVE_TRY(io::check_after_sync(*file_));
  dirty_ = covered->offset != base_;
  if (committed_end_) {
    return record_committed_end(*covered);
  }
  return {};
}

// Not synced, as in the engine: a stale value is too small, which only delays readers.
Result<void> LogWriter::record_committed_end(LogPlace durable_end) {
  if (committed_end_ &&
      committed_end_->write_at(base::as_bytes(committed_end_bytes(durable_end)), 0)) {
    return {};
  }
  committed_end_.reset();
  return directory_->remove_file(k_committed_end_name);
}

Result<void> LogWriter::create_committed_end() {
  VARVE_ASSIGN(const auto note, directory_->open_file(k_committed_end_name, io::OpenMode::create));
  VARVE_TRY(io::take_after(*note, *directory_, segment_name(segment_), io::MadeFor::writing));
  VARVE_TRY(maintain_committed_end(false));
  VARVE_TRY(note->sync());
  return directory_->sync();
}

Result<void> LogWriter::begin_committed_end(Durability durability) {
  VARVE_ASSIGN(committed_end_,
               directory_->open_file(k_committed_end_name, io::OpenMode::create_exclusive));
  VARVE_TRY(
      io::take_after(*committed_end_, *directory_, segment_name(segment_), io::MadeFor::writing));
  VARVE_TRY(record_committed_end(end()));
  is_new_note_ = durability != Durability::synced;
  if (committed_end_ && !is_new_note_) {
    VARVE_TRY(committed_end_->sync());
  }
  return {};
}

Result<void> LogWriter::maintain_committed_end(bool is_current) {
  auto file = directory_->open_file(k_committed_end_name, io::OpenMode::read_write);
  if (!file) {
    return record_committed_end(end());
  }
  committed_end_ = *std::move(file);
  if (is_current) {
    return {};
  }
  VARVE_TRY(committed_end_->truncate(committed_end_bytes(end()).size()));
  dirty_ = true;  // an earlier writer may have left unsynced frames
  return sync();
}

}  // namespace varve::arena
