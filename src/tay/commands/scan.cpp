// SPDX-License-Identifier: MIT OR Apache-2.0
#include "tay/commands/scan.hpp"

#include <algorithm>
#include <memory>
#include <utility>

#include "base/endian.hpp"
#include "tay/commands/bookmark.hpp"
#include "tay/read/examine.hpp"
#include "tay/read/log_collector.hpp"
#include "tay/read/refusal.hpp"
#include "tay/read/v2_root.hpp"
#include "tay/state/replay.hpp"

namespace varve::tay {

namespace {

std::uint64_t folded(const Id& id) { return base::u64be(id.data()) ^ base::u64be(id.data() + 8); }

model::LogExtent log_extent(const Snapshot& snapshot) {
  model::LogExtent extent{.store = snapshot.store_id ? folded(*snapshot.store_id) : 0, .first = 1};
  if (!snapshot.v2) {
    return extent;
  }
  extent.epoch = folded(snapshot.v2->current.epoch_id);
  const std::optional<Manifest>& manifest = snapshot.v2->manifest;
  extent.restarted = !manifest || manifest->source_epoch_id || manifest->source_frontier != 0;
  if (manifest && extent.restarted) {
    // A Store v1, which an epoch without a source epoch was converted from, is epoch 0.
    extent.predecessor = {manifest->source_epoch_id ? folded(*manifest->source_epoch_id) : 0,
                          manifest->source_frontier + 1};
  }
  return extent;
}

class LogScan {
 public:
  LogScan(const Snapshot& snapshot, const ScanRequest& request, const Budgets& budgets,
          BatchSink& sink, FindingSink& findings)
      : snapshot_(snapshot),
        request_(request),
        budgets_(budgets),
        sink_(sink),
        findings_(findings),
        meaning_{snapshot.version, budgets.event},
        wanted_(model::project(log_schema(), request.columns)) {}

  Result<ScanSummary> run() {
    VARVE_ASSIGN(filter_, log_filter(request_.predicate));
    if (auto* const follower = sink_.resumable_sink()) {
      follower->set_extent(log_extent(snapshot_));
    }
    for (const Refusal& problem : snapshot_.problems) {
      refuse(problem);
    }
    if ((request_.strict && refused_) || !snapshot_.segments_directory || request_.limit == 0) {
      return summary_;
    }
    VARVE_ASSIGN(const SegmentRange range, segments_for(snapshot_, filter_));
    VARVE_TRY(request_.reverse ? backwards(range) : forwards(range));
    report_undecided();
    return summary_;
  }

 private:
  void refuse(const Refusal& refusal) {
    if (!std::exchange(refused_, true)) {
      summary_.verdict = refusal.verdict;
    }
    findings_.add(to_finding(refusal));
  }
  // Also asked on workers, where nothing is counted yet unless there is a limit (one thread).
  std::uint64_t rows_left() const {
    return limited() ? request_.limit - summary_.rows : request_.limit;
  }
  bool limited() const { return request_.limit != std::numeric_limits<std::uint64_t>::max(); }

  LogPassOptions pass_options(const SegmentRange& range) {
    // Rows beyond a limit are not to be decoded: one thread takes just as many.
    LogPassOptions options = reading_options(snapshot_, budgets_, limited() ? 1 : request_.threads);
    options.policy = request_.strict ? Policy::strict : Policy::report;
    options.from_start = range.first == 0;
    options.has_highest = range.last == snapshot_.segments.size();
    options.refused = [this](const Refusal& refusal) { refuse(refusal); };
    return options;
  }

  std::vector<Segment> part(const SegmentRange& range) const {
    return {snapshot_.segments.begin() + static_cast<std::ptrdiff_t>(range.first),
            snapshot_.segments.begin() + static_cast<std::ptrdiff_t>(range.last)};
  }

  void report_undecided() {
    if (undecided_ == 0) {
      return;
    }
    undecided_finding_.verdict = Verdict::unknown;
    undecided_finding_.code = "filter-undecided";
    undecided_finding_.unit = "record";
    undecided_finding_.message =
        "the filter left out " + std::to_string(undecided_) +
        (undecided_ == 1 ? " record" : " records") +
        " whose payload does not decode; filter by sequence or type to see them";
    summary_.verdict = worse(summary_.verdict, Verdict::unknown);
    findings_.add(std::move(undecided_finding_));
  }

  Result<bool> hand_over(const Segment& segment, LogCollector& collector) {
    if (undecided_ == 0 && collector.undecided() != 0) {
      undecided_finding_.file = snapshot_.segments_prefix + segment.name;
      undecided_finding_.offset = collector.first_undecided_offset();
    }
    undecided_ += collector.undecided();
    Batch batch = std::move(collector.batch());
    if (batch.rows == 0) {
      return true;
    }
    summary_.rows += batch.rows;
    VARVE_ASSIGN(const bool more, sink_.consume(std::move(batch)));
    return more && rows_left() != 0;
  }

