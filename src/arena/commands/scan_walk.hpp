// SPDX-License-Identifier: MIT OR Apache-2.0
// What forward scans and the first pass of backward ones share: numbering, damage, ends, and
// where they begin.
#pragma once

#include <utility>

#include "arena/commands/row_maker.hpp"
#include "arena/log/durable.hpp"
#include "arena/log/losses.hpp"
#include "arena/log/position.hpp"
#include "arena/log/record_index.hpp"
#include "arena/log/scan_start.hpp"
#include "arena/read/findings.hpp"
#include "arena/read/header_walk.hpp"
#include "arena/read/log_walk.hpp"
#include "engine/verdict_sink.hpp"
#include "varve/store.hpp"

namespace varve::arena {

class LogWalkBase {
 public:
  LogWalkBase(bool strict, ScanSummary& summary, FindingSink& findings)
      : strict_(strict), summary_(summary), findings_(findings) {}

  void segment(const SegmentContext& context) {
    context_ = &context;
    index_ = std::exchange(skipped_in_segment_, 0);
    const StoreMap& map = context.map;
    const std::uint32_t number = context.file().number;
    const bool follows_gap =
        number != (context.position == 0 ? 0 : map.segments[context.position - 1].number + 1);
    if (index_ == 0 && number > map.start.place.segment && (follows_gap || !numbered_)) {
      continue_at(context, map.store_is_arena ? stored_start_of(map, number) : std::nullopt);
    }
    run_first_ = number_;
  }
  Result<void> apply_durable_option(const StoreMap& map, const OpenOptions& opened,
                                    const ScanRequest& request) {
    durable_ =
        map.standalone || opened.options.contains("durable") || request.options.contains("durable");
    return durable_ ? make_generation_durable(map) : Result<void>();
  }
  Result<void> check_start(const StoreMap& map) {
    VARVE_ASSIGN(auto lost, start_past_end_finding(map));
    if (lost) {
      early_end(*std::move(lost));
    }
    return {};
  }
  // The walk begins after so many frames of the log, and of its segment.
  void skip(std::uint64_t in_log, std::uint64_t in_segment) {
    number_ = in_log;
    numbered_ = true;
    skipped_in_segment_ = in_segment;
  }
  // The same, where damage hides how many frames of the log precede the walk.
  void skip_unnumbered() { numbered_ = false; }
  Result<bool> damage(const SegmentContext& context, const Damage& damage) {
    Finding finding = damage_finding(context, damage, index_);
    if (finding.severity == Severity::error) {
      summary_.verdict = worse(summary_.verdict, finding.verdict);
      // The lost frames keep their numbers, so that later ones keep theirs.
      ++index_;
      if (damage.kind == Damage::Kind::limit) {
        ++number_;
      } else if (damage.kind != Damage::Kind::torn && !strict_) {
        VARVE_ASSIGN(const Loss loss, judge_of(context).at_damage(damage, {ordinal(), {}}));
        pass(context, loss);
      }
    }
    findings_.add(std::move(finding));
    if (auto durable = committed_end_finding(context, damage.at.offset);
        durable && damage.kind == Damage::Kind::torn) {
      summary_.verdict = worse(summary_.verdict, durable->verdict);
      findings_.add(*std::move(durable));
    }
    run_first_ = number_;
    return !strict_;
  }
  Result<void> end(const SegmentContext& context, const SegmentEnd& end, TailScanner&) {
    if (!context.is_final()) {
      VARVE_ASSIGN(const Loss loss, judge_of(context).at_end(end, {ordinal(), {}}));
      pass(context, loss);
    }
    return {};
  }
  void early_end(Finding finding) {
    summary_.verdict = model::verdict_after(summary_.verdict, finding);
    findings_.add(std::move(finding));
  }

 protected:
  std::optional<std::uint64_t> ordinal() const {
    return numbered_ ? std::optional(context_->map.start.ordinal + number_) : std::nullopt;
  }
  void pass(const SegmentContext& context, const Loss& loss) {
    const auto next = loss.ordinal_after(ordinal());
    if (next != ordinal()) {
      number_ += next ? 0 : loss.records;
      continue_at(context, next);
    }
  }
  // Without an ordinal, the rows of a bare log have no numbers from here on, and are merely
  // counted.
  void continue_at(const SegmentContext& context, std::optional<std::uint64_t> next) {
    const std::uint64_t dropped = context.map.start.ordinal;
    const bool is_known = next >= dropped + number_;
    number_ = is_known ? *next - dropped : number_;
    numbered_ = is_known || !context.map.store_is_arena;
  }

