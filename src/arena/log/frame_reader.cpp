// SPDX-License-Identifier: MIT OR Apache-2.0
#include "arena/log/frame_reader.hpp"

#include <algorithm>
#include <optional>

namespace varve::arena {

namespace {

constexpr std::size_t k_min_guessed_bytes = 512;
constexpr std::size_t k_max_guessed_bytes = std::size_t{16} << 10;

// The bytes of a file from one offset on, read as they are needed.
class FrameWindow {
 public:
  FrameWindow(const io::File& file, std::uint64_t offset, base::Buffer& data)
      : file_(file), offset_(offset), data_(data) {}

  bool has(std::size_t end) const { return end <= size_; }
  // Whether the bytes before `end` could be read. A read takes `ahead` more, and may move them all.
  bool load(std::size_t end, std::size_t ahead) {
    if (!has(end)) {
      data_.set_size(size_);
      std::byte* const bytes = data_.reserve(end + ahead);
      data_.set_size(0);
      size_ += file_.read_at({bytes + size_, end + ahead - size_}, offset_ + size_).value_or(0);
    }
    return has(end);
  }

  // Where the frame after `count` others begins. A corrupt length could lead exactly to a later
  // frame, so their seqs must be consecutive.
  std::optional<std::size_t> skip(std::uint64_t count) {
    constexpr std::size_t k_max_bytes = FrameReader::k_max_skipped_bytes;
    std::size_t at = 0;
    for (; count != 0; --count) {
      const FrameHeader header = decode_header(data_.data() + at);
      if (!is_frame_header(header, k_max_bytes - at)) {
        return std::nullopt;
      }
      at += header.frame_bytes();
      if (!load(at + k_header_bytes, k_max_bytes - at) ||
          !seq_follows(header.seq, decode_header(data_.data() + at).seq)) {
        return std::nullopt;
      }
    }
    return at;
  }

 private:
  const io::File& file_;
  std::uint64_t offset_;
  base::Buffer& data_;
  std::size_t size_ = 0;
};

}  // namespace

std::span<const Record> FrameReader::read(const io::File& file, const Geometry& geometry,
                                          const Request& request) {
  const auto& [from, skip, limit, batch_bytes, end_offset] = request;
  const std::uint64_t segment_bytes = geometry.segment_bytes;
  const std::uint64_t offset = from.offset % segment_bytes;
  // Frames tend to be like the last one.
  const std::size_t guess = last_header_.frame_bytes() + last_header_.frame_bytes() / 4;
  const std::size_t ahead = limit == 1 ? std::clamp(guess, k_min_guessed_bytes, k_max_guessed_bytes)
                                       : std::min(batch_bytes, k_max_batch_bytes);
  FrameWindow window(file, offset, data_);
  const bool loaded =
      window.load(k_header_bytes, std::min(skip * guess, k_max_skipped_bytes) + ahead);
  const auto begin = loaded ? window.skip(skip) : std::nullopt;
  if (!begin) {
    return {};
  }
  records_.clear();
  window_offset_ = from.offset;
  std::size_t at = *begin;
  for (std::size_t used = 0; records_.size() < limit && window.has(at + k_header_bytes);) {
    const FrameHeader header = decode_header(data_.data() + at);
    const std::size_t end = at + header.frame_bytes();
    const std::size_t needed = used + (header.compressed() ? header.raw_len : 0);
    if (used == 0 && header.compressed() && limit != 1) {
      room_.reserve(k_max_batch_bytes);
    }
    // Only the first frame may grow the buffers further, since payloads point into them.
    const bool present =
        from.offset + at < end_offset &&
        is_frame_header(header, segment_bytes - std::min(segment_bytes, offset + at)) &&
        (records_.empty() ? window.load(end, 0) : window.has(end) && needed <= room_.capacity());
    base::ByteSpan payload;
    if (!present || check_planned(
                        header, {data_.data() + at + k_header_bytes, header.comp_len},
                        [&] { return room_.reserve(needed) + used; }, payload)) {
      break;
    }
    records_.push_back(record_at({from.generation, from.offset + at}, header, payload));
    last_header_ = header;
    at = end;
    used = needed;
  }
  return records_;
}

Result<UnitCheck> FrameReader::check(const SegmentImage& image, std::uint64_t offset) {
  VARVE_ASSIGN(const UnitCheck unit, check_at(image, offset, data_, room_));
  if (unit.kind == UnitKind::frame) {
    last_header_ = unit.header;
  }
  return unit;
}

}  // namespace varve::arena
