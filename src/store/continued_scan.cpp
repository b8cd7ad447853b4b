// SPDX-License-Identifier: MIT OR Apache-2.0
#include "store/continued_scan.hpp"

#include <algorithm>
#include <utility>
#include <vector>

#include "base/assert.hpp"
#include "base/format.hpp"
#include "base/reasons.hpp"
#include "engine/batch_slice.hpp"
#include "model/descriptor.hpp"
#include "model/gap_list.hpp"
#include "model/make_finding.hpp"
#include "model/resumable_sink.hpp"
#include "model/snapshot.hpp"
#include "store/complete_scan.hpp"

namespace varve::store {

namespace {

using model::Continuity;

class FirstNumber final : public BatchSink {
 public:
  explicit FirstNumber(const model::CursorMaker& maker) : maker_(maker) {}
  Result<bool> consume(Batch batch) override {
    number = maker_.number(batch, 0, 0, {});
    return false;
  }
  std::uint64_t number = 0;

 private:
  const model::CursorMaker& maker_;
};

// The lowest sequence number that the log has had since its oldest segment began; 0 if it is empty.
Result<std::uint64_t> first_sequence(StoreView& view, const model::LogExtent& extent,
                                     const model::CursorMaker& maker) {
  if (extent.first != 0 || !extent.segments.empty()) {
    return extent.first != 0 ? extent.first : extent.segments.front().first;
  }
  ScanRequest request;
  request.limit = 1;
  FirstNumber first(maker);
  FindingList ignored(0);
  VARVE_TRY(view.scan(request, first, ignored));
  return first.number;
}

}  // namespace

bool has_several_logs(const Format& format, StoreView& view) {
  // In a typed table of an archive, a record's field may have that name.
  return !format.has_seq() && view.schema(Face::log).find("tenant") >= 0;
}

// One scan of the view.
class ContinuedScan::Pass final : public model::ResumableSink, public FindingSink {
 public:
  // Unless the cursor was `checked`, the pass delivers only if the bookmark applies.
  Pass(ContinuedScan& scan, const model::CursorMaker& maker, const ScanRequest& request,
       BatchSink& sink, FindingSink& met, bool checked)
      : scan_(scan), maker_(maker), request_(request), sink_(sink), met_(met), checked_(checked) {}

  void add(Finding finding) override {
    if (finding.severity == Severity::error && finding.unit == "header" &&
        !extent_.segments.empty()) {
      scan_.doubted_segment_ = extent_.segments.back().id;
    }
    if (scan_.damaged_store_ && !damage_ && is_damage(finding)) {
      damage_ = damage_refusal(finding, *scan_.damaged_store_, "--allow-gap");
    }
    met_.add(std::move(finding));
  }

  void set_extent(model::LogExtent extent) override {
    // The format may begin its scan again, as long as it has delivered nothing.
    extent_ = std::move(extent);
    rows_ = 0;
    resumed_ = false;
    reached_.reset();
    const Continuity now =
        scan_.beyond_filter(model::check_cursor(scan_.cursor_, extent_), extent_);
    continues_ = now.kind == Continuity::Kind::continues;
    next_ = now.next;
    for (const model::Gap& gap : scan_.source_gaps_) {
      extent_.holes.insert(
          std::ranges::upper_bound(extent_.holes, gap.first, {}, &model::Gap::first), gap);
    }
  }
  void resume() override {
    rows_ = scan_.bookmark_rows_;
    resumed_ = true;
  }
  void set_bookmark(std::any place, std::uint64_t end) override {
    reached_ = std::move(place);
    end_ = end;
  }

  Result<bool> consume(Batch batch) override {
    stopped_ = true;
    if (!applies()) {
      return false;
    }
    std::size_t first = 0;
    for (const std::size_t end : rows_after_holes(batch)) {
      VARVE_ASSIGN(const bool more, deliver(part_of(batch, std::exchange(first, end), end)));
      if (!more) {
        return false;
      }
    }
    if (first != 0) {
      batch = part_of(batch, first, batch.rows);
    }
    if (batch.rows != 0) {
      VARVE_ASSIGN(const bool more, deliver(std::move(batch)));
      if (!more) {
        return false;
      }
    }
    stopped_ = false;
    return true;
  }

  bool applies() const { return continues_ && (checked_ || resumed_); }

