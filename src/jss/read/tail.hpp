// SPDX-License-Identifier: MIT OR Apache-2.0
// What the bytes behind the last frame are (section 14.2), and the search for frames behind a hurt
// place.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <unordered_map>

#include "jss/codec/block.hpp"
#include "jss/read/frame_probe.hpp"
#include "jss/read/segment_file.hpp"
#include "jss/read/walker.hpp"

namespace varve::jss {

// The effort that all searches in one file may take together: hostile bytes can hold a magic at
// every place, each followed by long chains of zstd blocks. What is proven is not charged, so that
// a file with many hurt places is read to its end.
struct HuntBudget {
  std::uint64_t blocks;        // zstd block headers looked at
  std::uint64_t decode_bytes;  // read and made by decoding what then is no block
  explicit HuntBudget(std::uint64_t bytes)
      : blocks((std::uint64_t{1} << 24) + bytes),
        decode_bytes((std::uint64_t{2} << 30) + 16 * bytes) {}
  // False if the frame would cost more than is left.
  bool take(const FrameExtent& frame) {
    const std::uint64_t cost = 4096 + frame.bytes + frame.most_content_bytes;
    const bool enough = cost <= decode_bytes;
    decode_bytes -= enough ? cost : 0;
    return enough;
  }
};

// Decodes single frames of a file where the walk needs proof, into memory that is used again.
class FrameProver {
 public:
  FrameProver(const SegmentFile& file, std::uint64_t cap_bytes)
      : file_(file), cap_bytes_(cap_bytes) {}
  // True if the `frame_bytes` at `offset` are one frame that decodes to a block: block() then
  // holds it until the next call.
  Result<bool> prove(std::uint64_t offset, std::uint64_t frame_bytes);
  const Block& block() const { return block_; }
  // The same for bytes that are a frame by their structure alone. What is proven is not charged.
  enum class Trial : std::uint8_t { proven, no_block, too_costly };
  Result<Trial> try_out(std::uint64_t offset, const FrameExtent& frame, HuntBudget& budget);
  // The index entry that a frame of the file implies; nullopt if it does not decode. Remembered, so
  // that hostile bytes that look like a footer at many places cost one look at each frame.
  Result<std::optional<IndexEntry>> implied(const FrameRef& frame);

 private:
  const SegmentFile& file_;
  std::uint64_t cap_bytes_;
  FrameDecoder decoder_;
  base::Bytes frame_;
  Block block_;
  std::unordered_map<std::uint64_t, std::optional<IndexEntry>> implied_;  // by the frame's offset
};

// The index entry that a frame implies (what a seal would write for it).
IndexEntry implied_entry(const FrameRef& frame, const Block& block);

// True if all bytes of [offset, end) are zero.
Result<bool> all_zero(const SegmentFile& file, std::uint64_t offset, std::uint64_t end);

// The same from `at`, or from behind the prefix there.
Result<bool> is_zero_tail(const SegmentFile& file, std::uint64_t at, std::uint64_t end);

// True if the bytes at `offset` can be the first index entry of these frames: its offset and
// compressed size. Cheap; used to tell the end of the frames where the header does not.
Result<bool> may_be_footer(WindowReader& reader, std::span<const FrameRef> frames,
                           std::uint64_t offset);

// True if the bytes at `offset` match the block index that the frames imply: every whole entry
// that is present before `end`, at least one.
Result<bool> matches_footer(const SegmentFile& file, std::span<const FrameRef> frames,
                            std::uint64_t offset, std::uint64_t end, FrameProver& prover);

struct Hunt {
  std::optional<FrameRef> frame;
  // Without a frame: there may be one all the same. Too much looks like frames and is none, or one
  // is above the memory limit.
  bool gave_up = false;
};
// The first frame that begins at `first` or behind it and is proven under the policy. `displaced`:
// a length prefix that stands elsewhere, because bytes were inserted behind it, and is as good as
// one right before the frame; 0 if there is none.
Result<Hunt> hunt_frame(const SegmentFile& file, std::uint64_t first, std::uint64_t end,
                        WalkPolicy policy, FrameProver& prover, HuntBudget& budget,
                        std::uint64_t displaced = 0);

}  // namespace varve::jss
