// SPDX-License-Identifier: MIT OR Apache-2.0
// Scanning the log face backwards. Frames can only be found forwards, so the scan takes the log in
// windows of whole segments, the newest first:
//
//   1. It walks a window, verifies its frames and remembers where stretches of them begin.
//   2. It reads the stretches again, from the last to the first.
//
// A window begins where the stored counts give a record's number. Without them it is the whole log.
#include <algorithm>
#include <utility>

#include "arena/codec/generation_name.hpp"
#include "arena/commands/row_maker.hpp"
#include "arena/commands/scan_walk.hpp"
#include "arena/commands/view.hpp"
#include "base/reasons.hpp"
#include "engine/scan_delivery.hpp"

namespace varve::arena {

namespace {

// A place in the log from which some frames can be read again: what a backward scan remembers.
struct Stretch {
  std::size_t position = 0;  // of the segment
  std::uint64_t begin = 0;
  std::uint64_t end = 0;  // behind the last of them
  std::uint64_t frames = 0;
  std::uint64_t first_number = 0;
  bool numbered = true;
};

// First pass of a backward scan: proves the frames and remembers where stretches of them begin.
class Surveyor final : public LogWalkBase, public ScratchHandler {
 public:
  struct Output {
    std::uint64_t begin = 0;
  };
  Surveyor(unsigned threads, bool strict, const LogRequest& wanted, ScanSummary& summary,
           FindingSink& findings)
      : LogWalkBase(strict, summary, findings), ScratchHandler(threads), wanted_(wanted) {}

  void begin(Output& output, const RawChunk& chunk) { output.begin = chunk.begin; }
  Result<bool> deliver(Output& output, std::span<const PlannedFrame> frames) {
    if (!frames.empty()) {
      stretches.push_back({context_->position, output.begin,
                           frames.back().offset + frames.back().header.frame_bytes(), frames.size(),
                           number_, numbered_});
    }
    VARVE_TRY(accept(frames));
    return frames.empty() || !numbered_ ||
           wanted_.numbers.lowest_from(wanted_.first_number + number_).has_value();
  }

  std::vector<Stretch> stretches;

 private:
  const LogRequest& wanted_;
};

// For a frame that was valid in the first pass, and is missing or corrupt in the second.
Error changed_between_passes(const SegmentContext& segment) {
  return fail(ErrorCode::locked, reasons::k_changing, "the log changed while it was read",
              segment.path())
      .error();
}

// The second pass. Returns the number of payloads that the id filter could not inspect, and sets
// `stopped` if no more rows are wanted.
Result<std::uint64_t> deliver_backwards(const StoreMap& map, const std::vector<Stretch>& stretches,
                                        const WalkOptions& options, RowMaker& maker,
                                        const BatchMapper* mapper, model::ScanDelivery& delivery,
                                        bool& stopped) {
  struct Item {
    const Stretch* stretch = nullptr;
    std::shared_ptr<const SegmentImage> image;
    std::uint64_t unfiltered = 0;
    std::shared_ptr<LogRows> rows;
    Batch batch;
    std::optional<Error> error;
  };
  std::shared_ptr<const SegmentImage> image;  // a segment is open only while items need it
  std::uint64_t unfiltered = 0;
  std::optional<Error> error;
  auto next = stretches.rbegin();

  const auto produce = [&]() -> std::optional<Item> {
    if (next == stretches.rend() || delivery.full() || error) {
      return std::nullopt;
    }
    Item item;
    item.stretch = &*next++;
    if (!image || image->index() != map.segments[item.stretch->position].number) {
      auto opened = map.open_segment(item.stretch->position);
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
    const SegmentContext segment{map, item.stretch->position, *item.image};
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
      if (!*more) {
        item.error = changed_between_passes(segment);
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
        if (fault) {
          item.error = changed_between_passes(segment);
          return;
        }
        if (!maker.add(*item.rows, item.stretch->first_number + done, item.stretch->numbered,
                       segment, frame, payload, worker)) {
          ++item.unfiltered;
        }
        ++done;
      }
    }
    item.rows->reverse();
    item.batch = maker.batch(item.rows, item.stretch->numbered);
    if (mapper != nullptr && item.batch.rows > 0) {
      mapper->map(item.batch);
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
    stopped = !*go_on;
    return *go_on;
  };
  constexpr unsigned k_max_open_segments = 16;
  const unsigned threads =
      map.segments.size() > k_max_open_segments
          ? std::min(base::thread_count(options.threads), k_max_open_segments - 2)
          : base::thread_count(options.threads);
  base::run_ordered_pipeline<Item>(threads, threads + 2, produce, work, consume);
  if (error) {
    return std::unexpected(std::move(*error));
  }
  return unfiltered;
}

}  // namespace

Result<ScanSummary> ArenaView::scan_log_reverse(const ScanRequest& request, BatchSink& sink,
                                                FindingSink& findings) {
  ScanSummary summary;
  WalkOptions options =
      walk_options(request.strict ? Policy::strict : Policy::report, request.threads);
  options.withholds_interrupted_write = true;
  VARVE_ASSIGN(const LogRequest wanted, log_request(request, options_, map_));
  Surveyor surveyor(options.threads, request.strict, wanted, summary, findings);
  VARVE_TRY(surveyor.apply_durable_option(map_, options_, request));
  VARVE_TRY(surveyor.check_start(map_));
  RowMaker maker(payloads_, wanted, options.threads);
  model::ScanDelivery delivery(request, sink, findings, summary);
  const std::uint64_t origin = first_record_number(map_.live_name);
  // A strict scan ends at the log's first fault, wherever that is.
  const bool is_one_window = request.strict || request.options.contains("from");
  ScanStarts starts(map_);
  std::uint64_t unfiltered = 0;
  auto highest = wanted.numbers.highest_up_to(UINT64_MAX);
  std::size_t end = map_.segments.size();
  for (bool stopped = false; !stopped && highest >= wanted.first_number;) {
    const ScanStart start =
        is_one_window ? starts.first() : starts.segment_up_to(*highest - origin, end);
    if (is_one_window) {
      VARVE_TRY(walk_requested(map_, request, options, surveyor));
    } else {
      VARVE_TRY(walk_from(map_, start, end, options, surveyor));
    }
    VARVE_ASSIGN(const std::uint64_t left_out,
                 deliver_backwards(map_, std::exchange(surveyor.stretches, {}), options, maker,
                                   request.mapper, delivery, stopped));
    unfiltered += left_out;
    stopped = stopped || start.position == starts.first().position;
    end = start.position;
    // The window's own first number counts, so that an empty segment before it is read too.
    highest = wanted.numbers.highest_up_to(origin + start.mark.ordinal);
  }
  report_unfiltered(unfiltered, map_, summary, findings);
  return summary;
}

}  // namespace varve::arena