  // After a successful scan that applied. `end`: of the log before the scan, for a filtered one.
  Result<void> finish(const ScanSummary& summary, const std::optional<model::Cursor>& end) {
    if (damage_ && !stopped_) {
      return std::unexpected(*damage_);
    }
    if (stopped_ || summary.rows >= request_.limit ||
        (request_.strict && summary.verdict > Verdict::torn)) {
      return {};
    }
    const std::uint64_t limit = request_.predicate.seq_last.value_or(UINT64_MAX);
    VARVE_TRY(pass_holes(limit));
    model::Cursor& cursor = scan_.cursor_;
    if (cursor.last == next_.last) {
      cursor = next_;
    }
    if (end && end->last > cursor.last) {
      scan_.move_to(*end);
    }
    scan_.has_read_ = scan_.has_read_ || maker_.has_sequence();
    // A compaction may have dropped the last records of a closed segment.
    for (const model::SegmentBounds& segment : extent_.segments) {
      if (segment.last <= limit && segment.last != UINT64_MAX &&
          segment.id > scan_.doubted_segment_) {
        end_ = std::max(end_, segment.last + 1);
        if (checked_ && segment.last > cursor.last) {
          cursor = model::cursor_before(segment.last + 1, extent_);
        }
      }
    }
    if (end_ != 0 && limit == UINT64_MAX) {
      scan_.passed_ = model::cursor_before(end_, extent_);
    }
    if (reached_.has_value()) {
      scan_.bookmark_ = std::move(reached_);
      scan_.bookmark_rows_ = rows_;
    }
    return {};
  }

 private:
  const std::any& last_bookmark() const override { return scan_.bookmark_; }

  // The rows that follow a hole within the batch. A reader must have the rows before a hole when it
  // is asked, because it stops there or notes how far it has come.
  std::vector<std::size_t> rows_after_holes(const Batch& batch) const {
    std::vector<std::size_t> rows;
    if (!maker_.has_sequence() || hole_ >= extent_.holes.size()) {
      return rows;
    }
    std::size_t hole = hole_;
    std::uint64_t number = 0;
    for (std::size_t row = 0; row < batch.rows; ++row) {
      const std::uint64_t previous = std::exchange(number, maker_.number(batch, row, 0, extent_));
      if (number < previous) {
        return {};  // a cursor within this batch would skip rows
      }
      const std::size_t next_hole = hole;
      while (hole < extent_.holes.size() && extent_.holes[hole].first <= number) {
        ++hole;
      }
      if (row != 0 && hole != next_hole) {
        rows.push_back(row);
      }
    }
    return rows;
  }

  Batch part_of(const Batch& batch, std::size_t first, std::size_t end) const {
    Batch part = model::slice_batch(batch, first, end - first);
    if (request_.mapper != nullptr) {
      request_.mapper->map(part);
    }
    return part;
  }

  Result<bool> deliver(Batch batch) {
    const std::uint64_t rows_before = std::exchange(rows_, rows_ + batch.rows);
    const auto number = [&](std::size_t row) {
      return maker_.number(batch, row, rows_before, extent_);
    };
    const model::Cursor& cursor = scan_.cursor_;
    std::size_t newest = batch.rows - 1;
    std::size_t known = 0;
    if (maker_.has_sequence()) {
      // The request leaves out the known rows, but rows need not ascend.
      std::uint64_t highest = number(newest);
      for (std::size_t row = 0; row < batch.rows; ++row) {
        if (const std::uint64_t one = number(row); one > highest) {
          highest = one;
          newest = row;
        }
      }
      VARVE_TRY(pass_holes(highest));
    } else {
      while (known < batch.rows && number(known) <= cursor.last) {
        ++known;
      }
    }
    if (known != 0) {
      damage_.reset();  // it lies among the records that the reader has had
    }
    if (damage_) {
      return std::unexpected(*damage_);
    }
    if (known == batch.rows) {
      return true;
    }
    if (number(newest) > cursor.last) {
      scan_.landmarks_.add(maker_, extent_, batch, known);
      scan_.move_to(maker_.after(batch, newest, number(newest), extent_));
    }
    scan_.has_read_ = true;
    if (known != 0) {
      batch = part_of(batch, known, batch.rows);
    }
    return sink_.consume(std::move(batch));
  }

  model::Cursor cursor_after_hole(std::uint64_t last) const {
    model::Cursor next = model::cursor_before(last + 1, extent_);
    next.last = last;  // further holes may precede the log's first record
    return next;
  }

  bool is_known_at_start(const model::Gap& gap) const {
    const bool asks_new_reader =
        scan_.asks_about_open_gaps_ && gap.state == model::Gap::State::open;
    return gap.recorded && is_first_ && std::max(gap.first, gap.last) <= scan_.known_gaps_end_ &&
           !(asks_new_reader && scan_.known_gaps_end_ == UINT64_MAX);
  }

