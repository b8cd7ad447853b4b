// SPDX-License-Identifier: MIT OR Apache-2.0
// What forward scans and the first pass of backward ones share: numbering, damage, ends.
#pragma once

#include <utility>

#include "arena/commands/view.hpp"
#include "arena/log/durable.hpp"
#include "arena/log/losses.hpp"
#include "arena/log/record_index.hpp"
#include "arena/read/findings.hpp"
#include "arena/read/log_walk.hpp"
#include "engine/verdict_sink.hpp"
#include "varve/store.hpp"

namespace varve::arena {

class LogWalkBase {
 public:
  LogWalkBase(bool strict, ScanSummary& summary, FindingSink& findings, Unnumbered& unnumbered)
      : strict_(strict), summary_(summary), findings_(findings), unnumbered_(unnumbered) {}

  void segment(const SegmentContext& context) {
    context_ = &context;
    index_ = std::exchange(skipped_in_segment_, 0);
    const StoreMap& map = context.map;
    const std::uint32_t number = context.file().number;
    const bool follows_gap =
        number != (context.position == 0 ? 0 : map.segments[context.position - 1].number + 1);
    if (index_ == 0 && number > map.start.place.segment && (follows_gap || !numbered_)) {
      continue_at(context, 0, map.store_is_arena ? stored_start_of(map, number) : std::nullopt);
    }
    run_first_ = number_;
  }
  Result<void> apply_durable_option(const StoreMap& map, const OpenOptions& opened,
                                    const ScanRequest& request) {
    durable_ =
        map.standalone || opened.options.contains("durable") || request.options.contains("durable");
    return durable_ ? make_generation_durable(map) : Result<void>();
  }
  // The walk begins after so many frames of the log, and of its segment.
  void skip(std::uint64_t in_log, std::uint64_t in_segment) {
    number_ = in_log;
    skipped_in_segment_ = in_segment;
  }
  // The same, where damage hides how many frames of the log precede the walk.
  void skip_unnumbered(std::uint64_t global) {
    numbered_ = false;
    unnumbered_.set_from(global, true);
  }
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
        pass(context, damage.at.offset, loss);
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
      pass(context, end.offset, loss);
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
  void pass(const SegmentContext& context, std::uint64_t offset, const Loss& loss) {
    const auto next = loss.ordinal_after(ordinal());
    if (next != ordinal()) {
      number_ += next ? 0 : loss.records;
      continue_at(context, offset, next);
    }
  }
  // Without an ordinal, the rows of a bare log have no numbers from here on, and are merely
  // counted.
  void continue_at(const SegmentContext& context, std::uint64_t offset,
                   std::optional<std::uint64_t> next) {
    const std::uint64_t dropped = context.map.start.ordinal;
    const bool is_known = next >= dropped + number_;
    number_ = is_known ? *next - dropped : number_;
    numbered_ = is_known || !context.map.store_is_arena;
    unnumbered_.set_from(context.global(offset), !numbered_);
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
  Unnumbered& unnumbered_;
  const SegmentContext* context_ = nullptr;
  std::uint64_t number_ = 0;     // frames of the log so far
  std::uint64_t index_ = 0;      // frames of this segment so far
  std::uint64_t run_first_ = 0;  // number of the first frame of this run
  std::uint64_t skipped_in_segment_ = 0;
};

}  // namespace varve::arena
