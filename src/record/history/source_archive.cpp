// SPDX-License-Identifier: MIT OR Apache-2.0
#include "record/history/source_archive.hpp"

#include <algorithm>
#include <utility>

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
  out.extent_ = listed_extent(listed);
  out.listed_ = listed;
  if (out.extent_.first == 0) {
    // The bounds of a segment exclude the first rows that it has lost.
    const auto& holes = out.extent_.holes;
    out.extent_.first =
        std::min(out.first_seq(), holes.empty() ? UINT64_MAX : holes.front().first.value_or(0));
  }
  return out;
}

Result<StoreView*> SourceArchive::view() {
  if (!view_) {
    VARVE_ASSIGN(view_, world_->open_archive(*server_, *options_));
  }
  return view_.get();
}

std::optional<std::uint64_t> SourceArchive::segment_of(std::uint64_t seq) const {
  const auto segment = std::ranges::partition_point(
      extent_.segments, [&](const model::SegmentBounds& one) { return one.last < seq; });
  return segment == extent_.segments.end() ? std::nullopt : std::optional(segment->id);
}

Result<std::optional<model::Gap>> SourceArchive::removed_after(std::uint64_t seq) const {
  VARVE_ASSIGN(const auto listed, world_->list_segments(*server_, *options_));
  const model::Continuity answer = model::check_cursor({.last = seq}, listed_extent(listed));
  return answer.kind == model::Continuity::Kind::missing ? std::optional(answer.gap) : std::nullopt;
}

std::uint64_t SourceArchive::size_bytes(std::uint64_t first, std::uint64_t last,
                                        std::int64_t until_us) const {
  std::uint64_t bytes = 0;
  for (const RemoteSegment& one : listed_) {
    if (one.bounds.max_seq >= first && one.bounds.min_seq <= last &&
        one.bounds.max_witnessed_at < until_us) {
      bytes += one.size_bytes;
    }
  }
  return bytes;
}

std::uint64_t SourceArchive::size_between(std::uint64_t first, std::int64_t since_us,
                                          std::int64_t until_us) const {
  std::uint64_t bytes = 0;
  for (const RemoteSegment& one : listed_) {
    if (one.bounds.max_seq >= first && one.bounds.max_witnessed_at >= since_us &&
        one.bounds.min_witnessed_at <= until_us) {
      bytes += one.size_bytes;
    }
  }
  return bytes;
}

Result<void> SourceArchive::sample(std::uint64_t seq,
                                   const std::function<bool(const jss::Event&)>& visit) {
  Predicate rows;
  rows.seq_first = seq;
  return read(
      rows,
      [&](std::span<const jss::Event> events) {
        return std::ranges::all_of(events, std::cref(visit));
      },
      [](const Error&) {});
}

Result<std::optional<std::uint64_t>> SourceArchive::seq_at(std::int64_t time_us) {
  const auto segment = std::ranges::find_if(
      extent_.segments, [&](const model::SegmentBounds& one) { return one.latest_us >= time_us; });
  if (segment == extent_.segments.end()) {
    return std::nullopt;
  }
  if (segment->earliest_us >= time_us) {
    return segment->first;
  }
  Predicate predicate;
  predicate.seq_first = segment->first;
  predicate.seq_last = segment->last;
  predicate.since_us = time_us;
  std::uint64_t seq = segment->last + 1;  // if compaction has dropped those rows
  VARVE_TRY(read(predicate, [&](std::span<const jss::Event> events) -> Result<bool> {
    seq = events.front().seq;
    return false;
  }));
  return seq;
}

std::uint64_t SourceArchive::start_with_gap(std::uint64_t seq, std::int64_t time_us) const {
  const auto gap = std::ranges::find_if(extent_.holes, [&](const model::Gap& one) {
    return one.first > first_seq() && one.last && *one.last < seq &&
           (one.until_us ? *one.until_us > time_us : *one.last + 1 == seq);
  });
  return gap == extent_.holes.end() ? seq : gap->first.value_or(seq);
}

Result<std::optional<RowMark>> SourceArchive::row_near(std::uint64_t seq) {
  constexpr std::uint64_t k_window = 255;  // narrow, so that the plan names one or two blocks
  Predicate predicate;
  predicate.seq_first = std::max(std::min(seq, last_seq()), first_seq());
  predicate.seq_last = *predicate.seq_first + k_window;
  VARVE_ASSIGN(StoreView* const source, view());
  VARVE_ASSIGN(const auto marks, scan_marks(*source, predicate, 1));
  return marks.empty() ? std::nullopt : std::optional(marks.front());
}

Result<std::optional<RowMark>> SourceArchive::row_before(std::uint64_t seq) {
  constexpr std::uint64_t k_window = 16'384;  // a few blocks
  Predicate predicate;
  predicate.seq_first = seq - std::min(seq, k_window);
  predicate.seq_last = std::max<std::uint64_t>(seq, 1) - 1;
  VARVE_ASSIGN(StoreView* const source, view());
  VARVE_ASSIGN(const auto marks, scan_marks(*source, predicate, k_window));
  return marks.empty() ? std::nullopt : std::optional(marks.back());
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
