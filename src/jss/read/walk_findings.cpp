// SPDX-License-Identifier: MIT OR Apache-2.0
// What is said of the places that a walk met.
#include <string>

#include "jss/read/walker.hpp"

namespace varve::jss {

Finding gap_finding(const SegmentFile& file, const WalkGap& gap) {
  if (gap.is_header()) {
    Finding finding =
        make_finding(k_corrupt_segment, k_stage_open, file.name(), 0, gap.length, "header",
                     "bytes are missing from the header: the first frame begins too early");
    finding.expected = Number::decimal(k_header_bytes);
    finding.actual = Number::decimal(gap.length);
    return finding;
  }
  return make_finding(
      k_decode, k_stage_decode, file.name(), gap.offset, gap.length, "block",
      "no valid frame at this offset; the next verified frame, or the end of the frames, is " +
          std::to_string(gap.length) + " bytes further on");
}

Finding prefix_finding(const SegmentFile& file, const FrameRef& frame, std::uint64_t index) {
  Finding finding = make_finding(k_decode, k_stage_decode, file.name(), frame.offset,
                                 frame.prefix_bytes, "length prefix",
                                 "the length prefix is damaged; the frame after it is intact and "
                                 "was read using its own length");
  finding.index = index;
  if (frame.prefix_bytes != k_length_prefix_bytes) {
    finding.message =
        "bytes are missing from the length prefix; the frame after it is intact and was read using "
        "its own length";
    finding.expected = Number::decimal(k_length_prefix_bytes);
    finding.actual = Number::decimal(frame.prefix_bytes);
    return finding;
  }
  finding.expected = Number::decimal(frame.frame_bytes);
  finding.actual = Number::decimal(frame.prefix);
  return finding;
}

Finding tail_finding(const SegmentFile& file, const SegmentWalk& walk) {
  struct Words {
    const char* code;
    const char* stage;
    Verdict verdict;
    const char* message;
  };
  const auto words = [&]() -> Words {
    switch (walk.tail) {
      case TailState::torn:
        return {"torn-tail", k_stage_open, Verdict::torn,
                "the segment ends in an incomplete frame; everything before it is intact. The "
                "reference implementation truncates the frame when it opens the file"};
      case TailState::zero:
        return {"zero-tail", k_stage_open, Verdict::torn,
                "the segment ends in zeros from an unsynced write; everything before them is "
                "intact. The reference implementation refuses to open the file"};
      case TailState::orphaned_footer:
        return {"orphaned-footer", k_stage_open, Verdict::torn,
                "the segment ends in the footer of a seal that was interrupted before the header "
                "was written; all frames are intact. The reference implementation refuses to open "
                "the file"};
      default:
        return {k_decode, k_stage_decode, Verdict::damaged,
                "the bytes after the last frame are not a frame, an incomplete frame, zeros or a "
                "footer"};
    }
  }();
  Finding finding = make_finding(words.code, words.stage, file.name(), walk.frames_end,
                                 file.size() - walk.frames_end, "tail", words.message);
  finding.verdict = words.verdict;
  finding.index = walk.frames.size();
  return finding;
}

Finding too_many_finding(const SegmentFile& file, const SegmentWalk& walk) {
  Finding finding = make_finding(
      "limit", k_stage_open, file.name(), walk.frames_end, walk.region_end - walk.frames_end,
      "block", "the segment exceeds the maximum number of frames; the rest was not read");
  finding.verdict = Verdict::unknown;
  finding.expected = Number::decimal(k_max_blocks);
  return finding;
}

}  // namespace varve::jss
