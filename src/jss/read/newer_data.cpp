// SPDX-License-Identifier: MIT OR Apache-2.0
#include "jss/read/newer_data.hpp"

#include <algorithm>
#include <array>

#include "base/compression.hpp"
#include "base/format.hpp"
#include "base/reasons.hpp"
#include "jss/codec/footer.hpp"
#include "jss/codec/newer_block.hpp"
#include "model/newer_data.hpp"

namespace varve::jss {

Error newer_block_error(const SegmentFile& file, std::uint64_t offset, std::uint64_t length) {
  Error error = file.damage(offset, length, "block", reasons::k_newer_data,
                            base::format("{}; {}", k_newer_block_text, model::k_newer_data_advice));
  error.code = ErrorCode::unsupported;
  return error;
}

Result<bool> has_matching_checksums(const SegmentFile& file, const SegmentHead& head,
                                    std::uint64_t max_memory_bytes, bool is_quick) {
  if (!head.layout_holds) {
    return false;
  }
  VARVE_ASSIGN(const std::uint64_t computed, metadata_checksum(file, head));
  if (computed != head.header.checksum) {
    return false;
  }
  FrameDecoder decoder;
  base::Bytes frame;
  base::Buffer body;
  const std::uint64_t end = is_quick ? k_first_frame_offset : head.header.footer_offset;
  for (std::uint64_t at = k_first_frame_offset; at < end; at += frame.size()) {
    std::array<std::byte, k_length_prefix_bytes> prefix{};
    if (end - at < prefix.size()) {
      return false;
    }
    VARVE_TRY(file.read(prefix, at));
    at += prefix.size();
    const std::uint64_t frame_bytes = base::u64le(prefix.data());
    if (frame_bytes > std::min(end - at, max_memory_bytes)) {
      return false;
    }
    frame.resize(frame_bytes);
    VARVE_TRY(file.read(frame, at));
    if (const auto header = base::zstd_frame_header(frame);
        !header || !header->has_checksum || decoder.decompress(frame, max_memory_bytes, body)) {
      return false;
    }
  }
  return true;
}

}  // namespace varve::jss