  // Asks about the holes after the cursor that start at or before this number.
  Result<void> pass_holes(std::uint64_t number) {
    for (; hole_ < extent_.holes.size() && extent_.holes[hole_].first <= number; ++hole_) {
      model::Gap gap = extent_.holes[hole_];
      const std::optional<std::uint64_t> last =
          std::max(scan_.cursor_.last, scan_.passed_ ? scan_.passed_->last : std::nullopt);
      if ((gap.last && gap.last <= last) || !gap.may_hold(request_.predicate) ||
          (!gap.last && gap.first == scan_.open_hole_) || is_known_at_start(gap)) {
        continue;
      }
      if (damage_ && gap.recorded) {
        return std::unexpected(*damage_);  // the reader might pass this gap, and the damage with it
      }
      if (last >= gap.first) {
        gap.first = last.value_or(0) + 1;
      }
      if (const std::uint64_t had = scan_.known_gaps_end_; had >= gap.first && had < gap.last) {
        gap.first = had + 1;
      }
      const model::Cursor next = gap.last ? cursor_after_hole(*gap.last) : scan_.cursor_;
      VARVE_TRY(scan_.on_break_({Continuity::Kind::hole, gap, next}));
      scan_.cursor_ = next;
      scan_.has_read_ = true;
      scan_.open_hole_ = extent_.holes[hole_].first;
    }
    return {};
  }

