// SPDX-License-Identifier: MIT OR Apache-2.0
#include "jss/read/walker.hpp"

#include <algorithm>
#include <array>
#include <limits>
#include <ranges>
#include <span>
#include <utility>

#include "jss/read/frame_search.hpp"

namespace varve::jss {

namespace {

// Any number of small frames can lead into the same long chain of zstd blocks. So many are looked
// at for all frames of a file that do not end where their prefix says...
constexpr std::uint64_t k_stray_blocks = std::uint64_t{1} << 24;
// ...and then still so many for each: more than the compressor makes of the largest body.
constexpr std::uint64_t k_blocks_of_a_frame = std::uint64_t{1} << 14;

// A walk over the length prefixes of one file.
class PrefixWalk {
 public:
  PrefixWalk(const SegmentFile& file, const SegmentHead& head, const WalkOptions& options)
      : file_(file),
        active_(head.state == SegmentState::active),
        policy_(options.policy),
        from_(options.from),
        live_(options.live),
        reader_(file),
        prover_(file, options.max_memory_bytes),
        // Where the header's offsets make no sense, the frames end where they end.
        end_(active_ || !head.layout_holds ? file.size() : head.header.footer_offset),
        search_(file, end_, policy_, prover_) {
    end_known_ = active_ || head.layout_holds;
    walk_.region_end = end_;
  }

  Result<SegmentWalk> run() {
    std::uint64_t at = from_;
    if (at == k_first_frame_offset && !live_) {
      VARVE_ASSIGN(const auto early, search_.in_header());
      // One whose prefix alone lacks bytes is found below.
      if (early && (early->zstd_offset() < k_first_frame_offset || !early->prefix_differs())) {
        walk_.gaps.push_back({0, early->offset, 0});
        if (policy_ == WalkPolicy::strict) {
          return std::move(walk_);
        }
        walk_.frames.push_back(*early);
        at = early->end();
      }
    }
    while (at < end_) {
      if (walk_.frames.size() == k_max_blocks) {
        walk_.too_many = true;
        break;
      }
      VARVE_ASSIGN(std::optional<FrameRef> frame, frame_at(at));
      if (!frame && !live_) {
        VARVE_ASSIGN(frame, behind_trouble(at));
      }
      if (!frame) {
        break;
      }
      at = frame->end();
      walk_.frames.push_back(*frame);
    }
    walk_.frames_end = walk_.frames.empty() ? from_ : walk_.frames.back().end();
    return std::move(walk_);
  }

 private:
  // The frame at `at`, if it is certain where it ends. It may still fail to decode.
  Result<std::optional<FrameRef>> frame_at(std::uint64_t at) {
    const std::uint64_t left = end_ - at;
    extent_ = FrameExtent{};
    prefix_ = std::numeric_limits<std::uint64_t>::max();
    if (left < k_length_prefix_bytes) {
      return std::optional<FrameRef>();
    }
    VARVE_ASSIGN(const std::byte* const p, reader_.read(at, k_length_prefix_bytes));
    prefix_ = base::u64le(p);
    const std::uint64_t most_blocks = std::max(stray_blocks_, k_blocks_of_a_frame);
    std::uint64_t budget = most_blocks;
    VARVE_ASSIGN(extent_, probe_frame(reader_, at + k_length_prefix_bytes, end_, budget));
    const bool complete = extent_.kind == FrameExtent::Kind::complete;
    if (complete && extent_.bytes == prefix_) {
      return std::optional(FrameRef{at, prefix_, prefix_});
    }
    stray_blocks_ -= std::min(stray_blocks_, most_blocks - budget);
    // The two witnesses disagree. Content decides for the structure; else the prefix is believed
    // if something follows where it points.
    if (complete) {
      VARVE_ASSIGN(const auto trial,
                   prover_.try_out(at + k_length_prefix_bytes, extent_, search_.budget()));
      if (trial == FrameProver::Trial::proven) {
        return std::optional(FrameRef{at, extent_.bytes, prefix_});
      }
    }
    if (policy_ == WalkPolicy::strict || prefix_ > left - k_length_prefix_bytes) {
      return std::optional<FrameRef>();
    }
    VARVE_ASSIGN(const bool tail, is_tail(at));
    if (tail) {
      return std::optional<FrameRef>();
    }
    VARVE_ASSIGN(const bool plausible, may_follow(at + k_length_prefix_bytes + prefix_));
    return plausible ? std::optional(FrameRef{at, prefix_, prefix_}) : std::nullopt;
  }