  Result<void> accept(std::span<const PlannedFrame> frames) {
    if (frames.empty()) {
      return {};
    }
    number_ += frames.size();
    index_ += frames.size();
    const auto& [offset, header] = frames.back();
    if (durable_) {
      VARVE_TRY(
          make_durable(context_->map, {context_->file().number, offset + header.frame_bytes()}));
    }
    return {};
  }

  bool durable_ = false;
  bool numbered_ = true;  // `number_` gives the true number of the next record
  bool strict_;
  ScanSummary& summary_;
  FindingSink& findings_;
  const SegmentContext* context_ = nullptr;
  std::uint64_t number_ = 0;     // frames of the log so far
  std::uint64_t index_ = 0;      // frames of this segment so far
  std::uint64_t run_first_ = 0;  // number of the first frame of this run
  std::uint64_t skipped_in_segment_ = 0;
};

// Walks the log from `start` up to the segment at the position `end`. False if it was stopped.
template <class Handler>
Result<bool> walk_from(const StoreMap& map, const ScanStart& start, std::size_t end,
                       const WalkOptions& options, Handler& handler) {
  handler.skip(start.mark.ordinal - map.start.ordinal, start.in_segment);
  bool more = true;
  for (std::size_t position = start.position; more && position < end; ++position) {
    const LogPlace place = std::max(start.mark.place, {map.segments[position].number, 0});
    VARVE_ASSIGN(const auto image, open_for_walk(map, position));
    VARVE_ASSIGN(more, walk_image(map, position, *image, place.offset, options, handler));
  }
  return more;
}

// Walks the log, from the position in the option `from` if there is one. The frames before it are
// not verified; their headers are read to number the rows.
template <class Handler>
Result<bool> walk_requested(const StoreMap& map, const ScanRequest& request,
                            const WalkOptions& options, Handler& handler) {
  const auto from = request.options.find("from");
  if (from == request.options.end() || from_number(request)) {
    return walk_log(map, options, handler);
  }
  const auto position = Position::parse(from->second);
  if (!position) {
    return fail(ErrorCode::invalid_argument, "from",
                "--from takes a record number, or a position GENERATION@OFFSET, such as " +
                    map.live_name + "@0");
  }
  VARVE_ASSIGN(const LogPlace place, place_of(*position, map.live_name, map.geometry, map.path));
  if (place <= map.start.place && map.start.ordinal != 0) {
    return place == map.start.place ? walk_log(map, options, handler)
                                    : position_dropped(*position, map.path);
  }
  std::uint64_t skipped = 0;
  bool begun = false;
  for (std::size_t i = 0; i < map.segments.size(); ++i) {
    VARVE_ASSIGN(const auto image, open_for_walk(map, i));
    if (map.segments[i].number < place.segment) {
      VARVE_ASSIGN(const HeaderSummary headers,
                   map.store_is_arena ? HeaderSummary() : walk_headers(*image));
      skipped += headers.frames;
      continue;
    }
    const std::uint64_t start = begun ? 0 : place.offset;
    if (!std::exchange(begun, true)) {
      VARVE_ASSIGN(const auto frames, frames_before(*image, start));
      if (!frames || map.segments[i].number != place.segment) {
        return no_record_at(*position, map.path);
      }
      const auto ordinal = map.store_is_arena ? ordinal_at(map, place) : skipped + *frames;
      handler.skip(ordinal.value_or(map.start.ordinal) - map.start.ordinal, *frames);
      if (!ordinal) {
        handler.skip_unnumbered();
      }
    }
    VARVE_ASSIGN(const bool go_on, walk_image(map, i, *image, start, options, handler));
    if (!go_on) {
      return false;
    }
  }
  if (!begun && place != LogPlace{static_cast<std::uint32_t>(map.segments.size()), 0}) {
    return no_record_at(*position, map.path);
  }
  return true;
}

}  // namespace varve::arena
