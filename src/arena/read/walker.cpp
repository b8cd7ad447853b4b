// SPDX-License-Identifier: MIT OR Apache-2.0
#include "arena/read/walker.hpp"

#include <chrono>
#include <cstdlib>
#include <thread>

#include "arena/read/header_walk.hpp"
#include "base/assert.hpp"

namespace varve::arena {

namespace {

// What the header at `offset` says, for a frame that ends at `end` at the latest.
Result<HeaderCheck> header_at(const SegmentImage& image, std::uint64_t offset, std::uint64_t end) {
  VARVE_ASSERT(end >= k_header_bytes);
  if (offset > end - k_header_bytes) {
    return HeaderCheck();
  }
  std::byte bytes[k_header_bytes];
  VARVE_TRY(image.read(bytes, offset));
  return check_header(decode_header(bytes), end - offset);
}

// check_at() for a unit that ends at `end` at the latest.
Result<UnitCheck> check_up_to(const SegmentImage& image, std::uint64_t offset, std::uint64_t end,
                              base::Buffer& data, base::Buffer& room) {
  UnitCheck out;
  VARVE_ASSIGN(const HeaderCheck check, header_at(image, offset, end));
  out.kind = check.kind;
  out.header = check.header;
  out.fault = check.fault;
  if (check.kind != UnitKind::frame) {
    return out;
  }
  std::byte* stored = data.reserve(check.header.comp_len);
  VARVE_TRY(image.read({stored, check.header.comp_len}, offset + k_header_bytes));
  const auto fault = check_planned(
      check.header, {stored, check.header.comp_len},
      [&] { return room.reserve(check.header.raw_len); }, out.payload);
  if (fault) {
    out.kind = UnitKind::invalid;
    out.fault = *fault;
  }
  return out;
}

}  // namespace

Result<UnitCheck> check_at(const SegmentImage& image, std::uint64_t offset, base::Buffer& data,
                           base::Buffer& room) {
  return check_up_to(image, offset, image.logical_bytes(), data, room);
}

bool modified_lately(const io::FileIdentity& identity) {
  constexpr std::int64_t k_lately_ns = 2'000'000'000;
  return std::abs(io::system_environment().now_ns() - identity.modified_ns) < k_lately_ns;
}

// Most writes end soon, and a reader that keeps up with its writer must not stall.
Result<bool> changes_within(const SegmentImage& image, const RunEnd& at, unsigned wait_ms) {
  using std::chrono::microseconds;
  base::Buffer data;
  base::Buffer room;
  microseconds left = std::chrono::milliseconds(wait_ms);
  for (microseconds pause{250};; pause *= 8) {
    std::this_thread::sleep_for(std::min(pause, left));
    left -= std::min(pause, left);
    VARVE_ASSIGN(const UnitCheck now, check_at(image, at.offset, data, room));
    const bool has_changed = now.kind != at.kind || now.header != at.header;
    if (has_changed || left == microseconds(0)) {
      return has_changed;
    }
  }
}

namespace {

// Section 7.4: whether a writer changed the bytes at a bad frame. It may have ended long ago, if
// the reader was held up since it read them, or if the file's clock is another machine's. Then only
// the first bad frame is read twice, since a hostile file can make that dear.
Result<bool> changed_meanwhile(const SegmentImage& image, const RunEnd& at, unsigned settle_ms) {
  if (settle_ms == 0) {
    return false;
  }
  VARVE_ASSIGN(const io::FileIdentity now, image.file().identity());
  if (modified_lately(now)) {
    return changes_within(image, at, settle_ms);
  }
  if (at.behind_damage || image.quiet_since_ns() == now.modified_ns) {
    return false;
  }
  return changes_within(image, at, 0);
}

// The first unit that holds behind a bad frame.
struct Search {
  std::optional<Proof> first;
  bool given_up = false;  // the bytes are made to be expensive: there may be one
};

Result<Search> search_from(std::uint64_t offset, bool markers, TailScanner& scanner) {
  auto found = scanner.next(offset, markers);
  if (!found && found.error().code != ErrorCode::limit) {
    return std::unexpected(std::move(found).error());
  }
  return Search{found.value_or(std::nullopt), !found};
}

// The frame or marker at the offset where a bad frame claims to end. If there is one the lengths of
// the bad frame are right, and the walk is in step again.
Result<std::optional<Proof>> unit_behind(const SegmentImage& image, const RunEnd& at,
                                         const Search& search, TailScanner& scanner) {
  const std::uint64_t offset = at.offset + at.header.frame_bytes();
  if (check_header(at.header, image.logical_bytes() - at.offset).kind != UnitKind::frame) {
    return std::optional<Proof>();
  }
  VARVE_ASSIGN(const HeaderCheck there, header_at(image, offset, image.logical_bytes()));
  const Proof proof{there.kind, offset, there.header};
  if (there.kind != UnitKind::frame) {
    return there.kind == UnitKind::marker ? std::optional(proof) : std::nullopt;
  }
  if (!search.given_up && (!search.first || search.first->offset >= offset)) {
    const bool found = search.first && search.first->offset == offset;
    return found ? std::optional(proof) : std::nullopt;
  }
  if (!scanner.afford(there.header.claimed_bytes())) {
    return std::optional<Proof>();
  }
  base::Buffer data;
  base::Buffer room;
  VARVE_ASSIGN(const UnitCheck next, check_at(image, offset, data, room));
  return next.kind == UnitKind::frame ? std::optional(proof) : std::nullopt;
}

// Whether the bad frame, a compressed one, holds with the shorter length that leads to `end`.
Result<bool> holds_up_to(const SegmentImage& image, const RunEnd& at, std::uint64_t end) {
  FrameHeader header = at.header;
  header.comp_len = static_cast<std::uint32_t>(end - at.offset - k_header_bytes);
  base::Buffer data;
  base::Buffer room;
  std::byte* const stored = data.reserve(header.comp_len);
  VARVE_TRY(image.read({stored, header.comp_len}, at.offset + k_header_bytes));
  base::ByteSpan payload;
  return !check_planned(
      header, {stored, header.comp_len}, [&] { return room.reserve(header.raw_len); }, payload);
}

// Whether the frames from `first` on touch each other up to `in_step`, and are counted on from the
// bad frame to the one there. Frames within its payload cannot be: no number is left for them.
Result<bool> counted_on(const SegmentImage& image, const RunEnd& at, const Proof& first,
                        const Proof& in_step) {
  constexpr std::uint32_t k_backwards = std::uint32_t{1} << 31;
  const bool ends_log = in_step.kind == UnitKind::marker;
  VARVE_ASSIGN(const SeqRun leading, leading_seqs(image, first.offset));
  std::uint32_t seq = leading.first;
  const auto most = static_cast<std::uint32_t>((first.offset - at.offset) / k_header_bytes);
  const std::uint32_t ahead = seq - count_within(at.header.seq, seq - most, most);
  if (ahead == 0 || ahead >= k_backwards || (ends_log && ahead != 1)) {
    return false;
  }
  base::Buffer data;
  base::Buffer room;
  std::uint64_t offset = first.offset;
  for (; offset < in_step.offset; ++seq) {
    VARVE_ASSIGN(const UnitCheck unit, check_up_to(image, offset, in_step.offset, data, room));
    if (unit.kind != UnitKind::frame || !stands_for(unit.header.seq, seq)) {
      return false;
    }
    offset += unit.header.frame_bytes();
  }
  return ends_log || stands_for(in_step.header.seq, seq);
}

// A hurt length may skip whole frames and still end where another begins. Gives the first that was
// skipped; frames within a payload are none.
Result<std::optional<std::uint64_t>> skipped_frame(const SegmentImage& image, const RunEnd& at,
                                                   const std::optional<Proof>& first,
                                                   const Proof& in_step) {
  if (!first || first->kind != UnitKind::frame || first->offset <= at.offset + k_header_bytes ||
      first->offset >= in_step.offset) {
    return std::optional<std::uint64_t>();
  }
  // A frame of which only the length is hurt holds with another one.
  bool skipped = false;
  if (std::string_view(at.fault.word) == reason::k_lz4) {
    VARVE_ASSIGN(skipped, holds_up_to(image, at, first->offset));
  }
  if (!skipped) {
    VARVE_ASSIGN(skipped, counted_on(image, at, *first, in_step));
  }
  return skipped ? std::optional(first->offset) : std::nullopt;
}

}  // namespace

Result<void> fix_horizon(SegmentImage& image) {
  VARVE_ASSIGN(const io::FileIdentity now, image.file().identity());
  if (!modified_lately(now)) {
    image.set_quiet_since_ns(now.modified_ns);
    return {};
  }
  VARVE_ASSIGN(const HeaderSummary summary, walk_headers(image, image.live_start()));
  if (summary.end.kind == UnitKind::marker || summary.end.kind == UnitKind::zero_header) {
    image.set_horizon(summary.end.offset);
  }
  return {};
}

Result<std::optional<Damage>> judge_zeros(const SegmentImage& image, bool is_final, RunEnd at,
                                          const WalkOptions& options, TailScanner& scanner) {
  if (at.offset >= image.live_start()) {
    return std::nullopt;
  }
  VARVE_ASSIGN(const Search search, search_from(at.offset + 1, true, scanner));
  if (!search.first) {
    return std::nullopt;
  }
  at.kind = UnitKind::invalid;
  at.fault = {reason::k_both_lengths_zero, 0, {}, {}};
  return Damage{
      is_final ? Damage::Kind::committed : Damage::Kind::earlier, at, search.first,
      options.policy == Policy::strict ? std::nullopt : std::optional(search.first->offset)};
}

Result<Damage> judge_batch(const SegmentImage& image, RunEnd at, const WalkOptions& options,
                           TailScanner& scanner) {
  const SegmentImage::Unfinished& batch = image.unfinished().value();
  const RunEnd gap{batch.at_end.kind, batch.end, batch.at_end.header, {}};
  Search search;
  if (!batch.is_one_write) {
    // After a header of zeros, an end marker alone proves nothing (section 4).
    VARVE_ASSIGN(search, search_from(gap.offset + 1, gap.kind != UnitKind::zero_header, scanner));
  }
  at.kind = UnitKind::invalid;
  at.fault = {k_unfinished_batch, 0, {}, {}};
  if (!search.first && !search.given_up) {
    return Damage{Damage::Kind::torn, at, {}, {}};
  }
  // Last, so that no proof is younger than the gap.
  VARVE_ASSIGN(const bool changed, changed_meanwhile(image, gap, options.settle_ms));
  if (changed) {
    return Damage{Damage::Kind::in_progress, at, {}, {}};
  }
  const auto kind = search.first ? Damage::Kind::committed : Damage::Kind::undecided;
  return Damage{kind, at, search.first, {}};
}

Result<Damage> judge(const SegmentImage& image, bool is_final, const RunEnd& at,
                     const WalkOptions& options, TailScanner& scanner) {
  if (image.unfinished() && image.unfinished()->contains(at.offset)) {
    return judge_batch(image, at, options, scanner);
  }
  Damage damage;
  damage.at = at;
  const bool go_on = options.policy != Policy::strict;
  if (at.kind == UnitKind::frame) {
    damage.kind = Damage::Kind::limit;
    if (go_on) {
      damage.resume = at.offset + at.header.frame_bytes();
    }
    return damage;
  }
  const bool unchecked = std::string_view(at.fault.word) == reason::k_scan_limit;
  damage.kind = unchecked  ? Damage::Kind::undecided
                : is_final ? Damage::Kind::committed
                           : Damage::Kind::earlier;
  if (!is_final && !go_on) {
    return damage;
  }
  // Markers prove something in the last segment only.
  VARVE_ASSIGN(Search search, search_from(at.offset + 1, is_final, scanner));
  std::optional<Proof> in_step;
  if (go_on || search.given_up) {
    VARVE_ASSIGN(in_step, unit_behind(image, at, search, scanner));
  }
  if (is_final) {
    // Last, so that no proof is younger than what it is held against. A frame that was not checked
    // may well hold, and that is no sign of a writer.
    VARVE_ASSIGN(const bool changed,
                 changed_meanwhile(image, at, unchecked ? 0 : options.settle_ms));
    if (changed) {
      damage.kind = Damage::Kind::in_progress;
      return damage;
    }
    damage.proof = search.given_up ? in_step : search.first;
    if (!damage.proof) {
      damage.kind = search.given_up || unchecked ? Damage::Kind::undecided : Damage::Kind::torn;
      return damage;
    }
  }
  if (!go_on) {
    return damage;
  }
  if (in_step) {
    VARVE_ASSIGN(const auto skipped, skipped_frame(image, at, search.first, *in_step));
    damage.resume = skipped.value_or(in_step->offset);
    return damage;
  }
  if (search.first && search.first->kind == UnitKind::marker) {
    VARVE_ASSIGN(search, search_from(search.first->offset + 1, false, scanner));
  }
  if (search.first) {
    damage.resume = search.first->offset;
  }
  return damage;
}

Result<std::optional<BehindEnd>> look_behind(const SegmentImage& image, const SegmentEnd& end,
                                             TailScanner& scanner) {
  if (end.moved_on ||
      (end.kind != SegmentEnd::Kind::marker && end.kind != SegmentEnd::Kind::zero_header)) {
    // Beyond the horizon; or fewer than 16 bytes are left, which are ignored (section 4).
    return std::optional<BehindEnd>();
  }
  const std::uint64_t from = end.offset + k_header_bytes;
  VARVE_ASSIGN(const auto first, image.first_nonzero(from));
  if (!first) {
    return std::optional<BehindEnd>();
  }
  BehindEnd out;
  out.first_nonzero = *first;
  VARVE_ASSIGN(const Search search, search_from(from, false, scanner));
  out.frame = search.first;
  out.undecided = search.given_up;
  out.last_nonzero = scanner.last_nonzero().value_or(*first);
  return out;
}

Result<std::optional<BehindEnd>> settled_remains(const SegmentImage& image, const SegmentEnd& end,
                                                 unsigned settle_ms) {
  const auto still_the_end = [&]() -> Result<bool> {
    VARVE_ASSIGN(const HeaderCheck now, header_at(image, end.offset, image.logical_bytes()));
    return now.kind == UnitKind::marker || now.kind == UnitKind::zero_header;
  };
  // An append overwrites the end before anything past it is valid. The first check spares a search
  // through the frames of a busy writer; the last one decides.
  VARVE_ASSIGN(const bool before, still_the_end());
  if (!before) {
    return std::optional<BehindEnd>();
  }
  TailScanner scanner(image);
  VARVE_ASSIGN(const auto remains, look_behind(image, end, scanner));
  if (!remains) {
    return remains;
  }
  VARVE_ASSIGN(const io::FileIdentity identity, image.file().identity());
  VARVE_ASSIGN(bool stays, still_the_end());
  if (stays && remains->frame && settle_ms != 0 && modified_lately(identity)) {
    std::this_thread::sleep_for(std::chrono::milliseconds(settle_ms));
    VARVE_ASSIGN(stays, still_the_end());
  }
  return stays ? remains : std::nullopt;
}

SegmentEnd end_of_run(const RunEnd& run) {
  using Kind = SegmentEnd::Kind;
  return {run.kind == UnitKind::marker        ? Kind::marker
          : run.kind == UnitKind::zero_header ? Kind::zero_header
                                              : Kind::short_end,
          run.offset, false};
}

}  // namespace varve::arena
