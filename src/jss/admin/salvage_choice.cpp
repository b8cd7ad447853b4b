// SPDX-License-Identifier: MIT OR Apache-2.0
#include "jss/admin/salvage_choice.hpp"

#include <algorithm>
#include <limits>
#include <ranges>
#include <utility>

#include "jss/commands/ascending_choice.hpp"
#include "jss/read/scan_plan.hpp"
#include "jss/read/tail.hpp"

namespace varve::jss {

namespace {

class RowChooser {
 public:
  RowChooser(Archive& archive, const IntactSegments& intact, std::uint64_t max_memory_bytes)
      : archive_(archive),
        intact_(intact),
        max_memory_bytes_(max_memory_bytes),
        choices_(archive.members().size()),
        reaches_(archive.members().size()),
        blocks_(archive.members().size()) {}

  Result<std::vector<MemberChoice>> run() {
    for (std::size_t i = 0; i < choices_.size(); ++i) {
      VARVE_ASSIGN(reaches_[i], reach_of(i));
    }
    mark_overlaps();
    std::vector<SeqSpan> spans;
    std::vector<std::size_t> ends(choices_.size());
    for (std::size_t i = 0; i < choices_.size(); ++i) {
      if (choices_[i].overlaps && !choices_[i].walk) {
        VARVE_ASSIGN(const auto segment, open(i));
        VARVE_TRY(read_blocks(i, *segment));
      }
      spans.insert(spans.end(), blocks_[i].begin(), blocks_[i].end());
      ends[i] = spans.size();
    }
    const std::vector<bool> stays = choose_ascending(spans);
    std::uint64_t behind = std::numeric_limits<std::uint64_t>::max();
    for (std::size_t i = choices_.size(); i-- > 0;) {
      const std::size_t from = ends[i] - blocks_[i].size();
      choices_[i].stays.assign(stays.begin() + from, stays.begin() + ends[i]);
      choices_[i].seq_behind = behind;
      if (keeps_rows(i)) {
        behind = std::min(behind, reaches_[i].min_seq);
      }
    }
    return std::move(choices_);
  }

 private:
  Result<std::shared_ptr<OpenSegment>> open(std::size_t member) {
    return archive_.open_segment(member, {.max_memory_bytes = max_memory_bytes_});
  }

  static SeqSpan stated_reach(const Header& header) {
    return {header.min_seq, header.max_seq, header.event_count};
  }

  // From the first to the last number of a member, by a header that holds or by its own rows.
  Result<SeqSpan> reach_of(std::size_t member) {
    if (const Member& known = archive_.members()[member]; intact_.find(known) != nullptr) {
      return stated_reach(known.head.header);
    }
    VARVE_ASSIGN(const auto segment, open(member));
    if (segment->trusted()) {
      return stated_reach(segment->head.header);
    }
    SeqSpan reach;
    if (!unreadable(segment->head)) {
      VARVE_TRY(read_blocks(member, *segment));
      for (const SeqSpan& block : blocks_[member]) {
        widen(reach, block);
      }
    }
    return reach;
  }

  static void widen(SeqSpan& reach, const SeqSpan& rows) {
    if (rows.rows != 0) {
      reach.min_seq = reach.rows == 0 ? rows.min_seq : std::min(reach.min_seq, rows.min_seq);
      reach.max_seq = std::max(reach.max_seq, rows.max_seq);
      reach.rows += rows.rows;
    }
  }

  void mark_overlaps() {
    SeqSpan before;
    for (std::size_t i = 0; i < reaches_.size(); ++i) {
      choices_[i].overlaps =
          reaches_[i].rows != 0 && before.rows != 0 && reaches_[i].min_seq <= before.max_seq;
      widen(before, reaches_[i]);
    }
    SeqSpan behind;
    for (std::size_t i = reaches_.size(); i-- > 0;) {
      choices_[i].overlaps |=
          reaches_[i].rows != 0 && behind.rows != 0 && reaches_[i].max_seq >= behind.min_seq;
      widen(behind, reaches_[i]);
    }
  }

  Result<void> read_blocks(std::size_t member, const OpenSegment& segment) {
    VARVE_ASSIGN(choices_[member].walk,
                 walk_segment(*segment.file, segment.head, segment.footer.get(),
                              {WalkPolicy::salvage, max_memory_bytes_}));
    FrameProver prover(*segment.file, max_memory_bytes_);
    for (const FrameRef& frame : choices_[member].walk->frames) {
      VARVE_ASSIGN(const bool whole, prover.prove(frame.zstd_offset(), frame.frame_bytes));
      const IndexEntry rows = whole ? implied_entry(frame, prover.block()) : IndexEntry();
      blocks_[member].push_back({rows.min_seq, rows.max_seq, rows.event_count});
    }
    return {};
  }

  // Once it is known which of its blocks stay.
  bool keeps_rows(std::size_t member) const {
    if (!choices_[member].walk) {
      return reaches_[member].rows != 0;
    }
    const std::vector<SeqSpan>& blocks = blocks_[member];
    return std::ranges::any_of(std::views::iota(std::size_t{0}, blocks.size()), [&](std::size_t i) {
      return blocks[i].rows != 0 && choices_[member].stays[i];
    });
  }

  Archive& archive_;
  const IntactSegments& intact_;
  std::uint64_t max_memory_bytes_;
  std::vector<MemberChoice> choices_;
  std::vector<SeqSpan> reaches_;              // of each member; without rows if it has none
  std::vector<std::vector<SeqSpan>> blocks_;  // of the members among whose blocks is chosen
};

}  // namespace

Result<std::vector<MemberChoice>> choose_rows(Archive& archive, const IntactSegments& intact,
                                              std::uint64_t max_memory_bytes) {
  return RowChooser(archive, intact, max_memory_bytes).run();
}

}  // namespace varve::jss
