// SPDX-License-Identifier: MIT OR Apache-2.0
#include "remote/remote_scan.hpp"

#include <algorithm>
#include <functional>
#include <mutex>
#include <numeric>
#include <set>
#include <utility>

#include "base/format.hpp"
#include "base/pipeline.hpp"
#include "base/reasons.hpp"
#include "jss/read/log_scan.hpp"
#include "jss/read/segment_gap.hpp"
#include "model/cursor.hpp"
#include "remote/remote_entries.hpp"
#include "remote/remote_extent.hpp"
#include "remote/remote_segment.hpp"

namespace varve::serve {

namespace {

// Blocks that are fetched or decoded at a time; section 17.5 allows 64.
constexpr unsigned k_blocks_at_once = 16;
// A server that is gone is not asked for everything that is left.
constexpr unsigned k_most_failures_in_a_row = 3;
// The planner's limits of section 17.4: a request above them is asked without that filter.
constexpr std::size_t k_most_dids = 10'000;
constexpr std::size_t k_most_collections = 100;

constexpr unsigned k_max_catch_up_passes = 10;

// A segment that is opened only if one of its blocks does not decode as getBlock sent it.
struct SpareSegment {
  std::once_flag once;
  Result<std::shared_ptr<RemoteSegmentReader>> reader;
};

// Whether the listing rules out a segment. Its bounds survive a compaction.
bool is_out_of_bounds(const RemoteSegment& segment, const jss::RowQuery& query) {
  const SegmentBounds& bounds = segment.bounds;
  return bounds.max_seq != 0 && !segment.unverified &&
         ((query.seq_first && bounds.max_seq < *query.seq_first) ||
          (query.seq_last && bounds.min_seq > *query.seq_last) ||
          (query.since_us && bounds.max_witnessed_at < *query.since_us) ||
          (query.until_us && bounds.min_witnessed_at >= *query.until_us));
}

// The segments and blocks that a listing or a plan names.
class RemoteSegments final : public jss::SegmentSource {
 public:
  RemoteSegments(const RemoteScanSource& source, const jss::LogScan& log, RemoteEntries& entries,
                 std::span<const model::Gap> holes)
      : source_(source), log_(log), request_(*log.scan_request), entries_(entries), holes_(holes) {}

  Result<std::optional<jss::SegmentBlocks>> next() override {
    jss::SegmentBlocks out;
    if (run_ == entry_.blocks.size()) {
      VARVE_ASSIGN(auto entry, entries_.next());
      if (entry && source_.fixed_end && entry->segment > source_.segments.back().name) {
        return out;
      }
      if (!entry) {
        pass_holes(nullptr, out);
        return out.before.empty() ? std::nullopt : std::optional(std::move(out));
      }
      const auto listed =
          std::ranges::lower_bound(source_.segments, entry->segment, {}, &RemoteSegment::name);
      if (listed != source_.segments.end() && listed->name == entry->segment) {
        pass_holes(&*listed, out);
        if (is_out_of_bounds(*listed, log_.row_query)) {
          return out;
        }
      }
      entry_ = *std::move(entry);
      run_ = 0;
      spare_ = std::make_shared<SpareSegment>();
      label_ = std::make_shared<Dictionary>();
      label_->add(entry_.segment);
    }
    out.name = source_.single ? "" : entry_.segment;
    out.label = entry_.segment;
    out.label_dictionary = label_;
    if (!entry_.blocks.empty()) {
      const auto& run = entry_.blocks[run_++];
      out.plan.frames.resize(run.last - run.first + 1);
      std::iota(out.plan.frames.begin(), out.plan.frames.end(), run.first);
      out.fetch = [this, name = out.label, spare = spare_](
                      jss::BlockReader& reader, std::uint32_t number, jss::Block& block) {
        return fetch_block(name, *spare, reader, number, block);
      };
    } else if (auto opened = open_segment(out); !opened) {
      out.error = std::move(opened).error();
    }
    return out;
  }

  // A failed fetch costs only its own rows.
  bool review(jss::ScanStep& step) override {
    if (!step.error) {
      failures_in_a_row_ = 0;
      return true;
    }
    Finding finding = jss::make_finding("remote-read", "", step.segment->name, step.error->offset,
                                        0, step.frame ? "block" : "segment", step.error->text());
    finding.verdict = Verdict::unknown;
    if (step.frame) {
      finding.index = step.block();
    }
    step.findings.push_back(std::move(finding));
    if (unread_++ == 0) {
      first_unread_ = *step.error;
    }
    step.error.reset();
    return ++failures_in_a_row_ < k_most_failures_in_a_row;
  }

  Result<void> check_all_fetched() const {
    if (unread_ == 0) {
      return {};
    }
    Error error = first_unread_;
    if (unread_ > 1) {
      error.message +=
          base::format("; {} more blocks or segments could not be fetched", unread_ - 1);
    }
    return std::unexpected(std::move(error));
  }

