// SPDX-License-Identifier: MIT OR Apache-2.0
#include "jss/read/frame_search.hpp"

#include <algorithm>
#include <array>
#include <span>

#include "base/endian.hpp"

namespace varve::jss {

namespace {

// The most that a frame of the largest body takes: what does not compress grows by less than that.
constexpr std::uint64_t k_most_frame_bytes = k_max_body_bytes + k_max_body_bytes / 128;

}  // namespace

// Prefix and structure agree that the frame at `at` goes on behind the end of the file.
Result<bool> FrameSearch::is_cut_frame(std::uint64_t at) {
  if (end_ != file_.size() || end_ - at < k_least_frame_bytes) {
    return false;
  }
  VARVE_ASSIGN(const std::byte* const p, reader_.read(at, k_length_prefix_bytes));
  const std::uint64_t prefix = base::u64le(p);
  VARVE_ASSIGN(const FrameExtent extent,
               probe_frame(reader_, at + k_length_prefix_bytes, end_, budget_.blocks));
  return extent.kind == FrameExtent::Kind::runs_out && prefix <= k_most_frame_bytes &&
         prefix > end_ - at - k_length_prefix_bytes;
}

// Whether the file can end with what stands at `at`: nothing, zeros, or a frame that was cut.
Result<bool> FrameSearch::may_end(std::uint64_t at) {
  if (end_ - at < k_least_frame_bytes) {
    return true;
  }
  VARVE_ASSIGN(const bool cut, is_cut_frame(at));
  return cut ? Result<bool>(true) : is_zero_tail(file_, at, end_);
}

// Where the frames end that stand from `at` on without a gap.
Result<std::uint64_t> FrameSearch::end_of_chain(std::uint64_t at) {
  for (;;) {
    VARVE_ASSIGN(const auto frame, agreed_frame(reader_, at, end_, budget_.blocks));
    if (!frame) {
      return at;
    }
    at += k_length_prefix_bytes + *frame;
  }
}

// Whether a header stands before the frame: then it is one of a segment file that a record holds.
Result<bool> FrameSearch::begins_segment(const FrameRef& frame) {
  if (frame.offset < k_header_bytes) {
    return false;
  }
  VARVE_ASSIGN(const std::byte* const p,
               reader_.read(frame.offset - k_header_bytes, k_magic.size()));
  return std::ranges::equal(std::span(p, k_magic.size()), base::as_bytes(k_magic));
}

Result<bool> FrameSearch::go_on_to_end(std::uint64_t at) {
  VARVE_ASSIGN(const std::uint64_t reached, end_of_chain(at));
  return reached == end_ ? Result<bool>(true) : is_cut_frame(reached);
}

Result<std::optional<FrameRef>> FrameSearch::in_header() {
  // Hardly any header holds the magic of a frame.
  std::array<std::byte, k_header_bytes + k_least_frame_bytes - 1> raw;
  const auto there =
      std::span(raw).first(static_cast<std::size_t>(std::min<std::uint64_t>(raw.size(), end_)));
  VARVE_TRY(file_.read(there, 0));
  if (!base::as_text(there).contains(k_zstd_magic_text)) {
    return std::optional<FrameRef>();
  }
  VARVE_ASSIGN(const Hunt hunt, hunt_frame(file_, 0, end_, policy_, prover_, budget_));
  if (!hunt.frame || hunt.frame->offset >= k_first_frame_offset) {
    return std::optional<FrameRef>();
  }
  VARVE_ASSIGN(const std::uint64_t reached, end_of_chain(hunt.frame->end()));
  const bool crosses = reached > k_first_frame_offset || reached == end_;
  return crosses ? hunt.frame : std::nullopt;
}

Result<Hunt> FrameSearch::with_short_prefix(std::uint64_t at, std::span<const FrameRef> frames) {
  std::array<std::byte, k_least_frame_bytes - 1> raw;
  const auto there = std::span(raw).first(
      static_cast<std::size_t>(std::min<std::uint64_t>(raw.size(), end_ - at)));
  VARVE_TRY(file_.read(there, at));
  const std::size_t prefix_bytes = base::as_text(there).find(k_zstd_magic_text);
  if (prefix_bytes == std::string_view::npos) {
    return Hunt{};
  }
  VARVE_ASSIGN(const FrameExtent extent,
               probe_frame(reader_, at + prefix_bytes, end_, budget_.blocks));
  if (extent.kind != FrameExtent::Kind::complete) {
    return Hunt{std::nullopt, budget_.blocks == 0};
  }
  if (!frames.empty()) {
    VARVE_ASSIGN(const auto rows_before, prover_.implied(frames.back()));
    if (!rows_before) {
      return Hunt{};  // the bytes may be missing there, and `at` is behind the frame's beginning
    }
  }
  VARVE_ASSIGN(const auto trial, prover_.try_out(at + prefix_bytes, extent, budget_));
  if (trial != FrameProver::Trial::proven) {
    return Hunt{std::nullopt, true};
  }
  return Hunt{FrameRef{at, extent.bytes, 0, prefix_bytes}, false};
}

Result<Hunt> FrameSearch::behind(std::uint64_t at, std::span<const FrameRef> frames) {
  VARVE_ASSIGN(const Hunt here, with_short_prefix(at, frames));
  if (here.frame) {
    return here;
  }
  VARVE_ASSIGN(Hunt hunt, further_behind(at, frames));
  hunt.gave_up = hunt.gave_up || here.gave_up;
  return hunt;
}

Result<Hunt> FrameSearch::further_behind(std::uint64_t at, std::span<const FrameRef> frames) {
  VARVE_ASSIGN(const bool cut, is_cut_frame(at));
  std::uint64_t from = at + 1;
  std::optional<IndexEntry> rows_before;
  if (!frames.empty()) {
    VARVE_ASSIGN(rows_before, prover_.implied(frames.back()));
    // Where bytes went missing inside a frame, its length reaches into those that follow.
    from = (rows_before ? at : frames.back().offset) + 1;
  }
  std::uint64_t displaced = 0;
  if (end_ - at >= k_length_prefix_bytes) {
    VARVE_ASSIGN(const std::byte* const p, reader_.read(at, k_length_prefix_bytes));
    displaced = base::u64le(p);
  }
  std::optional<FrameRef> first;
  for (;;) {
    VARVE_ASSIGN(const Hunt hunt,
                 hunt_frame(file_, from, end_, policy_, prover_, budget_, displaced));
    if (!hunt.frame) {
      // What was too costly to try is content of the cut frame, and does not speak against it.
      return Hunt{std::nullopt, hunt.gave_up && !cut};
    }
    if (hunt.frame->offset >= at && !cut) {
      return hunt;
    }
    const IndexEntry rows = implied_entry(*hunt.frame, prover_.block());
    VARVE_ASSIGN(const bool stored, begins_segment(*hunt.frame));
    VARVE_ASSIGN(const std::uint64_t reached, end_of_chain(hunt.frame->end()));
    if (hunt.frame->offset < at) {
      // What ends inside the hurt frame is its content, unless the footer follows.
      VARVE_ASSIGN(const bool footer, may_be_footer(reader_, frames, reached));
      if (reached > at || footer) {
        return hunt;
      }
    } else if (!stored && (!rows_before || rows.min_seq > rows_before->max_seq)) {
      // Rows that a writer appended behind what a full disk had cut, or content of the cut frame?
      // Only content is followed by bytes that are neither a frame nor a tail.
      first = first ? first : hunt.frame;
      VARVE_ASSIGN(const bool at_end, may_end(reached));
      if (at_end) {
        return Hunt{first, false};
      }
    }
    from = reached;
  }
}

}  // namespace varve::jss
