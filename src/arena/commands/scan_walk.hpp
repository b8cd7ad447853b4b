// SPDX-License-Identifier: MIT OR Apache-2.0
// What forward scans and the first pass of backward ones share: numbering, damage, ends.
#pragma once

#include <algorithm>
#include <utility>

#include "arena/log/durable.hpp"
#include "arena/log/lost_frames.hpp"
#include "arena/log/planned_end.hpp"
#include "arena/read/findings.hpp"
#include "arena/read/log_walk.hpp"
#include "varve/store.hpp"

namespace varve::arena {

class LogWalkBase {
 public:
  LogWalkBase(bool strict, ScanSummary& summary, FindingSink& findings)
      : strict_(strict), summary_(summary), findings_(findings) {}

  void segment(const SegmentContext& context) {
    context_ = &context;
    last_seq_.reset();
    index_ = std::exchange(skipped_in_segment_, 0);
    recount(context, 0);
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
  Result<bool> damage(const SegmentContext& context, const Damage& damage) {
    Finding finding = damage_finding(context, damage, index_);
    if (finding.severity == Severity::error) {
      summary_.verdict = worse(summary_.verdict, finding.verdict);
      // The lost frames keep their numbers, so that later ones keep theirs.
      VARVE_ASSIGN(const LostFrames lost, count_lost_frames(context.image, damage, last_seq_));
      number_ += lost.count;
      ++index_;
      if (!lost.exact && !std::exchange(is_uncounted_, true) && damage.resume) {
        recount(context, *damage.resume);
      }
    }
    findings_.add(std::move(finding));
    if (auto durable = committed_end_finding(context, damage.at.offset);
        durable && damage.kind == Damage::Kind::torn) {
      findings_.add(*std::move(durable));
    }
    run_first_ = number_;
    return !strict_;
  }
  Result<void> end(const SegmentContext&, const SegmentEnd&, TailScanner&) { return {}; }
  void early_end(Finding finding) {
    if (finding.severity == Severity::error) {
      is_uncounted_ = true;
      summary_.verdict = worse(summary_.verdict, finding.verdict);
    }
    findings_.add(std::move(finding));
  }

 protected:
  // After a loss of unknown size, takes the number that a LogReader gives the record at this
  // offset.
  void recount(const SegmentContext& context, std::uint64_t offset) {
    if (is_uncounted_) {
      const std::uint64_t dropped = context.map.start.ordinal;
      const auto ordinal = ordinal_at(context.map, {context.file().number, offset});
      number_ = std::max(number_ + dropped, ordinal.value_or(0)) - dropped;
      is_uncounted_ = offset != 0;  // so a segment is counted at most twice
    }
  }

  Result<void> accept(std::span<const PlannedFrame> frames) {
    if (frames.empty()) {
      return {};
    }
    number_ += frames.size();
    index_ += frames.size();
    const auto& [offset, header] = frames.back();
    last_seq_ = header.seq;
    if (durable_) {
      VARVE_TRY(
          make_durable(context_->map, {context_->file().number, offset + header.frame_bytes()}));
    }
    return {};
  }

  bool durable_ = false;
  bool is_uncounted_ = false;
  std::optional<std::uint32_t> last_seq_;  // in this segment
  bool strict_;
  ScanSummary& summary_;
  FindingSink& findings_;
  const SegmentContext* context_ = nullptr;
  std::uint64_t number_ = 0;     // frames of the log so far
  std::uint64_t index_ = 0;      // frames of this segment so far
  std::uint64_t run_first_ = 0;  // number of the first frame of this run
  std::uint64_t skipped_in_segment_ = 0;
};

}  // namespace varve::arena
