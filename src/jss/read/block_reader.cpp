// SPDX-License-Identifier: MIT OR Apache-2.0
#include "jss/read/block_reader.hpp"

#include <algorithm>
#include <array>
#include <string>
#include <string_view>

#include "base/checksum.hpp"
#include "jss/codec/newer_block.hpp"

namespace varve::jss {

namespace {

// Marks a frame that was not read because it is above the memory limit.
constexpr const char* k_frame_too_large = "frame-too-large";

std::string describe(std::string_view word) {
  if (word == k_frame_corrupt) {
    return "the frame cannot be decompressed, or its content checksum does not match";
  }
  if (word == k_frame_trailing) {
    return "the frame ends before its declared length";
  }
  if (word == k_frame_over_cap) {
    return "the decompressed frame would exceed the maximum block size";
  }
  if (word == k_body_kind) {
    return "a row has a kind outside 1 to 7";
  }
  return "the decompressed block is invalid: " + std::string(word);
}

Finding decode_finding(const SegmentFile& file, const FrameRef& frame, std::uint64_t index,
                       const Fault& fault, bool above_limit) {
  Finding finding = make_finding(k_decode, k_stage_decode, file.name(), frame.offset,
                                 frame.end() - frame.offset, "block", describe(fault.word));
  finding.index = index;
  finding.expected = fault.expected;
  finding.actual = fault.actual;
  if (above_limit) {
    finding.code = "limit";
    finding.verdict = Verdict::unknown;
    finding.message = "the block exceeds the memory limit; raise --max-memory";
  }
  return finding;
}

}  // namespace

std::uint64_t frame_stamp(const FrameRef& frame, base::ByteSpan end_of_frame) {
  std::array<std::byte, sizeof(std::uint64_t)> last{};
  std::ranges::copy(end_of_frame.last(std::min(last.size(), end_of_frame.size())), last.begin());
  return base::u64le(last.data()) ^ frame.end();
}

Result<std::uint64_t> read_frame_stamp(const SegmentFile& file, const FrameRef& frame) {
  base::Bytes last(std::min<std::size_t>(sizeof(std::uint64_t), frame.frame_bytes));
  VARVE_TRY(file.read(last, frame.end() - last.size()));
  return frame_stamp(frame, last);
}

Result<std::optional<Fault>> BlockReader::attempt(const SegmentFile& file, const FrameRef& frame,
                                                  Block& block) {
  if (frame.frame_bytes > max_memory_bytes_) {
    return std::optional(Fault{k_frame_too_large, 0, Number::decimal(max_memory_bytes_),
                               Number::decimal(frame.frame_bytes)});
  }
  if (memory_.size() < frame.frame_bytes) {
    memory_.resize(static_cast<std::size_t>(frame.frame_bytes));
  }
  const auto bytes = std::span(memory_).first(static_cast<std::size_t>(frame.frame_bytes));
  VARVE_TRY(file.read(bytes, frame.zstd_offset()));
  frame_ = bytes;
  return decoder_.decode(frame_, max_memory_bytes_, block);
}

bool BlockReader::read_prefix(const SegmentFile& file, const IndexEntry& entry, FramePrefix prefix,
                              LastColumn last, Block& block) {
  // A block above the memory limit is refused with or without an index.
  if (prefix.bytes == 0 ||
      std::max(entry.compressed_size, entry.uncompressed_size) > max_memory_bytes_) {
    return false;
  }
  frame_ = {};
  memory_.resize(std::max<std::size_t>(memory_.size(), prefix.bytes));
  const auto bytes = std::span(memory_).first(prefix.bytes);
  return file.read(bytes, entry.offset + k_length_prefix_bytes) &&
         base::crc32c(bytes) == prefix.crc &&
         decode_prefix(bytes, last, max_memory_bytes_, decoder_, block);
}

Result<std::optional<Finding>> BlockReader::read(const OpenSegment& segment, const FrameRef& frame,
                                                 std::uint64_t index, Block& block) {
  const SegmentFile& file = *segment.file;
  VARVE_ASSIGN(std::optional<Fault> fault, attempt(file, frame, block));
  if (!fault) {
    return std::optional<Finding>();
  }
  VARVE_TRY(file.still_whole());
  if (segment.head.state == SegmentState::active) {
    VARVE_ASSIGN(const bool touched, file.touched());
    if (touched) {
      VARVE_ASSIGN(fault, attempt(file, frame, block));
      if (!fault) {
        return std::optional<Finding>();
      }
    }
  }
  const bool over = std::string_view(fault->word) == k_frame_over_cap;
  const bool above_limit = std::string_view(fault->word) == k_frame_too_large ||
                           (over && max_memory_bytes_ < k_max_body_bytes);
  Finding finding = decode_finding(file, frame, index, *fault, above_limit);
  if (is_newer_block(*fault, frame_, block)) {
    block.columns = {};
    finding.verdict = Verdict::unknown;
    finding.is_newer = true;
    finding.message = k_newer_block_text;
  }
  return std::optional(std::move(finding));
}

}  // namespace varve::jss
