// SPDX-License-Identifier: MIT OR Apache-2.0
#include "jss/read/frame_probe.hpp"

#include <algorithm>

#include "base/assert.hpp"
#include "base/compression.hpp"
#include "jss/codec/frame_prefix.hpp"

namespace varve::jss {

namespace {

constexpr std::uint64_t k_zstd_max_header_bytes = 18;
constexpr std::uint64_t k_zstd_block_header_bytes = 3;
constexpr std::uint64_t k_zstd_checksum_bytes = 4;
// The descriptors of a frame with a window of 128 KiB, and neither a size nor a checksum.
constexpr std::uint16_t k_one_block_descriptors = 0x3800;
constexpr std::size_t k_max_probe_bytes = 64;
constexpr std::uint64_t k_long_step_bytes = 1024;

enum : std::uint32_t { k_block_run = 1, k_block_compressed = 2 };

}  // namespace

Result<const std::byte*> WindowReader::read(std::uint64_t offset, std::size_t count) {
  VARVE_ASSERT(count <= k_max_probe_bytes && offset + count <= file_.size());
  if (offset < begin_ || offset + count > begin_ + filled_) {
    // One long step suggests another, which would waste the rest of a full window.
    const std::size_t wanted =
        offset > begin_ + filled_ + k_long_step_bytes ? k_max_probe_bytes : window_.size();
    filled_ = 0;
    const auto n = static_cast<std::size_t>(std::min<std::uint64_t>(wanted, file_.size() - offset));
    VARVE_TRY(file_.read(std::span(window_).first(n), offset));
    begin_ = offset;
    filled_ = n;
  }
  return window_.data() + (offset - begin_);
}

Result<FrameExtent> probe_frame(WindowReader& reader, std::uint64_t offset, std::uint64_t end,
                                std::uint64_t& budget) {
  FrameExtent extent;
  const std::uint64_t left = end - offset;
  const auto header_room = static_cast<std::size_t>(std::min(left, k_zstd_max_header_bytes));
  if (header_room < k_zstd_magic_bytes) {
    return extent;
  }
  VARVE_ASSIGN(const std::byte* const start, reader.read(offset, header_room));
  if (base::u32le(start) != k_zstd_magic) {
    return extent;
  }
  const auto header = base::zstd_frame_header({start, header_room});
  extent.kind = header || header_room == k_zstd_max_header_bytes ? FrameExtent::Kind::malformed
                                                                 : FrameExtent::Kind::runs_out;
  if (!header) {
    return extent;
  }
  extent.has_checksum = header->has_checksum;
  std::uint64_t at = offset + header->header_bytes;
  for (bool last = false; !last;) {
    if (budget == 0) {
      return extent;
    }
    --budget;
    extent.kind = FrameExtent::Kind::runs_out;
    if (end - at < k_zstd_block_header_bytes) {
      return extent;
    }
    VARVE_ASSIGN(const std::byte* const p, reader.read(at, k_zstd_block_header_bytes));
    const std::uint32_t block = std::uint32_t{base::u8(p[0])} | std::uint32_t{base::u8(p[1])} << 8 |
                                std::uint32_t{base::u8(p[2])} << 16;
    last = (block & 1) != 0;
    const std::uint32_t type = (block >> 1) & 3;
    const std::uint32_t size = block >> 3;
    extent.kind = FrameExtent::Kind::malformed;
    if (type > k_block_compressed || (type != k_block_run && size > k_zstd_max_block_bytes)) {
      return extent;
    }
    at += k_zstd_block_header_bytes;
    extent.most_content_bytes += type == k_block_compressed ? k_zstd_max_block_bytes : size;
    const std::uint64_t stored = type == k_block_run ? 1 : size;
    extent.kind = FrameExtent::Kind::runs_out;
    if (stored > end - at) {
      return extent;
    }
    at += stored;
  }
  const std::uint64_t tail = header->has_checksum ? k_zstd_checksum_bytes : 0;
  if (tail > end - at) {
    return extent;
  }
  extent.kind = FrameExtent::Kind::complete;
  extent.bytes = at + tail - offset;
  return extent;
}

Result<std::optional<std::uint64_t>> agreed_frame(WindowReader& reader, std::uint64_t offset,
                                                  std::uint64_t end, std::uint64_t& budget) {
  if (end - offset < k_least_frame_bytes) {
    return std::nullopt;
  }
  VARVE_ASSIGN(const std::byte* const p, reader.read(offset, k_length_prefix_bytes));
  const std::uint64_t prefix = base::u64le(p);
  VARVE_ASSIGN(const FrameExtent extent,
               probe_frame(reader, offset + k_length_prefix_bytes, end, budget));
  const bool agreed = extent.kind == FrameExtent::Kind::complete && extent.bytes == prefix;
  return agreed ? std::optional(prefix) : std::nullopt;
}

Result<base::Bytes> first_zstd_block(const SegmentFile& file, std::uint64_t offset,
                                     std::uint64_t max_bytes) {
  base::Bytes frame;
  std::array<std::byte, k_zstd_max_header_bytes + sizeof(std::uint32_t)> start{};
  if (max_bytes < start.size()) {
    return frame;
  }
  VARVE_TRY(file.read(start, offset));
  const auto header = base::zstd_frame_header(start);
  if (!header) {
    return frame;
  }
  const std::uint32_t block = base::u32le(start.data() + header->header_bytes) & 0xFFFFFF;
  const std::size_t bytes = k_zstd_block_header_bytes + (block >> 3);
  if (header->header_bytes + bytes > max_bytes) {
    return frame;
  }
  base::ByteWriter writer(frame);
  writer.u32le(k_zstd_magic);
  writer.u16le(k_one_block_descriptors);
  writer.zeros(bytes);
  const auto copy = std::span(frame).last(bytes);
  VARVE_TRY(file.read(copy, offset + header->header_bytes));
  copy.front() |= std::byte{1};  // it is now the last block
  return frame;
}

}  // namespace varve::jss
