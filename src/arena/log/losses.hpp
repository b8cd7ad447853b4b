// SPDX-License-Identifier: MIT OR Apache-2.0
// The one judge of what a log has lost, for every reader, command and writer. It is asked at each
// bad frame and at each segment's end. docs/internals/log.md lists its evidence, and
// loss_rules.hpp decides.
#pragma once

#include <functional>
#include <optional>
#include <vector>

#include "arena/log/loss_rules.hpp"
#include "arena/read/header_walk.hpp"
#include "arena/read/log_walk.hpp"

namespace varve::arena {

// Judges one segment. At its first damage it reads all of the segment, so that the answers do not
// depend on who asks, or from where. Not thread-safe.
class LossJudge {
 public:
  struct Evidence {
    bool bare = true;  // else seqs are advisory, and say nothing about the end of a segment
    LogPlace durable_end = {};
    // The ordinal of a segment's first record, if that is known without counting.
    std::function<std::optional<std::uint64_t>(std::uint32_t segment)> start_of = nullptr;
    std::uint64_t early_bytes = 0;  // any frame would have fitted at an end up to here
    std::optional<LogPlace> committed_end = {};
    std::uint64_t file_bytes = UINT64_MAX;
  };
  // What the caller knows about the place that it asks for.
  struct Known {
    std::optional<std::uint64_t> ordinal;
    std::optional<std::uint32_t> seq_before;
  };

  // `image`, and the directory of `run`, must outlive the judge.
  LossJudge(const SegmentRun& run, const SegmentImage& image, Evidence evidence)
      : run_(run), image_(image), evidence_(std::move(evidence)) {}

  Result<Loss> at_damage(const Damage& damage, const Known& known = {});
  // All that is lost from a marker, a zero header or the last bytes on.
  Result<Loss> at_end(const SegmentEnd& end, const Known& known = {});
  // The loss that begins at this bad frame, or at this end of a closed segment, up to `resume`.
  Result<Loss> at(std::uint64_t offset, const Known& known = {});
  // The bytes between an end and the valid frames after it, if the caller keeps those frames.
  // Nothing shows how many records there were, or that the frames are not those of an older log.
  static Loss before_frames_behind_end() { return {.exact = false, .burns_numbers = true}; }

 private:
  struct FoundHoles {
    SeqRun head;  // the frames before the first
    std::vector<Hole> holes;
    bool are_all = true;
  };

  bool is_closed() const { return image_.index() < run_.last_segment; }
  bool judges_end() const { return evidence_.bare && is_closed(); }
  bool is_early(std::uint64_t end) const { return end < evidence_.early_bytes; }
  Result<bool> is_whole(const SegmentEnd& end, const Known& known) const;
  Result<FoundHoles> find_holes(std::uint64_t from, const SeqRun& next) const;
  SeqRun seqs_before(std::uint64_t from, const Known& known) const;
  Result<void> survey(std::uint64_t from, std::uint64_t asked, const Known& known);
  Result<Loss> count_at_end(const SegmentEnd& end, const Known& known);
  TailLoss at_torn_frame(const RunEnd& torn) const;
  std::vector<Hole>::const_iterator hole_at(std::uint64_t offset) const;

  SegmentRun run_;
  const SegmentImage& image_;
  Evidence evidence_;
  std::vector<Hole> holes_;  // ascending; in a closed segment, the last one is its end
  unsigned surveys_ = 0;
  std::optional<std::pair<std::uint64_t, Loss>> end_;  // the last answer of at_end()
};

// For LossJudge::Evidence.
inline std::uint64_t early_bytes_of(std::uint64_t segment_bytes) {
  constexpr std::uint64_t k_most_needed = k_max_frame_bytes + k_header_bytes;  // with a marker
  return segment_bytes < k_most_needed ? 0 : segment_bytes - k_most_needed + 1;
}

// The judge of a segment that is being walked.
LossJudge& judge_of(const SegmentContext& segment);

// For a writer that would continue the last segment at the offset `end`. The log must have one.
TailLoss loss_at_tail(const StoreMap& map, std::uint64_t end);

// The seq for the next frame of a log of short segments, the last of which has `frames` frames.
// Unlike `by_format`, which follows the largest one, it continues the sequence past a corrupt seq
// and into an empty segment, so that the seqs remain evidence.
Result<std::uint32_t> seq_to_continue(const SegmentRun& run, std::uint64_t frames,
                                      std::uint32_t by_format);

}  // namespace varve::arena