  ContinuedScan& scan_;
  const model::CursorMaker& maker_;
  const ScanRequest& request_;
  BatchSink& sink_;
  FindingSink& met_;
  bool checked_;
  // A new reader takes the log as it is, with the losses that it lists and warns about.
  bool is_first_ = !scan_.has_read_;
  model::LogExtent extent_;
  bool continues_ = true;
  model::Cursor next_ = scan_.cursor_;  // the cursor of the pass's start, in this extent
  std::optional<Error> damage_;         // that ends the run before any further record
  std::any reached_;
  std::uint64_t end_ = 0;   // the number after the records before it
  std::uint64_t rows_ = 0;  // of the log so far
  std::size_t hole_ = 0;    // the next one of the extent
  bool resumed_ = false;
  bool stopped_ = false;
};

Result<void> ContinuedScan::start(StoreView& view, const ScanRequest& request,
                                  const model::LogExtent& extent, FindingSink& findings) {
  const model::CursorMaker maker(format_, view.schema(Face::log));
  const std::uint64_t wanted = maker.has_sequence() ? request.predicate.seq_first.value_or(0) : 0;
  cursor_ = model::cursor_before(wanted, extent);
  // No scan meets a gap before the log's first segment.
  const bool asks =
      known_gaps_end_ == 0 || (asks_about_open_gaps_ && known_gaps_end_ == UINT64_MAX);
  for (const model::Gap& gap : extent.holes) {
    if (asks && gap.recorded && gap.state == model::Gap::State::open && gap.last &&
        *gap.last < extent.first && gap.may_hold(request.predicate)) {
      VARVE_TRY(on_break_({Continuity::Kind::hole, gap, cursor_}));
    }
  }
  if (!maker.has_sequence() || !request.predicate.seq_first) {
    return {};
  }
  VARVE_ASSIGN(const std::uint64_t first, first_sequence(view, extent, maker));
  if (first > std::max<std::uint64_t>(wanted, 1)) {
    findings.add(model::warning_finding(
        "start-unavailable", "",
        base::format("the log starts at record {}; it lacks records {} to {}", first, wanted,
                     first - 1)));
  }
  return {};
}

Result<void> ContinuedScan::find_source_gaps(StoreView& view, const ScanRequest& request) {
  source_gaps_.clear();
  if (!asks_about_open_gaps_ || !format_.descriptor().log.sparse) {
    return {};
  }
  const std::uint64_t start = std::max<std::uint64_t>(request.predicate.seq_first.value_or(0), 1);
  const std::uint64_t had = has_read_ ? cursor_.last.value_or(0) : start - 1;
  VARVE_ASSIGN(const auto gaps, model::list_gaps(view));
  for (const model::LogGap& gap : gaps) {
    if (gap.origin != model::GapOrigin::source || gap.state != model::Gap::State::open ||
        passed_gaps_.contains(gap.id())) {
      continue;
    }
    VARVE_ASSIGN(const model::GapPlace place, model::place_gap(gap, format_, view));
    if (place.after < had) {
      passed_gaps_.insert(gap.id());
    } else if (!model::awaits_recorder(gap, place)) {
      model::Gap& hole = source_gaps_.emplace_back(gap);
      hole.first = place.after + 1;
      hole.last.reset();
    }
  }
  return {};
}

// Records that are missing after the cursor do not count if the filter has already passed them.
Continuity ContinuedScan::beyond_filter(Continuity answer, const model::LogExtent& extent) const {
  if (answer.kind != Continuity::Kind::missing || !passed_ || passed_->last <= cursor_.last) {
    return answer;
  }
  Continuity later = model::check_cursor(*passed_, extent);
  later.next = answer.next;
  return later;
}

void ContinuedScan::move_to(const model::Cursor& cursor) {
  cursor_ = cursor;
  cursor_.landmark = landmarks_.before(cursor_);
}

model::Cursor ContinuedScan::cursor_within(const Batch& batch, std::size_t row) const {
  const model::CursorMaker maker(format_, *batch.schema);
  model::Cursor cursor = cursor_;
  std::uint64_t number = maker.number(batch, row, 0, {});
  if (!maker.has_sequence()) {
    number += cursor.last.value_or(0) - maker.number(batch, batch.rows - 1, 0, {});
  }
  const model::Cursor own = maker.after(batch, row, number, {});
  cursor.segment_complete = cursor.segment_complete && cursor.last == number;
  cursor.last = number;
  cursor.fingerprint = own.fingerprint;
  cursor.time_us = own.time_us;
  cursor.landmark = landmarks_.before(cursor);
  return cursor;
}

ScanRequest ContinuedScan::after_cursor(ScanRequest request,
                                        const model::CursorMaker& maker) const {
  if (!has_read_) {
    return request;
  }
  request.options.erase("from");
  if (maker.has_sequence()) {
    request.predicate.seq_first = cursor_.last ? *cursor_.last + 1 : 0;
  }
  return request;
}

Result<ScanSummary> ContinuedScan::run(StoreView& view, ScanRequest request, BatchSink& sink,
                                       FindingSink& findings) {
  VARVE_ASSERT(request.face == Face::log && !request.reverse && !has_several_logs(format_, view));
  if (cursor_.last == UINT64_MAX) {
    return ScanSummary{};  // no record can follow
  }
  const model::CursorMaker maker(format_, view.schema(Face::log));
  maker.add_columns(request);
  VARVE_TRY(find_source_gaps(view, request));
  if (bookmark_.has_value()) {
    const ScanRequest rest = after_cursor(request, maker);
    Pass pass(*this, maker, rest, sink, findings, false);
    VARVE_ASSIGN(const ScanSummary summary, view.scan(rest, pass, pass));
    if (pass.applies()) {
      VARVE_TRY(pass.finish(summary, std::nullopt));
      return summary;
    }
    bookmark_.reset();
  }

  VARVE_ASSIGN(const auto held, model::hold_snapshot(view));  // the check and the scan must agree
  VARVE_ASSIGN(const model::LogExtent extent, model::read_extent(view));
  std::optional<std::uint64_t> unchecked;  // the cursor's record, if damage hides it
  if (cursor_ == model::Cursor()) {
    VARVE_TRY(start(view, request, extent, findings));
  } else {
    VARVE_ASSIGN(Continuity answer, model::check_cursor(cursor_, extent, format_, view, request));
    if (answer.kind == Continuity::Kind::continues) {
      unchecked = answer.gap.first;
    }
    answer = beyond_filter(std::move(answer), extent);
    if (answer.kind != Continuity::Kind::continues) {
      VARVE_TRY(on_break_(answer));
      has_read_ = true;
      passed_.reset();
    }
    VARVE_TRY(landmarks_.resume(answer.next, maker, extent, view));
    move_to(answer.next);
  }
  // A filtered scan also passes the records that it does not deliver. Their end is found first,
  // because a later look could see records that the scan did not.
  std::optional<model::Cursor> end;
  const Predicate& filter = request.predicate;
  if (!filter.terms.empty() || filter.since_us || filter.until_us) {
    VARVE_ASSIGN(end,
                 model::cursor_up_to(filter.seq_last.value_or(UINT64_MAX), extent, format_, view));
  }
  const ScanRequest rest = after_cursor(request, maker);
  Pass pass(*this, maker, rest, sink, findings, true);
  VARVE_ASSIGN(const ScanSummary summary, view.scan(rest, pass, pass));
  if (!pass.applies()) {
    return fail(ErrorCode::locked, reasons::k_changed_while_reading,
                "the log was rewritten while it was read; try again");
  }
  // The scan begins after the cursor's record, so it need not have met that damage.
  if (unchecked && summary.verdict <= Verdict::torn) {
    findings.add(model::warning_finding(
        "cursor-unchecked", "",
        base::format("the last record that was read ({}) is now damaged or missing, so a restore "
                     "since then would go unnoticed; run `varve verify`",
                     *unchecked)));
  }
  VARVE_TRY(pass.finish(summary, end));
  return summary;
}

}  // namespace varve::store
