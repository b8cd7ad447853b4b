// SPDX-License-Identifier: MIT OR Apache-2.0
#include "arena/write/recovery.hpp"

#include <algorithm>

#include "arena/read/log_walk.hpp"
#include "arena/read/prove_run.hpp"
#include "base/reasons.hpp"

namespace varve::arena {

std::string_view to_text(TailState::Kind kind) {
  switch (kind) {
    case TailState::Kind::marker:
      return "end marker";
    case TailState::Kind::zero_header:
      return "zero header";
    case TailState::Kind::short_end:
      return "fewer than 16 bytes left";
    case TailState::Kind::torn:
      return "torn tail";
  }
  return "";
}

namespace {

// Counts frames and remembers the largest seq.
struct TailHandler : ScratchHandler {
  using ScratchHandler::ScratchHandler;
  struct Output {};
  std::uint64_t frames = 0;
  LargestSeq largest_seq;

  bool wants_payloads() const { return false; }
  Result<bool> deliver(Output&, std::span<const PlannedFrame> planned) {
    for (const PlannedFrame& frame : planned) {
      largest_seq.add(frame.header.seq);
    }
    frames += planned.size();
    return true;
  }
};

Error refusal(const SegmentImage& image, const Damage& damage) {
  Error error;
  switch (damage.kind) {
    case Damage::Kind::committed:
      error.code = ErrorCode::damaged;
      error.reason = "corrupt-committed";
      break;
    case Damage::Kind::in_progress:  // only without the lock
      error.code = ErrorCode::locked;
      error.reason = reasons::k_changing;
      break;
    default:
      error.code = ErrorCode::limit;
      error.reason = damage.kind == Damage::Kind::undecided ? "scan-limit" : "limit";
  }
  error.path = image.file().path();
  error.offset = damage.at.offset;
  error.length = damage.at.header.frame_bytes();
  error.unit = "frame";
  error.expected = damage.at.fault.expected;
  error.actual = damage.at.fault.actual;
  error.message = damage_text(damage);
  return error;
}

}  // namespace

Result<TailState> examine_tail(const SegmentImage& image, const WalkOptions& options,
                               BrokenTail broken, const RecordMark& start) {
  WalkOptions strict = options;
  strict.policy = Policy::strict;
  TailHandler handler(options.threads);
  const ProvenRun proven = prove_run(image, options.threads, options.max_unit_bytes);
  handler.frames = proven.frames;
  handler.largest_seq = proven.largest_seq;
  TailScanner scanner(image);
  std::optional<Damage> damage;
  const auto walk_from = [&](std::uint64_t offset) {
    damage.reset();
    const auto stop = [&](const Damage& met) -> Result<bool> {
      damage = met;
      return true;
    };
    return walk_segment(image, true, offset, strict, handler, stop, scanner);
  };
  VARVE_ASSIGN(SegmentEnd end, walk_from(proven.end));
  TailState state;
  if (end.offset < start.place.offset && end.kind != SegmentEnd::Kind::marker &&
      handler.frames < start.ordinal) {
    base::Buffer data;
    base::Buffer room;
    VARVE_ASSIGN(const UnitCheck first, check_at(image, start.place.offset, data, room));
    state.passed_damage = first.kind == UnitKind::frame || first.kind == UnitKind::marker;
  }
  if (state.passed_damage) {
    const std::uint64_t passed = start.ordinal - std::max<std::uint64_t>(handler.frames, 1);
    // The last seq before the damage may be a mark, and those after it need no estimate.
    const std::uint32_t estimate = handler.largest_seq.value() + static_cast<std::uint32_t>(passed);
    handler.largest_seq = {};
    handler.frames = start.ordinal;
    VARVE_ASSIGN(end, walk_from(start.place.offset));
    if (handler.frames == start.ordinal) {
      handler.largest_seq.add(estimate);
    }
  }
  if (damage && damage->kind != Damage::Kind::torn) {
    state.waived = refusal(image, *damage);
    if (broken == BrokenTail::refuse ||
        (damage->kind != Damage::Kind::committed && damage->kind != Damage::Kind::undecided)) {
      return std::unexpected(*state.waived);
    }
  }
  state.frames = handler.frames;
  state.end = end.offset;
  state.next_seq = handler.frames == 0 ? 0 : handler.largest_seq.value() + 1;
  switch (end.kind) {
    case SegmentEnd::Kind::marker:
      state.kind = TailState::Kind::marker;
      break;
    case SegmentEnd::Kind::short_end:
      state.kind = TailState::Kind::short_end;
      break;
    case SegmentEnd::Kind::damaged:
      state.kind = TailState::Kind::torn;
      state.bad = damage->at;
      state.torn_bytes = scanner.last_nonzero().value_or(end.offset) + 1 - end.offset;
      break;
    default:
      state.kind = TailState::Kind::zero_header;
  }
  return state;
}

}  // namespace varve::arena