  // True if a frame, or the footer, or the end can be at `at`.
  Result<bool> may_follow(std::uint64_t at) {
    if (at == end_) {
      return true;
    }
    if (end_ - at >= k_least_frame_bytes) {
      VARVE_ASSIGN(const std::byte* const p, reader_.read(at + k_length_prefix_bytes, 4));
      if (base::u32le(p) == k_zstd_magic) {
        return true;
      }
    }
    return may_be_footer(reader_, walk_.frames, at);
  }

  // Zeros or a footer: what else a length may point over.
  Result<bool> is_tail(std::uint64_t at) {
    if (extent_.kind != FrameExtent::Kind::no_frame) {
      return false;
    }
    VARVE_ASSIGN(const bool zero, is_zero_tail(file_, at, end_));
    if (zero) {
      return true;
    }
    return matches_footer(file_, walk_.frames, at, end_, prover_);
  }

  // At `at` no frame can be told. Finds the next one that can, or says what the rest is.
  Result<std::optional<FrameRef>> behind_trouble(std::uint64_t at) {
    if (active_) {
      VARVE_ASSIGN(const bool zero, is_zero_tail(file_, at, end_));
      if (zero) {
        walk_.tail = TailState::zero;
        return std::optional<FrameRef>();
      }
    }
    VARVE_ASSIGN(const bool footer, matches_footer(file_, walk_.frames, at, end_, prover_));
    if (footer) {
      walk_.tail = active_ ? TailState::orphaned_footer : TailState::whole;
      walk_.region_end = at;
      return std::optional<FrameRef>();
    }
    const std::span<const FrameRef> known(walk_.frames);
    VARVE_ASSIGN(const Hunt hunt,
                 search_.behind(at, policy_ == WalkPolicy::strict ? known.first(0) : known));
    if (hunt.frame && hunt.frame->offset == at) {
      return hunt.frame;
    }
    if (hunt.frame) {
      add_gap(at, hunt.frame->offset);
      // What strict has to say is said; the frame behind proves that this is no torn tail.
      return policy_ == WalkPolicy::strict ? std::nullopt : hunt.frame;
    }
    if (active_) {
      const bool overruns =
          end_ - at < k_length_prefix_bytes || prefix_ > end_ - at - k_length_prefix_bytes;
      // Where the search gave up, whole frames may follow: nobody may cut them off.
      const bool torn = overruns && extent_.kind != FrameExtent::Kind::complete && !hunt.gave_up;
      walk_.tail = torn ? TailState::torn : TailState::unreadable;
    } else if (end_known_) {
      walk_.gaps.push_back({at, end_ - at, walk_.frames.size()});
    } else {
      walk_.region_end = at;
    }
    return std::optional<FrameRef>();
  }

  // [at, end) holds no frame that can be told. If `end` lies inside the last frame, that one goes.
  void add_gap(std::uint64_t at, std::uint64_t end) {
    if (end < at) {
      at = walk_.frames.back().offset;
      walk_.frames.pop_back();
    }
    if (!walk_.gaps.empty() && walk_.gaps.back().before_frame == walk_.frames.size()) {
      at = walk_.gaps.back().offset;
      walk_.gaps.pop_back();
    }
    walk_.gaps.push_back({at, end - at, walk_.frames.size()});
  }

