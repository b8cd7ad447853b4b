// SPDX-License-Identifier: MIT OR Apache-2.0
// The frames of one call, encoded by the caller's thread into one buffer, from which a large batch
// is written without another copy.
#pragma once

#include <cstdint>
#include <span>

#include "arena/codec/codec.hpp"
#include "base/compression.hpp"

namespace varve::arena {

class FrameBatch {
 public:
  enum class Compression : std::uint8_t {
    each,     // as the engine does
    sampled,  // after payloads that did not shrink, LZ4 is tried on few of the similar ones
  };

  // Makes room for frames with so many bytes.
  void reserve(std::size_t frame_bytes) { buffer_.reserve(frame_bytes + k_header_bytes); }
  // Adds the frame of a payload of 1..=k_max_payload_bytes bytes, with the seq 0.
  void add(base::ByteSpan payload, Compression compression);
  // Keeps the memory.
  void clear();

  std::size_t count() const { return count_; }
  base::ByteSpan bytes() const { return buffer_.span(); }
  // The frame that begins at this offset of bytes().
  base::ByteSpan frame_at(std::size_t offset) const {
    return bytes().subspan(offset, decode_header(buffer_.data() + offset).frame_bytes());
  }

  // Numbers the frames from `first_count` on, and marks them as one batch (codec/batch_mark.hpp).
  // Returns them with an end marker. The batch must not be empty.
  base::ByteSpan seal(std::uint32_t first_count);

 private:
  bool is_worth_compressing(std::size_t payload_bytes) const;

  base::Buffer buffer_;
  std::size_t count_ = 0;
  // The payloads since the last one that shrank, and the size of the last one that was tried.
  std::size_t unshrunk_ = 0;
  std::size_t tried_bytes_ = 0;
};

}  // namespace varve::arena
