// SPDX-License-Identifier: MIT OR Apache-2.0
#include "arena/log/lost_frames.hpp"

#include <array>

namespace varve::arena {

namespace {

constexpr std::uint64_t k_min_frame_bytes = k_header_bytes + 1;

}  // namespace

std::optional<std::uint64_t> frames_between(std::uint32_t seq_before, std::uint32_t seq_after,
                                            std::uint64_t bytes) {
  const std::uint32_t count = seq_after - seq_before - 1;
  if (count == 0 || count > bytes / k_min_frame_bytes) {
    return std::nullopt;
  }
  return count;
}

Result<LostFrames> count_lost_frames(const SegmentImage& image, const Damage& damage,
                                     std::optional<std::uint32_t> seq_before) {
  if (damage.kind != Damage::Kind::committed && damage.kind != Damage::Kind::earlier) {
    return LostFrames();
  }
  const auto end = damage.resume || !damage.proof ? damage.resume : damage.proof->offset;
  if (!end) {
    return LostFrames{1, false};
  }
  const std::uint64_t bytes = *end - damage.at.offset;
  const FrameHeader& bad = damage.at.header;
  if (bytes == bad.frame_bytes() || bytes == k_header_bytes + bad.raw_len ||
      bytes < 2 * k_min_frame_bytes) {
    return LostFrames();
  }
  std::array<std::byte, k_header_bytes> raw{};
  VARVE_TRY(image.read(raw, *end));
  const FrameHeader next = decode_header(raw.data());
  if (!is_frame_header(next, image.logical_bytes() - *end)) {
    return LostFrames{1, false};
  }
  const auto count = seq_before ? frames_between(*seq_before, next.seq, bytes) : std::nullopt;
  return LostFrames{count.value_or(1), count || next.seq == bad.seq + 1};
}

Result<std::optional<ClosingRun>> find_closing_run(const SegmentImage& image, std::uint64_t from) {
  TailScanner scanner(image);
  std::optional<ClosingRun> found;
  for (;;) {
    VARVE_ASSIGN(const auto first, scanner.next(from, false));
    if (!first) {
      return found;
    }
    ClosingRun run{first->offset, first->header.seq, 0};
    ChunkReader reader(image, {run.offset}, UINT64_MAX);
    reader.begin_with(k_header_bytes);
    bool consecutive = true;
    RawChunk chunk;
    from = run.offset + 1;
    while (consecutive && !chunk.end) {
      VARVE_TRY(reader.next(chunk));
      for (const PlannedFrame& frame : chunk.frames) {
        consecutive = consecutive &&
                      frame.header.seq == static_cast<std::uint32_t>(run.first_seq + run.frames++);
        from = consecutive ? frame.offset + frame.header.frame_bytes() : from;
      }
    }
    const bool closes = consecutive && chunk.end && chunk.end->kind == UnitKind::marker;
    found = closes ? std::optional(run) : std::nullopt;
  }
}

}  // namespace varve::arena