  const SegmentFile& file_;
  bool active_;
  bool end_known_;
  WalkPolicy policy_;
  std::uint64_t from_;
  bool live_;
  WindowReader reader_;
  FrameProver prover_;
  std::uint64_t end_;
  FrameSearch search_;
  std::uint64_t stray_blocks_ = k_stray_blocks;  // that are left
  FrameExtent extent_;                           // of the place that frame_at looked at last
  std::uint64_t prefix_ = 0;                     // likewise
  SegmentWalk walk_;
};

SegmentWalk walk_by_index(const SegmentHead& head, const std::vector<IndexEntry>& index) {
  SegmentWalk walk;
  walk.by_index = true;
  walk.region_end = head.header.footer_offset;
  walk.frames.reserve(index.size());
  for (const IndexEntry& e : index) {
    walk.frames.push_back({e.offset, e.compressed_size, e.compressed_size});
  }
  if (!walk.frames.empty()) {
    walk.frames_end = walk.frames.back().end();
  }
  return walk;
}

// Whether frames may go on where the header says that the footer begins: the walk did not end
// there, or a frame stands there.
Result<bool> may_go_on(const SegmentFile& file, const SegmentHead& head, const SegmentWalk& walk) {
  if (head.state == SegmentState::active || !head.layout_holds || walk.too_many) {
    return false;
  }
  if (!walk.gaps.empty() && walk.gaps.back().before_frame == walk.frames.size()) {
    return true;
  }
  const std::uint64_t at = head.header.footer_offset;
  if (file.size() - at < k_least_frame_bytes) {
    return false;
  }
  std::array<std::byte, 4> magic;
  VARVE_TRY(file.read(magic, at + k_length_prefix_bytes));
  return base::u32le(magic.data()) == k_zstd_magic;
}

Result<bool> last_decodes(const SegmentFile& file, const SegmentWalk& walk,
                          const WalkOptions& options) {
  const FrameRef& last = walk.frames.back();
  return FrameProver(file, options.max_memory_bytes).prove(last.zstd_offset(), last.frame_bytes);
}

// Whether a whole frame ends behind `end`.
Result<bool> goes_over(const SegmentFile& file, const SegmentWalk& walk, std::uint64_t end,
                       const WalkOptions& options) {
  FrameProver prover(file, options.max_memory_bytes);
  for (const FrameRef& frame : std::views::reverse(walk.frames)) {
    if (frame.end() <= end) {
      break;
    }
    VARVE_ASSIGN(const bool whole, prover.prove(frame.zstd_offset(), frame.frame_bytes));
    if (whole) {
      return true;
    }
  }
  return false;
}

// A walk by the prefixes. Bytes that were inserted push the last frames over the place where the
// header, which is not trusted here, says that they end.
Result<SegmentWalk> walk_by_prefixes(const SegmentFile& file, const SegmentHead& head,
                                     const WalkOptions& options) {
  VARVE_ASSIGN(SegmentWalk walk, PrefixWalk(file, head, options).run());
  VARVE_ASSIGN(const bool may, may_go_on(file, head, walk));
  // Its prefix may point to the end from where the frame was pushed away.
  bool hurt_end = false;
  if (!may && head.state != SegmentState::active && head.layout_holds && !walk.frames.empty()) {
    VARVE_ASSIGN(const bool decodes, last_decodes(file, walk, options));
    hurt_end = !decodes;
  }
  if (may || hurt_end) {
    SegmentHead without_end = head;
    without_end.layout_holds = false;
    VARVE_ASSIGN(SegmentWalk longer, PrefixWalk(file, without_end, options).run());
    VARVE_ASSIGN(const bool over, goes_over(file, longer, head.header.footer_offset, options));
    return over ? std::move(longer) : std::move(walk);
  }
  return walk;
}

}  // namespace

Result<SegmentWalk> walk_segment(const SegmentFile& file, const SegmentHead& head,
                                 const Footer* footer, const WalkOptions& options) {
  if (footer != nullptr && footer->trusted) {
    return walk_by_index(head, *footer->index);
  }
  if (head.raw_bytes < k_header_bytes) {
    VARVE_ASSIGN(SegmentWalk walk, PrefixWalk(file, head, options).run());
    if (walk.frames.empty()) {
      walk.frames_end = walk.region_end = file.size();
    }
    return walk;
  }
  VARVE_ASSIGN(SegmentWalk walk, walk_by_prefixes(file, head, options));
  const bool hurt = walk.tail == TailState::unreadable || !walk.gaps.empty();
  if (hurt) {
    VARVE_TRY(file.still_whole());
    // A writer may have cut and rewritten the tail while it was read: look again, once.
    VARVE_ASSIGN(const bool touched, file.touched());
    if (touched && head.state == SegmentState::active) {
      return PrefixWalk(file, head, options).run();
    }
  }
  return walk;
}

}  // namespace varve::jss
