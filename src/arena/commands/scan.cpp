// SPDX-License-Identifier: MIT OR Apache-2.0
// Scanning the log face forwards, and what scans of both faces share.

#include <utility>

#include "arena/codec/generation_name.hpp"
#include "arena/commands/bookmark.hpp"
#include "arena/commands/log_rows.hpp"
#include "arena/commands/row_maker.hpp"
#include "arena/commands/scan_walk.hpp"
#include "arena/commands/view.hpp"
#include "arena/log/scan_start.hpp"
#include "arena/log/truncation_history.hpp"
#include "arena/read/log_walk.hpp"
#include "arena/state/state_rows.hpp"
#include "base/reasons.hpp"
#include "base/whole_number.hpp"
#include "engine/row_batcher.hpp"
#include "engine/scan_delivery.hpp"
#include "engine/state_order.hpp"
#include "model/extra_columns.hpp"
#include "model/log_extent.hpp"
#include "model/make_finding.hpp"

namespace varve::arena {

namespace {

// The extent of the log, mostly from the name of its generation.
// Record numbers repeat only after a truncation, so the log has one epoch.
model::LogExtent log_extent(const StoreMap& map) {
  const std::string_view generation = map.live_name;
  const std::uint64_t dropped_lazily = map.start.ordinal;
  // A compaction's generation states the number after the last record that it replaced.
  constexpr std::string_view k_compacted = "gen-c";
  model::LogExtent extent;
  extent.first = first_record_number(generation);
  extent.truncations = truncation_history(map);
  extent.restarted = extent.first != 0 && !keeps_record_numbers(generation);
  if (generation.starts_with(k_compacted)) {
    const std::string_view rest = generation.substr(k_compacted.size());
    if (const auto end = base::whole_number<std::uint64_t>(rest.substr(0, rest.find('-')))) {
      extent.predecessor = {0, *end};
    }
  }
  if (dropped_lazily != 0) {  // as after any other drop
    extent.first += dropped_lazily;
    extent.restarted = false;
    extent.predecessor = {};
  }
  return extent;
}

class ForwardScan final : public LogWalkBase {
 public:
  struct Output {
    std::shared_ptr<LogRows> rows;
    std::uint64_t first_number = 0;
    std::uint64_t seen = 0;
    std::uint64_t unfiltered = 0;
    Batch batch;
  };

  ForwardScan(RowMaker& maker, const ScanRequest& request, BatchSink& sink, ScanSummary& summary,
              FindingSink& findings)
      : LogWalkBase(request.strict, summary, findings),
        maker_(maker),
        mapper_(request.mapper),
        follower_(sink.resumable_sink()),
        delivery_(request, sink, findings, summary) {}

  void begin(Output& output, const RawChunk& chunk) {
    output.batch = {};
    if (!output.rows || output.rows.use_count() > 1) {
      output.rows = std::make_shared<LogRows>();  // a consumer kept the last batch
    }
    output.rows->clear();
    output.first_number = run_first_ + chunk.first_frame;
    output.seen = 0;
    output.unfiltered = 0;
  }
  std::byte* room(Output& output, const PlannedFrame& frame, unsigned worker) {
    return maker_.room(*output.rows, frame, worker);
  }
  void frame(Output& output, const PlannedFrame& frame, base::ByteSpan payload, unsigned worker) {
    if (!maker_.add(*output.rows, output.first_number + output.seen++, numbered_, *context_, frame,
                    payload, worker)) {
      ++output.unfiltered;
    }
  }
  void finish(Output& output, unsigned) {
    output.batch = maker_.batch(output.rows, numbered_);
    if (mapper_ != nullptr && output.batch.rows > 0) {
      mapper_->map(output.batch);
    }
  }
  Result<bool> deliver(Output& output, std::span<const PlannedFrame> frames) {
    VARVE_TRY(accept(frames));
    if (follower_ != nullptr && !frames.empty() && numbered_) {
      const std::uint64_t end = frames.back().offset + frames.back().header.frame_bytes();
      VARVE_ASSIGN(FrameBookmark bookmark,
                   bookmark_at(*context_, {context_->position, end,
                                           context_->map.start.ordinal + number_, index_}));
      follower_->set_bookmark(std::move(bookmark), context_->map.first_number() + number_);
    }
    unfiltered_ += output.unfiltered;
    VARVE_ASSIGN(const bool wants_more, delivery_.deliver(std::move(output.batch)));
    // A follower's cursor also passes the records that it does not want.
    if (!wants_more || frames.empty() || !numbered_ || follower_ != nullptr) {
      return wants_more;
    }
    const std::uint64_t next = maker_.request().first_number + number_;
    const auto wanted = maker_.request().numbers.lowest_from(next);
    if (wanted > next && may_pause_) {
      const std::uint64_t end = frames.back().offset + frames.back().header.frame_bytes();
      paused_at_ = RecordMark{*ordinal(), {context_->file().number, end}};
    }
    return wanted && !paused_at_;
  }

