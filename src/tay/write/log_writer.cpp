// SPDX-License-Identifier: MIT OR Apache-2.0
#include "tay/write/log_writer.hpp"

#include <algorithm>
#include <cerrno>
#include <utility>

#include "base/checksum.hpp"
#include "io/disk_reserve.hpp"
#include "io/group_commit.hpp"
#include "tay/codec/record.hpp"
#include "tay/read/refusal.hpp"

namespace varve::tay {

namespace {

constexpr std::uint64_t k_reserve_block_bytes = 4096;
constexpr std::uint64_t k_max_reserve_ahead_bytes = std::uint64_t{1} << 20;

std::unexpected<Error> exhausted(const char* word, const char* message) {
  return fail(ErrorCode::limit, word, message);
}

std::unexpected<Error> changed(const io::File& file, const char* message) {
  return fail(ErrorCode::locked, "owner_lost", message, file.path());
}

}  // namespace

LogWriter::LogWriter(Ownership owner, const PhysicalFacts& facts, std::unique_ptr<io::File> active,
                     const LogWriterOptions& options)
    : owner_(std::move(owner)),
      options_(options),
      manifest_(facts.manifest),
      verified_(facts.segments),
      active_(std::move(active)) {
  if (options_.environment == nullptr) {
    options_.environment = &io::system_environment();
  }
  const Segment& highest = facts.segments.back();
  identity_ = highest.identity;
  header_ = *highest.header;
  name_ = segment_name(header_.segment_id);
  size_ = highest.bytes();
  count_ = highest.records;
  crc_ = highest.crc;
  earlier_bytes_ = facts.segment_bytes() - size_;
  written_sequence_ = facts.totals.next_sequence;
  plan_from_here();
}

void LogWriter::plan_from_here() {
  waiting_.clear();
  runs_.clear();
  next_sequence_ = written_sequence_;
  planned_id_ = header_.segment_id;
  planned_size_ = size_;
  planned_count_ = count_;
  planned_earlier_bytes_ = earlier_bytes_;
}

void LogWriter::note_durable_end() {
  if (options_.notes_end && !unsynced_) {
    end_note_.update(owner_.root(), {header_.store_id, manifest_ ? manifest_->epoch_id : Id{},
                                     header_.segment_id, written_sequence_ - 1});
  }
}

std::uint64_t LogWriter::history_bytes() const { return planned_earlier_bytes_ + planned_size_; }

ByteSpan LogWriter::waiting_from(std::uint64_t segment_id, std::uint64_t offset) const {
  std::uint64_t id = header_.segment_id;
  for (const Run& run : runs_) {
    id += run.rotate_before ? 1 : 0;
    const std::uint64_t begin = run.rotate_before ? k_header_bytes : size_;
    if (id == segment_id && offset >= begin) {
      return ByteSpan(waiting_).subspan(run.begin + (offset - begin));
    }
  }
  return {};
}

std::string LogWriter::segments_path() const {
  return (manifest_ ? epoch_path(manifest_->epoch_id) + '/' : "") + std::string(k_segments_name);
}

void LogWriter::poison(Error& error) {
  if (!error.message.empty()) {
    error.message += "; ";
  }
  error.message +=
      "the outcome is unknown and the batch may be partly written; reopen the store and check its "
      "last record";
  poison_ = error;
  waiting_.clear();
  runs_.clear();
}

std::unexpected<Error> LogWriter::poisoned() const {
  return fail(ErrorCode::poisoned, "poisoned",
              "an earlier write failed (" + poison_->text() +
                  "); reopen the store and check its last record",
              poison_->path);
}

bool LogWriter::rotates(std::uint64_t frame_bytes) const {
  return planned_count_ > 0 &&
         planned_size_ + frame_bytes + k_footer_bytes > options_.rotation_bytes;
}

Result<RecordPlace> LogWriter::plan(std::size_t payload_bytes) const {
  if (poison_) {
    return poisoned();
  }
  if (next_sequence_ == 0 || !active_) {
    return exhausted("sequence_exhausted", "the store has used all its sequence numbers");
  }
  if (payload_bytes > k_max_payload_bytes) {
    return fail(ErrorCode::invalid_argument, "payload_length_exceeds_format",
                "a record's payload must not exceed 16777216 bytes");
  }
  RecordPlace place;
  place.sequence = next_sequence_;
  place.segment_id = planned_id_;
  place.offset = planned_size_;
  place.frame_bytes = static_cast<std::uint32_t>(k_record_frame_bytes + payload_bytes);
  if (rotates(place.frame_bytes)) {
    if (planned_id_ == k_u64_max) {
      return exhausted("segment_ids_exhausted",
                       "the active segment is full and no segment can follow it");
    }
    ++place.segment_id;
    place.offset = k_header_bytes;
  }
  return place;
}

Result<RecordPlace> LogWriter::add(std::uint8_t type, std::uint8_t schema, ByteSpan payload) {
  VARVE_ASSIGN(const RecordPlace place, plan(payload.size()));
  const std::size_t begin = waiting_.size();
  if (const auto fault = encode_record(type, schema, place.sequence, payload, waiting_)) {
    return fail(ErrorCode::invalid_argument, fault->word,
                "the format does not allow this type, schema or size");
  }
  const bool rotates_before = place.segment_id != planned_id_;
  if (rotates_before) {
    planned_earlier_bytes_ += planned_size_ + k_footer_bytes;
    planned_id_ = place.segment_id;
    planned_size_ = k_header_bytes;
    planned_count_ = 0;
  }
  if (rotates_before || runs_.empty()) {
    runs_.push_back({begin, 0, rotates_before});
  }
  ++runs_.back().count;
  ++planned_count_;
  planned_size_ += place.frame_bytes;
  ++next_sequence_;  // 0 behind the last one there is
  return place;
}

// The paths still lead to what is held, and the active segment ends at `end`.
Result<void> LogWriter::check_place(std::uint64_t end) const {
  VARVE_TRY(owner_.check());
  VARVE_ASSIGN(const io::FileIdentity now, owner_.segments()->identity_of(name_));
  if (!now.same_object(identity_) || now.links != 1) {
    return changed(*active_, "the active segment was replaced after it was opened");
  }
  return check_size(now, end);
}

Result<void> LogWriter::check_size(const io::FileIdentity& now, std::uint64_t end) const {
  if (now.size_bytes != end) {
    return changed(*active_, "another process changed the size of the active segment");
  }
  return {};
}

// A partial write could never be repaired, because the format forbids truncation. So the space up
// to `end` is reserved first. Reserving up to an eighth more keeps the call off most commits.
Result<void> LogWriter::reserve(std::uint64_t end) {
  if (end <= reserved_end_) {
    return {};
  }
  const std::uint64_t ahead = end + std::min(end / 8, k_max_reserve_ahead_bytes);
  const std::uint64_t blocks = (ahead + k_reserve_block_bytes - 1) / k_reserve_block_bytes;
  std::uint64_t wanted =
      std::max(end, std::min(blocks * k_reserve_block_bytes, options_.rotation_bytes));
  auto reserved = active_->reserve(size_, wanted - size_);
  if (!reserved && wanted > end && reserved.error().system_errno != EIO) {
    wanted = end;  // the write itself may still fit
    reserved = active_->reserve(size_, wanted - size_);
  }
  if (!reserved) {
    reserved.error().message += "; the log was left intact";
    return std::unexpected(
        io::explain_full_disk(std::move(reserved).error(), owner_.root(), end - size_));
  }
  reserved_end_ = wanted;
  return {};
}

Result<void> LogWriter::claim(const RecordPlace& place, std::uint64_t headroom_bytes) {
  if (place.segment_id != header_.segment_id) {
    return {};
  }
  const std::uint64_t end = place.offset + place.frame_bytes;
  return reserve(std::max(end, std::min(end + headroom_bytes, options_.rotation_bytes)));
}

// One write at the known end, read back, and made durable with `sync`.
Result<void> LogWriter::write_verified(ByteSpan bytes, bool sync) {
  const std::uint64_t end = size_ + bytes.size();
  VARVE_TRY(check_place(size_));
  VARVE_TRY(reserve(end));
  VARVE_TRY(io::commit_bytes(*active_, bytes, size_, {.read_back = true, .sync = false}));
  unsynced_ = true;
  if (sync) {
    VARVE_ASSIGN(const io::FileIdentity now, active_->identity());
    VARVE_TRY(check_size(now, end));
    VARVE_TRY(active_->sync());
    unsynced_ = false;
  }
  return check_place(end);
}

Result<void> LogWriter::write_run(const Run& run, std::size_t end, bool sync) {
  const ByteSpan bytes = ByteSpan(waiting_).subspan(run.begin, end - run.begin);
  VARVE_TRY(write_verified(bytes, sync));
  crc_ = base::crc32c(bytes, crc_);
  size_ += bytes.size();
  count_ += run.count;
  written_sequence_ += run.count;
  note_durable_end();
  return {};
}

Result<void> LogWriter::write_waiting(bool sync) {
  if (const auto& sync_side_files = owner_.side_file_sync()) {
    VARVE_TRY(sync_side_files());
  }
  for (std::size_t i = 0; i < runs_.size(); ++i) {
    if (runs_[i].rotate_before) {
      VARVE_TRY(seal_active());
      VARVE_TRY(begin_next());
    }
    VARVE_TRY(
        write_run(runs_[i], i + 1 < runs_.size() ? runs_[i + 1].begin : waiting_.size(), sync));
  }
  plan_from_here();
  return {};
}

Result<void> LogWriter::commit(bool sync) {
  return guarded([&] { return write_waiting(sync); });
}

Result<void> LogWriter::sync() {
  if (!active_ || !unsynced_) {
    return poison_ ? Result<void>(poisoned()) : Result<void>();
  }
  return guarded([&]() -> Result<void> {
    VARVE_TRY(active_->sync());
    unsynced_ = false;
    VARVE_TRY(check_place(size_));
    note_durable_end();
    return {};
  });
}

}  // namespace varve::tay
