// SPDX-License-Identifier: MIT OR Apache-2.0
// The search for the next frame of a walk behind a place where none can be told. A record may hold
// a segment file: the frames of such a one are proven as well, and are not the file's own.
#pragma once

#include <cstdint>
#include <span>

#include "jss/read/frame_probe.hpp"
#include "jss/read/tail.hpp"

namespace varve::jss {

class FrameSearch {
 public:
  // `end`: where frames end at the latest. The prover must outlive the search.
  FrameSearch(const SegmentFile& file, std::uint64_t end, WalkPolicy policy, FrameProver& prover)
      : file_(file),
        end_(end),
        policy_(policy),
        prover_(prover),
        reader_(file),
        budget_(file.size()) {}

  // The first frame of a file whose header lacks bytes: it begins inside the header, and frames
  // follow without a gap to behind it, or to the end. nullopt if the header has its length.
  Result<std::optional<FrameRef>> in_header();
  // The next frame that is one of this file's. `frames`: those that were found, of which the last
  // ends at `at`; if it does not decode, the frame found may begin inside it.
  Result<Hunt> behind(std::uint64_t at, std::span<const FrameRef> frames);
  // Whether frames follow from `at` on without a gap to the end of the file, where one may be cut:
  // what only an active segment does.
  Result<bool> go_on_to_end(std::uint64_t at);
  // Shared by all searches of the walk.
  HuntBudget& budget() { return budget_; }

 private:
  Result<bool> is_cut_frame(std::uint64_t at);
  Result<bool> may_end(std::uint64_t at);
  Result<std::uint64_t> end_of_chain(std::uint64_t at);
  Result<bool> begins_segment(const FrameRef& frame);
  // The frame at `at` whose length prefix lacks bytes, some or all.
  Result<Hunt> with_short_prefix(std::uint64_t at, std::span<const FrameRef> frames);
  Result<Hunt> further_behind(std::uint64_t at, std::span<const FrameRef> frames);

  const SegmentFile& file_;
  std::uint64_t end_;
  WalkPolicy policy_;
  FrameProver& prover_;
  WindowReader reader_;
  HuntBudget budget_;
};

}  // namespace varve::jss
