// SPDX-License-Identifier: MIT OR Apache-2.0
// Scanning the log face, forwards and backwards.

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "arena/codec/generation_name.hpp"
#include "arena/commands/bookmark.hpp"
#include "arena/commands/scan_walk.hpp"
#include "arena/commands/view.hpp"
#include "arena/log/position.hpp"
#include "arena/log/record_index.hpp"
#include "arena/read/findings.hpp"
#include "arena/read/header_walk.hpp"
#include "arena/read/log_rows.hpp"
#include "arena/read/log_walk.hpp"
#include "arena/state/state_rows.hpp"
#include "base/reasons.hpp"
#include "base/whole_number.hpp"
#include "engine/row_batcher.hpp"
#include "engine/scan_delivery.hpp"
#include "engine/state_order.hpp"
#include "model/log_extent.hpp"

namespace varve::arena {

namespace {

// The extent of the log, from the name of its generation.
// Record numbers repeat only after a truncation, so the log has one epoch.
model::LogExtent log_extent(std::string_view generation, std::uint64_t dropped_lazily) {
  // A compaction's generation states the number after the last record that it replaced.
  constexpr std::string_view k_compacted = "gen-c";
  model::LogExtent extent;
  extent.first = first_record_number(generation);
  extent.truncations = truncations_of(generation);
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

// The option `from`, if it is a record number and not a position.
std::optional<std::uint64_t> from_number(const ScanRequest& request) {
  const auto from = request.options.find("from");
  return from != request.options.end() ? base::whole_number<std::uint64_t>(from->second)
                                       : std::nullopt;
}

Result<LogRequest> log_request(const ScanRequest& request, const StoreMap& map) {
  const model::Projection wanted = model::project(log_schema(), request.columns);
  const auto wants = [&](LogColumn column) { return wanted[static_cast<std::size_t>(column)]; };
  LogRequest out{
      wants(LogColumn::payload) || request.mapper != nullptr || wants(LogColumn::mutations),
      model::filter_values(request.predicate, "id"), wants(LogColumn::mutations)};
  const std::uint64_t first = map.first_number();
  const std::uint64_t from = from_number(request).value_or(first);
  if (from < first) {
    return number_dropped(from, first, map.path);
  }
  out.first_frame = from - first;
  return out;
}

// The id filter leaves out payloads that it cannot decode, although they may name the id.
void report_unfiltered(std::uint64_t payloads, const StoreMap& map, ScanSummary& summary,
                       FindingSink& findings) {
  if (payloads == 0) {
    return;
  }
  summary.verdict = worse(summary.verdict, Verdict::unknown);
  findings.add(
      error_finding("filter-incomplete", map.live_prefix,
                    fmt::format("the id filter left out {} payload(s) that are encrypted, "
                                "malformed or of an unknown form; "
                                "read without the filter, or supply the key of an encrypted store",
                                payloads),
                    Verdict::unknown));
}

// Makes rows of the frames of a chunk; any thread.
class RowMaker {
 public:
  struct Scratch {
    base::Buffer room;
    PayloadScratch payload;
  };

  RowMaker(const PayloadContext& payloads, const LogRequest& request, unsigned threads)
      : payloads_(payloads), request_(request), scratch_(base::thread_count(threads)) {}

  Batch batch(const std::shared_ptr<LogRows>& rows) const {
    if (request_.wants_mutations) {
      rows->decode(payloads_);
    }
    return rows->batch(rows);
  }
  std::byte* room(LogRows& rows, const PlannedFrame& frame, unsigned worker) {
    return direct() ? rows.room(frame.header.raw_len)
                    : scratch_[worker].room.reserve(frame.header.raw_len);
  }
  // False if the filter could not inspect the payload.
  bool add(LogRows& rows, std::uint64_t number, bool is_numbered, const SegmentContext& segment,
           const PlannedFrame& frame, base::ByteSpan payload, unsigned worker) {
    if (number < request_.first_frame && is_numbered) {
      return true;
    }
    PayloadScratch& scratch = scratch_[worker].payload;
    if (!request_.ids.empty()) {
      const std::optional<bool> named = names_an_id(payloads_, payload, request_.ids, scratch);
      if (!named.value_or(false)) {
        return named.has_value();
      }
    }
    if (payloads_.key) {
      payload = look_at_payload(payloads_, payload, scratch).text;
    }
    rows.add(number, segment.file().number, segment.global(frame.offset), frame, payload,
             request_.wants_payload);
    return true;
  }

 private:
  // Whether payloads are decompressed straight into the column.
  bool direct() const { return request_.wants_payload && request_.ids.empty() && !payloads_.key; }

  const PayloadContext& payloads_;
  const LogRequest& request_;
  std::vector<Scratch> scratch_;
};

// A place in the log from which some frames can be read again: what a backward scan remembers.
struct Stretch {
  std::size_t position = 0;  // of the segment
  std::uint64_t begin = 0;
  std::uint64_t end = 0;  // behind the last of them
  std::uint64_t frames = 0;
  std::uint64_t first_number = 0;
  bool numbered = true;
};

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
              FindingSink& findings, Unnumbered& unnumbered)
      : LogWalkBase(request.strict, summary, findings, unnumbered),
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
    output.batch = maker_.batch(output.rows);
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
    return delivery_.deliver(std::move(output.batch));
  }
  std::uint64_t unfiltered() const { return unfiltered_; }
  model::ResumableSink* follower() const { return follower_; }