  Result<void> forwards(SegmentRange range) {
    auto* const follower = sink_.resumable_sink();
    const std::optional<ProvenRun> known = resume_at_bookmark(snapshot_, follower, range);
    std::vector<Segment> segments = part(range);
    LogPassOptions options = pass_options(range);
    if (known) {
      options.proven.resize(segments.size());
      options.proven.front() = *known;
    }
    options.make_collector = [&](std::size_t segment) {
      return std::make_unique<LogCollector>(filter_, meaning_, segments[segment].id, wanted_,
                                            rows_left(), request_.mapper);
    };
    // Behind a leap in the sequences, lower ones may still come.
    bool in_order = range.in_order;
    std::uint64_t next = 0;
    options.deliver = [&](std::size_t segment, const LogRun& run,
                          RecordCollector* collector) -> Result<bool> {
      in_order = in_order && (next == 0 || run.first_sequence == next);
      next = run.first_sequence + run.count;
      if (in_order && run.first_sequence > filter_.seq_last) {
        return false;
      }
      return hand_over(segments[segment], *static_cast<LogCollector*>(collector));
    };
    VARVE_ASSIGN(const LogPassResult pass,
                 run_log_pass(*snapshot_.segments_directory, segments, options));
    return pass.stopped ? Result<void>() : set_bookmark(snapshot_, segments, follower);
  }

  // Segment by segment from the newest: proven forwards, delivered backwards.
  Result<void> backwards(const SegmentRange& range) {
    std::uint64_t first_behind = 0;  // of the segment that was read before
    for (std::size_t i = range.last; i-- > range.first;) {
      const SegmentRange one{i, i + 1};
      std::vector<Segment> segments = part(one);
      LogPassOptions options = pass_options(one);
      options.from_start = i == 0;
      VARVE_ASSIGN(const LogPassResult walked,
                   run_log_pass(*snapshot_.segments_directory, segments, options));
      check_seam(segments[0], first_behind, walked.totals.next_sequence);
      if (request_.strict && refused_) {
        return {};
      }
      VARVE_ASSIGN(const bool more, backwards_in(segments[0]));
      if (!more) {
        return {};
      }
      first_behind = is_in_place(segments[0]) ? segments[0].header->first_sequence : 0;
    }
    return {};
  }

  bool is_in_place(const Segment& segment) const {
    return segment.header && segment.header->segment_id == segment.id &&
           segment.header->store_id == snapshot_.store_id.value_or(segment.header->store_id);
  }

  // Section 8 between a segment and the one behind it.
  void check_seam(const Segment& segment, std::uint64_t first_behind, std::uint64_t next) {
    if (first_behind == 0 || first_behind == next || segment.hurt) {
      return;
    }
    Refusal refusal = make_refusal(
        RefusalKind::continuity, "topology", "first_sequence", {segment.id + 1, next, first_behind},
        "the segment's first sequence does not follow the previous segment");
    refusal.physical_kind = "discovery_error";
    refusal.offset = 0;
    refusal.unit = "header";
    refusal.expected = Number::decimal(next);
    refusal.actual = Number::decimal(first_behind);
    refusal.file = snapshot_.segments_prefix + segment_name(segment.id + 1);
    refuse(refusal);
  }

  Result<bool> backwards_in(const Segment& segment) {
    VARVE_ASSIGN(const auto file, open_listed(*snapshot_.segments_directory, segment.name));
    Bytes bytes;
    for (std::size_t i = segment.runs.size(); i-- > 0;) {
      const LogRun& run = segment.runs[i];
      VARVE_TRY(read_run(*file, run, bytes));
      std::vector<std::size_t> places;
      for_each_record(bytes, 0, [&](const RecordHeader&, std::uint64_t at, ByteSpan) {
        places.push_back(static_cast<std::size_t>(at));
        return true;
      });
      LogCollector collector(filter_, meaning_, segment.id, wanted_, rows_left(), request_.mapper);
      for (std::size_t k = places.size(); k-- > 0;) {
        const RecordHeader header = load_record_header(bytes.data() + places[k]);
        const ByteSpan payload =
            ByteSpan(bytes).subspan(places[k] + k_record_header_bytes, header.payload_length);
        if (!collector.record(header, run.begin + places[k], payload)) {
          break;
        }
      }
      collector.finish();
      VARVE_ASSIGN(const bool more, hand_over(segment, collector));
      if (!more) {
        return false;
      }
    }
    return true;
  }

  const Snapshot& snapshot_;
  const ScanRequest& request_;
  const Budgets& budgets_;
  BatchSink& sink_;
  FindingSink& findings_;
  RecordMeaning meaning_;
  std::vector<bool> wanted_;
  LogFilter filter_;
  ScanSummary summary_;
  bool refused_ = false;
  std::uint64_t undecided_ = 0;
  Finding undecided_finding_;
};

}  // namespace

Result<ScanSummary> scan_log(const Snapshot& snapshot, const ScanRequest& request,
                             const Budgets& budgets, BatchSink& sink, FindingSink& findings) {
  return LogScan(snapshot, request, budgets, sink, findings).run();
}

}  // namespace varve::tay