 private:
  // Reports the holes that the scan passes on its way to a segment, or to the end if that is null.
  void pass_holes(const RemoteSegment* segment, jss::SegmentBlocks& out) {
    for (; !holes_.empty(); holes_ = holes_.subspan(1)) {
      if (segment != nullptr &&
          (segment->bounds.max_seq == 0 ||
           (segment->bounds.min_seq < holes_.front().first) != request_.reverse)) {
        return;
      }
      out.before.push_back(jss::make_finding(model::k_hole_reason, jss::k_stage_verify, "", 0, 0,
                                             "segment", holes_.front().text()));
    }
  }

  Result<void> open_segment(jss::SegmentBlocks& out) const {
    VARVE_ASSIGN(const auto reader, RemoteSegmentReader::open(*source_.files, out.label, out.name,
                                                              log_.plan_options.walk));
    out.plan.segment = reader->first().segment;
    out.plan.walk = reader->first().walk;
    out.fetch = std::bind_front(&RemoteSegmentReader::read, reader);
    return jss::choose_frames(out.plan, log_.row_query);
  }

  Result<std::optional<Finding>> fetch_block(const std::string& name, SpareSegment& spare,
                                             jss::BlockReader& reader, std::uint32_t number,
                                             jss::Block& block) const {
    VARVE_ASSIGN(const std::string frame,
                 source_.archive->block(name, number, request_.max_memory_bytes));
    const auto fault = reader.decode(std::as_bytes(std::span(frame)), block);
    if (!fault) {
      return std::optional<Finding>();
    }
    Finding finding = jss::make_finding(
        "Decode", jss::k_stage_decode, name, 0, frame.size(), "block",
        base::format("the block that the server sent does not decode: {}", fault->word));
    finding.index = number;
    finding.expected = fault->expected;
    finding.actual = fault->actual;
    if (std::string_view(fault->word) == jss::k_frame_over_cap &&
        request_.max_memory_bytes < jss::k_max_body_bytes) {
      finding.code = "limit";
      finding.verdict = Verdict::unknown;
      finding.message = "the block is larger than the memory limit";
      return std::optional(std::move(finding));
    }
    // The reply may have been cut or replaced in transit. Only the segment can prove damage.
    std::call_once(spare.once, [&] {
      jss::WalkOptions options;
      options.max_memory_bytes = request_.max_memory_bytes;
      spare.reader = RemoteSegmentReader::open(*source_.files, name, name, options);
    });
    VARVE_ASSIGN(const auto segment, spare.reader);
    if (!segment->first().segment->trusted()) {
      return std::optional(std::move(finding));
    }
    if (number >= segment->first().walk.frames.size()) {
      return std::unexpected(source_.archive->at(
          invalid_reply("the plan names a block that does not exist").error(), name, 0));
    }
    return segment->read(reader, number, block);
  }