 private:
  RowMaker& maker_;
  const BatchMapper* mapper_;
  model::ResumableSink* follower_;
  model::ScanDelivery delivery_;
  std::uint64_t unfiltered_ = 0;
};

// First pass of a backward scan: proves the frames and remembers where stretches of them begin.
class Surveyor final : public LogWalkBase, public ScratchHandler {
 public:
  struct Output {
    std::uint64_t begin = 0;
  };
  Surveyor(unsigned threads, bool strict, ScanSummary& summary, FindingSink& findings,
           Unnumbered& unnumbered)
      : LogWalkBase(strict, summary, findings, unnumbered), ScratchHandler(threads) {}

  void begin(Output& output, const RawChunk& chunk) { output.begin = chunk.begin; }
  Result<bool> deliver(Output& output, std::span<const PlannedFrame> frames) {
    if (!frames.empty()) {
      stretches.push_back({context_->position, output.begin,
                           frames.back().offset + frames.back().header.frame_bytes(), frames.size(),
                           number_, numbered_});
    }
    VARVE_TRY(accept(frames));
    return true;
  }

  std::vector<Stretch> stretches;
};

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
        handler.skip_unnumbered(position->offset);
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

}  // namespace

Result<ScanSummary> ArenaView::scan_log(const ScanRequest& request, BatchSink& sink,
                                        FindingSink& findings) {
  ScanSummary summary;
  const WalkOptions options =
      walk_options(request.strict ? Policy::strict : Policy::report, request.threads);
  VARVE_ASSIGN(const LogRequest wanted, log_request(request, map_));
  RowMaker maker(payloads_, wanted, options.threads);
  ForwardScan scan(maker, request, sink, summary, findings, unnumbered_);
  VARVE_TRY(scan.apply_durable_option(map_, options_, request));
  VARVE_ASSIGN(const auto resumed, walk_from_bookmark(map_, options, scan.follower(), scan));
  if (!resumed.has_value()) {
    VARVE_TRY(walk_requested(map_, request, options, scan));
  }
  report_unfiltered(scan.unfiltered(), map_, summary, findings);
  return summary;
}