  // Walks only where the wanted numbers are: it seeks the first, and pauses to seek again whenever
  // a chunk ends before an unwanted record.
  Result<void> walk_numbers(const StoreMap& map, const WalkOptions& options) {
    const std::uint64_t origin = first_record_number(map.live_name);
    ScanStarts starts(map);
    for (std::optional<RecordMark> known = map.start; known;
         known = std::exchange(paused_at_, std::nullopt)) {
      const auto wanted = maker_.request().numbers.lowest_from(origin + known->ordinal);
      if (!wanted) {
        break;
      }
      const ScanStart start = starts.record(*wanted - origin, *known);
      // What has stopped this search short would stop the next one too.
      may_pause_ = map.store_is_arena && origin + start.mark.ordinal == *wanted;
      VARVE_TRY(walk_from(map, start, map.segments.size(), options, *this));
    }
    return {};
  }
  std::uint64_t unfiltered() const { return unfiltered_; }
  model::ResumableSink* follower() const { return follower_; }

 private:
  RowMaker& maker_;
  const BatchMapper* mapper_;
  model::ResumableSink* follower_;
  model::ScanDelivery delivery_;
  std::uint64_t unfiltered_ = 0;
  bool may_pause_ = false;
  std::optional<RecordMark> paused_at_;
};

}  // namespace

Result<ScanSummary> ArenaView::scan_log(const ScanRequest& request, BatchSink& sink,
                                        FindingSink& findings, const ScanStart* start) {
  ScanSummary summary;
  WalkOptions options =
      walk_options(request.strict ? Policy::strict : Policy::report, request.threads);
  options.withholds_interrupted_write = true;
  VARVE_ASSIGN(const LogRequest wanted, log_request(request, options_, map_));
  RowMaker maker(payloads_, wanted, options.threads);
  ForwardScan scan(maker, request, sink, summary, findings);
  VARVE_TRY(scan.apply_durable_option(map_, options_, request));
  VARVE_TRY(scan.check_start(map_));
  VARVE_ASSIGN(const auto resumed, walk_from_bookmark(map_, options, scan.follower(), scan));
  if (start != nullptr) {
    VARVE_TRY(walk_from(map_, *start, map_.segments.size(), options, scan));
  } else if (wanted.numbers.is_set() && scan.follower() == nullptr &&
             !request.options.contains("from")) {
    VARVE_TRY(scan.walk_numbers(map_, options));
  } else if (!resumed.has_value()) {
    VARVE_TRY(walk_requested(map_, request, options, scan));
  }
  report_unfiltered(scan.unfiltered(), map_, summary, findings);
  return summary;
}

Result<ScanSummary> ArenaView::scan(const ScanRequest& request, BatchSink& sink,
                                    FindingSink& findings) {
  VARVE_TRY(model::refuse_reversed_state(request));
  if (request.face == Face::state &&
      !model::filter_values(request.predicate, model::k_number_column).empty()) {
    return fail(ErrorCode::invalid_argument, "number",
                "the filter 'number' applies only to the log");
  }
  if (auto* const follower = sink.resumable_sink()) {
    follower->set_extent(log_extent(map_));
  }
  const Verdict structure = report_structure(findings);
  const bool unreadable =
      !map_.live || (map_.refusal && map_.refusal->reason == reasons::k_unsupported_format);
  if (request.face == Face::state && unreadable && !request.partial) {
    return std::unexpected(*map_.refusal);
  }
  if (unreadable || request.limit == 0) {
    return ScanSummary{0, unreadable ? structure : Verdict::clean};
  }
  if (names_number_below(request.predicate, map_.first_number())) {
    findings.add(model::warning_finding(
        "number-dropped", "",
        "some of the wanted records were dropped, or a compaction or salvage renumbered the log; "
        "its first record is now " +
            std::to_string(map_.first_number())));
  }
  Result<ScanSummary> summary = request.face == Face::state ? scan_state(request, sink, findings)
                                : request.reverse ? scan_log_reverse(request, sink, findings)
                                                  : scan_log(request, sink, findings);
  if (summary) {
    summary->verdict = worse(summary->verdict, structure);
  } else if (is_missing(summary.error())) {
    return fail(ErrorCode::locked, reasons::k_changing,
                "a segment was removed while the log was read, as a compaction does; try again",
                summary.error().path);
  }
  return summary;
}

void ArenaView::render(Face face, const Batch& batch, const RenderOptions& options,
                       std::string& out) const {
  if (face == Face::state) {
    for (std::size_t row = 0; row < batch.rows; ++row) {
      append_state_line(out, batch, row);
    }
    return;
  }
  PayloadScratch scratch;
  constexpr auto k_number = static_cast<std::size_t>(LogColumn::number);
  const bool with_number =
      batch.columns.size() > k_number && batch.columns[k_number].layout != Column::Layout::absent;
  for (std::size_t row = 0; row < batch.rows; ++row) {
    append_log_line(out, payloads_, batch, row, options, scratch, with_number);
  }
}

}  // namespace varve::arena
