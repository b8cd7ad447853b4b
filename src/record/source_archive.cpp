// SPDX-License-Identifier: MIT OR Apache-2.0
#include "record/source_archive.hpp"

#include <algorithm>
#include <iterator>
#include <utility>

#include "jss/read/gap_notes.hpp"
#include "remote/remote_extent.hpp"

namespace varve::serve {

namespace {

// Keeps the first error that must end a scan, so that no later row is taken.
class SourceFindings final : public FindingSink {
 public:
  SourceFindings(const std::string& url, const std::function<void(const Error&)>& skipped)
      : url_(url), skipped_(skipped) {}

  void add(Finding finding) override {
    if (finding.severity != Severity::error || error) {
      return;
    }
    Error fault = to_error(finding);
    fault.path = url_ + "/" + finding.file;
    if (finding.verdict == Verdict::damaged && skipped_) {
      skipped_(fault);
      return;
    }
    if (finding.verdict == Verdict::damaged) {
      fault.message += "; pass --allow-gap to continue without the damaged rows";
    }
    error = std::move(fault);
  }

  std::optional<Error> error;

 private:
  const std::string& url_;
  const std::function<void(const Error&)>& skipped_;
};

}  // namespace

Result<SourceArchive> SourceArchive::open(RecordWorld& world, const RemoteAddress& server,
                                          const RemoteOptions& options) {
  VARVE_ASSIGN(const auto listed, world.list_segments(server, options));
  SourceArchive out;
  out.world_ = &world;
  out.server_ = &server;
  out.options_ = &options;
  bool hole = false;
  for (std::size_t at = 0; at < listed.size(); ++at) {
    const RemoteSegment& segment = listed[at];
    hole = hole || (at != 0 && segment.index != listed[at - 1].index + 1);
    if (segment.bounds.max_seq == 0) {
      continue;
    }
    if (out.runs_.empty() || hole) {
      out.runs_.push_back({segment.bounds.min_seq, 0, !out.runs_.empty()});
    }
    hole = false;
    out.runs_.back().last_seq = std::max(out.runs_.back().last_seq, segment.bounds.max_seq);
    out.segments_.push_back(segment);
  }
  const model::LogExtent extent = listed_extent(listed);
  out.kept_from_seq_ = extent.first != 0 ? extent.first : out.first_seq();
  std::ranges::copy_if(extent.holes, std::back_inserter(out.losses_),
                       [](const model::Gap& gap) { return gap.recorded && jss::is_own_loss(gap); });
  return out;
}

std::optional<model::Gap> SourceArchive::loss_from(std::uint64_t seq) const {
  const auto loss =
      std::ranges::find_if(losses_, [&](const model::Gap& gap) { return gap.last >= seq; });
  return loss == losses_.end() ? std::nullopt : std::optional(*loss);
}

Result<StoreView*> SourceArchive::view() {
  if (!view_) {
    VARVE_ASSIGN(view_, world_->open_archive(*server_, *options_));
  }
  return view_.get();
}

std::optional<SourceArchive::Run> SourceArchive::run_after(std::uint64_t seq) const {
  const auto run = std::ranges::find_if(runs_, [&](const Run& one) { return one.last_seq > seq; });
  return run == runs_.end() ? std::nullopt : std::optional(*run);
}

bool SourceArchive::never_had(std::uint64_t seq) const {
  const auto surround = [&](const RemoteSegment& one, const RemoteSegment& next) {
    return one.index + 1 == next.index && one.bounds.max_seq < seq && seq < next.bounds.min_seq;
  };
  return std::ranges::adjacent_find(segments_, surround) != segments_.end() &&
         std::ranges::none_of(losses_, [&](const auto& gap) { return gap.overlaps(seq, seq); });
}

std::optional<std::uint64_t> SourceArchive::segment_of(std::uint64_t seq) const {
  const auto segment = std::ranges::partition_point(
      segments_, [&](const RemoteSegment& one) { return one.bounds.max_seq < seq; });
  return segment == segments_.end() ? std::nullopt : std::optional(segment->index);
}

Result<std::optional<model::Gap>> SourceArchive::removed_after(std::uint64_t seq) const {
  VARVE_ASSIGN(const auto listed, world_->list_segments(*server_, *options_));
  const model::Continuity answer = model::check_cursor({.last = seq}, listed_extent(listed));
  return answer.kind == model::Continuity::Kind::missing ? std::optional(answer.gap) : std::nullopt;
}

Result<std::optional<std::uint64_t>> SourceArchive::seq_at(std::int64_t time_us) {
  const auto segment = std::ranges::find_if(
      segments_, [&](const RemoteSegment& one) { return one.bounds.max_witnessed_at >= time_us; });
  if (segment == segments_.end()) {
    return std::nullopt;
  }
  if (segment->bounds.min_witnessed_at >= time_us) {
    return segment->bounds.min_seq;
  }
  Predicate predicate;
  predicate.seq_first = segment->bounds.min_seq;
  predicate.seq_last = segment->bounds.max_seq;
  predicate.since_us = time_us;
  std::uint64_t seq = segment->bounds.max_seq + 1;  // if compaction has dropped those rows
  VARVE_TRY(read(predicate, [&](std::span<const jss::Event> events) -> Result<bool> {
    seq = events.front().seq;
    return false;
  }));
  return seq;
}

Result<std::optional<RowMark>> SourceArchive::row_near(std::uint64_t seq) {
  constexpr std::uint64_t k_window = 255;  // narrow, so that the plan names one or two blocks
  Predicate predicate;
  predicate.seq_first = std::max(std::min(seq, runs_.back().last_seq), first_seq());
  predicate.seq_last = *predicate.seq_first + k_window;
  VARVE_ASSIGN(StoreView* const source, view());
  VARVE_ASSIGN(const auto marks, scan_marks(*source, predicate, 1));
  return marks.empty() ? std::nullopt : std::optional(marks.front());
}

Result<void> SourceArchive::read(const Predicate& predicate, const jss::EventVisitor& visit,
                                 const std::function<void(const Error&)>& skipped) {
  VARVE_ASSIGN(StoreView* const source, view());
  ScanRequest request;
  request.predicate = predicate;
  request.strict = !skipped;
  request.threads = 2;
  const std::string url = server_->archive_url();
  SourceFindings findings(url, skipped);
  VARVE_TRY(jss::scan_events(*source, std::move(request), findings,
                             [&](std::span<const jss::Event> events) {
                               return findings.error ? Result<bool>(false) : visit(events);
                             }));
  return findings.error ? Result<void>(std::unexpected(*findings.error)) : Result<void>();
}

}  // namespace varve::serve
