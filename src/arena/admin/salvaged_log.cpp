// SPDX-License-Identifier: MIT OR Apache-2.0
#include "arena/admin/salvaged_log.hpp"

#include <array>

#include "arena/admin/salvage_files.hpp"
#include "arena/log/losses.hpp"
#include "arena/read/side_files.hpp"
#include "io/hard_link.hpp"

namespace varve::arena {

SalvagedLog::SalvagedLog(io::FileSystem& files, const StoreMap& map,
                         std::unique_ptr<io::Directory> arena)
    : files_(files), map_(map), arena_(std::move(arena)) {
  if (is_kept_without_holes(map)) {
    shape_ = {map.geometry.segment_bytes - k_header_bytes, true};
  }
}

Result<std::unique_ptr<SalvagedLog>> SalvagedLog::create(io::FileSystem& files, const StoreMap& map,
                                                         const std::string& path) {
  VARVE_ASSIGN(auto arena, files.make_directories(path));
  if (salvage_nests_log(map)) {
    VARVE_TRY(arena->make_directory(k_arena_directory, 0700));
    VARVE_TRY(arena->sync());
    VARVE_ASSIGN(arena, arena->open_directory(k_arena_directory));
  }
  VARVE_TRY(write_salvaged_manifest(map, *arena));
  VARVE_TRY(arena->sync());
  return std::unique_ptr<SalvagedLog>(new SalvagedLog(files, map, std::move(arena)));
}

// Whether the log so far can end its segment before one that starts with `seq`.
bool SalvagedLog::can_precede(std::uint32_t seq) const {
  if (!writer_) {
    return next_segment_ == 0 || seq == next_seq_ || seq == 0;
  }
  const std::uint64_t size = std::min(map_.geometry.segment_bytes, shape_.limit_bytes(0));
  const std::uint64_t end = writer_->end().offset + held_.size();
  // The only frame of a segment must continue the previous segment too.
  const bool seq_fits = writer_->end().offset != 0 || writer_->next_seq() + 1 == seq;
  return seq_fits && end <= size && (!salvage_nests_log(map_) || end + k_max_frame_bytes > size);
}

Result<void> SalvagedLog::begin_segment(std::size_t position, const SegmentImage& image,
                                        bool is_intact) {
  const SegmentFile& old = map_.segments[position];
  linked_ = false;
  // A writer extends a trimmed segment in place, unless it is a bare log's.
  if (!is_intact || map_.is_final(position) ||
      (salvage_nests_log(map_) && !map_.geometry.is_full_length(old.file_bytes, false))) {
    return {};
  }
  if (map_.store_is_arena) {  // without its marker, a short segment would seem to have lost its end
    std::array<std::byte, k_header_bytes> raw{};
    VARVE_ASSIGN(const auto last, image.last_nonzero(0));
    const std::uint64_t end = std::max(last.value_or(0) + 1, k_header_bytes) - k_header_bytes;
    VARVE_TRY(image.read(raw, end));
    if (end < early_bytes_of(map_.geometry.segment_bytes) &&
        check_header(decode_header(raw.data()), k_header_bytes).kind != UnitKind::marker) {
      return {};
    }
  }
  VARVE_ASSIGN(const SeqRun seqs, leading_seqs(image));
  const std::uint32_t number = writer_ ? writer_->end().segment + 1 : next_segment_;
  linked_ = seqs.frames != 0 && can_precede(seqs.first) &&
            io::hard_link(*map_.live, old.name, *arena_, segment_name(number));
  if (!linked_) {
    return {};
  }
  next_segment_ = number + 1;
  if (writer_) {
    if (seqs.first != 0) {
      writer_->set_next_seq(seqs.first - 1);
    }
    VARVE_TRY(write_held());
    VARVE_TRY(writer_->finish_segment());
    writer_.reset();
  }
  return {};
}

Result<void> SalvagedLog::write_held() {
  if (!writer_) {
    VARVE_ASSIGN(auto directory, files_.open_directory(arena_->path()));
    VARVE_ASSIGN(writer_,
                 LogWriter::begin(std::move(directory), map_.geometry, next_segment_, shape_));
    writer_->set_next_seq(next_seq_);
  }
  if (!held_.empty()) {
    VARVE_TRY(writer_->add(held_));
    held_.clear();
  }
  return {};
}

Result<void> SalvagedLog::add(const FrameHeader& header, base::ByteSpan data) {
  if (linked_) {
    next_seq_ = header.seq + 1;
    return {};
  }
  VARVE_TRY(write_held());
  append_stored_frame(header, data, held_);
  return {};
}

Result<void> SalvagedLog::finish() {
  VARVE_TRY(write_held());  // a new last segment also makes the links durable
  return shape_.without_holes ? writer_->finish_segment() : writer_->sync();
}

}  // namespace varve::arena