  const RemoteScanSource& source_;
  const jss::LogScan& log_;
  const ScanRequest& request_;
  RemoteEntries& entries_;
  std::span<const model::Gap> holes_;  // not yet passed
  RemoteEntry entry_;
  std::size_t run_ = 0;  // of entry_.blocks
  std::shared_ptr<SpareSegment> spare_;
  std::shared_ptr<Dictionary> label_;
  Error first_unread_;
  std::uint64_t unread_ = 0;
  unsigned failures_in_a_row_ = 0;
};

Result<ScanSummary> scan_entries(const RemoteScanSource& source, RemoteEntries& entries,
                                 std::span<const model::Gap> holes, jss::GapWarnings& gaps,
                                 std::optional<jss::LogOrder> order, const ScanRequest& request,
                                 BatchSink& sink, FindingSink& findings) {
  VARVE_ASSIGN(const jss::LogScan log, jss::LogScan::compile(request));
  if (request.limit == 0) {
    return ScanSummary{};
  }
  const unsigned workers = std::max(base::thread_count(request.threads), k_blocks_at_once);
  RemoteSegments segments(source, log, entries, holes);
  jss::BlockScan blocks(segments, request.reverse, std::move(order));
  auto summary = log.run(blocks, workers, workers, gaps, sink, findings);
  VARVE_TRY(segments.check_all_fetched());
  return summary;
}

}  // namespace

std::optional<jss::SnapshotRequest> plan_request_of(const Predicate& predicate) {
  jss::SnapshotRequest out;
  std::set<std::string> kinds;
  std::set<std::string> dids;
  std::set<std::string> collections;
  for (const FilterTerm& term : predicate.terms) {
    if (term.name == "did") {
      dids.insert(term.value);
    } else if (term.name == "collection") {
      collections.insert(term.value);
    } else if (term.name == "kind") {
      // The protocol knows the public kinds alone.
      const auto mask = jss::kinds_of_name(term.value);
      kinds.insert(mask && (*mask & jss::k_commit_kinds) != 0 ? "commit" : term.value);
    }
  }
  if (!kinds.empty() && !kinds.contains("commit")) {
    collections.clear();  // they would only concern commits
  }
  if (dids.size() > k_most_dids) {
    dids.clear();
  }
  if (collections.size() > k_most_collections) {
    collections.clear();
  }
  out.kinds.assign(kinds.begin(), kinds.end());
  out.dids.assign(dids.begin(), dids.end());
  out.collections.assign(collections.begin(), collections.end());
  if (predicate.seq_first && *predicate.seq_first > 1 && *predicate.seq_first <= INT64_MAX) {
    out.after_seq = *predicate.seq_first - 1;
  }
  if (predicate.seq_last && *predicate.seq_last <= INT64_MAX && *predicate.seq_last > 0) {
    out.before_seq = predicate.seq_last;
  }
  const bool nothing =
      kinds.empty() && dids.empty() && collections.empty() && !out.after_seq && !out.before_seq;
  return nothing ? std::nullopt : std::optional(std::move(out));
}

Result<ScanSummary> scan_remote_log(const RemoteScanSource& source, const ScanRequest& request,
                                    BatchSink& sink, FindingSink& findings) {
  const auto holes = holes_to_report(source.segments, request, sink);
  jss::GapWarnings gaps = gap_warnings(source.segments, request, findings);
  const jss::LogOrder order(source.single ? std::nullopt : std::optional<std::string>(""),
                            request.reverse);
  auto plan = source.single ? std::nullopt : plan_request_of(request.predicate);
  ListedEntries listed(source.segments, request.reverse);
  PlannedEntries planned(*source.archive, plan.value_or(jss::SnapshotRequest()));
  ReversedEntries reversed(planned);
  RemoteEntries& by_plan = request.reverse ? static_cast<RemoteEntries&>(reversed) : planned;
  VARVE_ASSIGN(ScanSummary summary, scan_entries(source, plan ? by_plan : listed, holes, gaps,
                                                 order, request, sink, findings));
  jss::report_displaced_rows(listed_extent(source.segments).segments, "", request, summary,
                             findings);
  if (plan && request.limit != 0 && sink.resumable_sink() != nullptr) {
    VARVE_TRY(check_still_listed(*source.archive, source.segments, request.predicate));
  }
  return summary;
}

Result<ScanSummary> scan_remote_log_to_tip(RemoteScanSource source, ScanRequest request,
                                           BatchSink& sink, FindingSink& findings) {
  struct Forward final : BatchSink {
    explicit Forward(BatchSink& to) : next(to) {}
    Result<bool> consume(Batch batch) override {
      VARVE_ASSIGN(wants_more, next.consume(std::move(batch)));
      return wants_more;
    }
    BatchSink& next;
    bool wants_more = true;
  } forward(sink);
  auto holes = holes_to_report(source.segments, request, forward);
  jss::GapWarnings gaps = gap_warnings(source.segments, request, findings);
  ScanSummary total;
  if (source.fixed_end) {
    const auto plan = plan_request_of(request.predicate);
    ListedEntries listed(source.segments, false);
    PlannedEntries planned(*source.archive, plan.value_or(jss::SnapshotRequest()));
    VARVE_ASSIGN(total, scan_entries(source, plan ? static_cast<RemoteEntries&>(planned) : listed,
                                     std::exchange(holes, {}), gaps, std::nullopt, request, forward,
                                     findings));
    VARVE_ASSIGN(const bool outdated,
                 is_outdated(*source.archive, source.segments, request.predicate));
    if (!outdated || !forward.wants_more || request.predicate.seq_last) {
      return total;
    }
    source.fixed_end = false;
    for (const RemoteSegment& segment : source.segments) {
      request.predicate.seq_first =
          std::max(request.predicate.seq_first.value_or(0), segment.bounds.max_seq + 1);
    }
  }
  for (unsigned pass = 0; pass < k_max_catch_up_passes; ++pass) {
    PlannedEntries planned(*source.archive,
                           plan_request_of(request.predicate).value_or(jss::SnapshotRequest()));
    VARVE_ASSIGN(const ScanSummary summary, scan_entries(source, planned, holes, gaps, std::nullopt,
                                                         request, forward, findings));
    holes.clear();
    total.rows += summary.rows;
    total.verdict = worse(total.verdict, summary.verdict);
    if (!forward.wants_more || request.predicate.seq_last ||
        planned.tip() < request.predicate.seq_first.value_or(1)) {
      return total;
    }
    request.predicate.seq_first = planned.tip() + 1;
  }
  return fail(ErrorCode::locked, reasons::k_changed_while_reading,
              "the server seals segments faster than they can be read; try again",
              source.archive->url());
}

}  // namespace varve::serve