Result<ScanSummary> ArenaView::scan_log_reverse(const ScanRequest& request, BatchSink& sink,
                                                FindingSink& findings) {
  ScanSummary summary;
  const WalkOptions options =
      walk_options(request.strict ? Policy::strict : Policy::report, request.threads);
  Surveyor surveyor(options.threads, request.strict, summary, findings, unnumbered_);
  VARVE_TRY(surveyor.apply_durable_option(map_, options_, request));
  VARVE_TRY(walk_requested(map_, request, options, surveyor));

  struct Item {
    const Stretch* stretch = nullptr;
    std::shared_ptr<const SegmentImage> image;
    std::uint64_t unfiltered = 0;
    std::shared_ptr<LogRows> rows;
    Batch batch;
    std::optional<Error> error;
  };
  VARVE_ASSIGN(const LogRequest wanted, log_request(request, map_));
  RowMaker maker(payloads_, wanted, options.threads);
  model::ScanDelivery delivery(request, sink, findings, summary);
  std::shared_ptr<const SegmentImage> image;  // a segment is open only while items need it
  std::uint64_t unfiltered = 0;
  std::optional<Error> error;
  auto next = surveyor.stretches.rbegin();

  const auto produce = [&]() -> std::optional<Item> {
    if (next == surveyor.stretches.rend() || delivery.full() || error) {
      return std::nullopt;
    }
    Item item;
    item.stretch = &*next++;
    if (!image || image->index() != map_.segments[item.stretch->position].number) {
      auto opened = map_.open_segment(item.stretch->position);
      if (!opened) {
        error = std::move(opened).error();
        return std::nullopt;
      }
      image = *std::move(opened);
    }
    item.image = image;
    return item;
  };
  const auto work = [&](Item& item, unsigned worker) {
    const SegmentContext segment{map_, item.stretch->position, *item.image};
    ChunkReader reader(segment.image, {item.stretch->begin, false, item.stretch->end},
                       options.max_unit_bytes);
    RawChunk chunk;
    item.rows = std::make_shared<LogRows>();
    std::uint64_t done = 0;
    while (done < item.stretch->frames) {
      auto more = reader.next(chunk);
      if (!more) {
        item.error = std::move(more).error();
        return;
      }
      if (!*more) {  // the frames were there in the first pass
        item.error = fail(ErrorCode::locked, reasons::k_changing,
                          "the log changed while it was read", segment.path())
                         .error();
        return;
      }
      for (const PlannedFrame& frame : chunk.frames) {
        base::ByteSpan payload;
        if (done == item.stretch->frames) {
          break;
        }
        const auto fault = check_planned(
            frame.header, chunk.data_of(frame),
            [&] { return maker.room(*item.rows, frame, worker); }, payload);
        if (!fault && !maker.add(*item.rows, item.stretch->first_number + done,
                                 item.stretch->numbered, segment, frame, payload, worker)) {
          ++item.unfiltered;
        }
        ++done;
      }
    }
    item.rows->reverse();
    item.batch = maker.batch(item.rows);
    if (request.mapper != nullptr && item.batch.rows > 0) {
      request.mapper->map(item.batch);
    }
  };
  const auto consume = [&](Item& item) {
    if (item.error) {
      error = std::move(item.error);
      return false;
    }
    item.image.reset();
    unfiltered += item.unfiltered;
    auto go_on = delivery.deliver(std::move(item.batch));
    if (!go_on) {
      error = std::move(go_on).error();
      return false;
    }
    return *go_on;
  };
  constexpr unsigned k_max_open_segments = 16;
  const unsigned threads =
      map_.segments.size() > k_max_open_segments
          ? std::min(base::thread_count(options.threads), k_max_open_segments - 2)
          : base::thread_count(options.threads);
  base::run_ordered_pipeline<Item>(threads, threads + 2, produce, work, consume);
  if (error) {
    return std::unexpected(std::move(*error));
  }
  report_unfiltered(unfiltered, map_, summary, findings);
  return summary;
}

Result<ScanSummary> ArenaView::scan(const ScanRequest& request, BatchSink& sink,
                                    FindingSink& findings) {
  VARVE_TRY(model::refuse_reversed_state(request));
  model::warn_of_state_option(request, "sorted-edges", findings);
  if (auto* const follower = sink.resumable_sink()) {
    follower->set_extent(log_extent(map_.live_name, map_.start.ordinal));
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
  std::optional<std::uint64_t> first_number;
  if (options_.options.contains("numbers")) {
    first_number = map_.first_number();
  }
  for (std::size_t row = 0; row < batch.rows; ++row) {
    const Column& global = batch.columns[static_cast<std::size_t>(LogColumn::global)];
    append_log_line(out, payloads_, batch, row, options, scratch, first_number,
                    first_number && !unnumbered_.contains(global.value<std::uint64_t>(row)));
  }
}

}  // namespace varve::arena
