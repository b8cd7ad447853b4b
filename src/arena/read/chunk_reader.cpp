// SPDX-License-Identifier: MIT OR Apache-2.0
#include "arena/read/chunk_reader.hpp"

#include <algorithm>

namespace varve::arena {

namespace {

// What the frames of one chunk may come to when decompressed, unless one frame alone is larger.
constexpr std::uint64_t k_chunk_payload_bytes = std::uint64_t{4} << 20;
constexpr std::size_t k_ahead_bytes = 1024;

}  // namespace

// Makes the bytes of the image up to `end` present in the chunk.
Result<void> ChunkReader::extend(RawChunk& chunk, std::uint64_t end) {
  const std::size_t have = chunk.bytes.size();
  const auto want = static_cast<std::size_t>(end - chunk.begin);
  if (want <= have) {
    return {};
  }
  chunk.bytes.reserve(want);
  chunk.bytes.set_size(want);
  return image_.read({chunk.bytes.data() + have, want - have}, chunk.begin + have);
}

// Behind damage anything may stand, and each few bytes may claim to be a frame of 50 MiB. What is
// read for a bad header must be little beside what was good since the damage.
std::uint64_t ChunkReader::trusted_bytes() const {
  constexpr std::uint64_t k_little_bytes = 4096;
  constexpr std::uint64_t k_part = 16;
  const std::uint64_t good_bytes = start_.bytes_before + position_ - start_.offset;
  return start_.behind_damage ? std::min(max_unit_bytes_, k_little_bytes + good_bytes / k_part)
                              : max_unit_bytes_;
}

Result<bool> ChunkReader::next(RawChunk& chunk) {
  chunk.begin = position_;
  chunk.bytes.set_size(0);
  chunk.frames.clear();
  chunk.first_frame = planned_;
  chunk.end.reset();
  if (over_) {
    return false;
  }
  const std::uint64_t logical = image_.logical_bytes();
  // Of the zeros behind the end of the file only a header is looked at.
  const std::uint64_t stored = std::max(image_.stored_bytes(), chunk.begin) + k_header_bytes;
  const std::uint64_t ahead = std::min({chunk.begin + chunk_bytes_, stored, logical});
  chunk_bytes_ = std::min(2 * chunk_bytes_, k_chunk_bytes);
  const std::uint64_t trusted = trusted_bytes();
  std::uint64_t payload_bytes = 0;
  for (;;) {
    const auto finish = [&](const HeaderCheck& check) {
      chunk.end = RunEnd{check.kind, position_, check.header, check.fault, planned_};
      over_ = true;
      return true;
    };
    const std::uint64_t room = logical - std::min(position_, logical);
    if (room < k_header_bytes) {
      return finish({});
    }
    if (position_ + k_header_bytes > chunk.begin + chunk.bytes.size()) {
      if (position_ + k_header_bytes > ahead && !chunk.frames.empty()) {
        return true;
      }
      VARVE_TRY(extend(chunk, std::max(ahead, position_ + k_header_bytes)));
    }
    const std::byte* bytes = chunk.bytes.data() + (position_ - chunk.begin);
    __builtin_prefetch(bytes + k_ahead_bytes);  // where the next header is depends on this one
    const FrameHeader header = decode_header(bytes);
    const std::uint64_t most = position_ == start_.offset ? max_unit_bytes_ : trusted;
    if (!is_frame_header(header, room) || position_ >= horizon_ || header.claimed_bytes() > most) {
      HeaderCheck check = check_header(header, room);
      if (position_ >= horizon_ &&
          (check.kind == UnitKind::frame || check.kind == UnitKind::invalid)) {
        check.kind = UnitKind::marker;  // what stood here when the reading began
      }
      if (check.kind != UnitKind::frame || header.claimed_bytes() > most) {
        return finish(check);
      }
    }
    payload_bytes += header.raw_len;
    if (!chunk.frames.empty() && payload_bytes > k_chunk_payload_bytes) {
      return true;
    }
    VARVE_TRY(extend(chunk, position_ + header.frame_bytes()));
    chunk.frames.push_back({position_, header});
    ++planned_;
    position_ += header.frame_bytes();
  }
}

}  // namespace varve::arena
