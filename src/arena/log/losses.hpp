// SPDX-License-Identifier: MIT OR Apache-2.0
// The one judge of what a log has lost, for every reader, command and writer. It is asked at each
// bad frame and at each segment's end. docs/internals/log.md lists its evidence.
#pragma once

#include <functional>
#include <optional>
#include <vector>

#include "arena/read/header_walk.hpp"
#include "arena/read/log_walk.hpp"

namespace varve::arena {

struct Loss {
  std::uint64_t records = 0;  // that are proven to be gone
  bool exact = true;          // else there may be more
  bool unplanned = false;     // the segment ends where its writer had no reason to end it
  std::uint64_t hidden = 0;   // intact frames after the end, which a walk does not reach
  std::optional<std::uint64_t> resume = {};  // where the segment continues, if it does
  std::optional<std::uint64_t> next = {};    // the ordinal there, if the stored counts give it

  bool any() const { return records != 0 || !exact; }
  // The ordinal of the first record after it, from that of the place where it begins.
  std::optional<std::uint64_t> ordinal_after(std::optional<std::uint64_t> before) const {
    return next || !exact || !before ? next : *before + records + hidden;
  }
};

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

 private:
  // Bytes without a valid frame, and the frames that follow them.
  struct Hole {
    RunEnd at;
    std::optional<std::uint64_t> end = {};  // of the bytes, if something valid stands there
    SeqRun after = {};
    Loss loss = {};
    bool by_seqs = false;  // only the seqs on its sides have counted it
  };
  class Survey;

  bool is_closed() const { return image_.index() < run_.last_segment; }
  bool is_early(std::uint64_t end) const { return end < evidence_.early_bytes; }
  Result<bool> is_whole(const SegmentEnd& end, const Known& known) const;
  Result<void> survey(std::uint64_t from, std::uint64_t asked, const Known& known);
  void count(Hole& hole, const SeqRun& before) const;
  Loss judge_end(const RunEnd& end, const SeqRun& before, const SeqRun& after) const;
  void apply_counts(std::optional<std::uint64_t> at_first_hole);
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

// The seq for the next frame of a log of short segments, the last of which has `frames` frames.
// Unlike `by_format`, which follows the largest one, it continues the sequence past a corrupt seq
// and into an empty segment, so that the seqs remain evidence.
Result<std::uint32_t> seq_to_continue(const SegmentRun& run, std::uint64_t frames,
                                      std::uint32_t by_format);

}  // namespace varve::arena
