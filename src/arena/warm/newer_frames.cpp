// SPDX-License-Identifier: MIT OR Apache-2.0
#include "arena/warm/newer_frames.hpp"

#include "arena/read/findings.hpp"

namespace varve::arena {

Result<std::optional<Finding>> find_newer_frame(const SegmentContext& segment,
                                                const PayloadContext& payloads,
                                                std::uint64_t offset) {
  if (!payloads.rules_apply) {
    return std::nullopt;
  }
  TailScanner scanner(segment.image);
  base::Buffer data;
  base::Buffer decompressed;
  PayloadScratch scratch;
  while (true) {
    auto next = scanner.next(offset, false);
    if (!next && next.error().code != ErrorCode::limit) {
      return std::unexpected(std::move(next).error());
    }
    const std::optional<Proof> frame = next.value_or(std::nullopt);
    if (!frame) {
      return std::nullopt;
    }
    VARVE_ASSIGN(const UnitCheck unit, check_at(segment.image, frame->offset, data, decompressed));
    const PayloadView view = look_at_payload(payloads, unit.payload, scratch);
    if (const auto fault = fault_to_report(view, scratch.mutations)) {
      if (Finding finding = payload_finding(segment, frame->offset, 0, *fault); finding.is_newer) {
        finding.index.reset();  // the frame is not part of the log
        return finding;
      }
    }
    offset = frame->offset + frame->header.frame_bytes();
  }
}

}  // namespace varve::arena
