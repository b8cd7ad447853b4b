// SPDX-License-Identifier: MIT OR Apache-2.0
// The scan of a snapshot's log, and the bookmarks that let a follower read only what is new.
#include <algorithm>
#include <string>
#include <utility>

#include "base/pipeline.hpp"
#include "io/ability.hpp"
#include "io/descriptor_limit.hpp"
#include "jss/commands/view.hpp"
#include "jss/read/block_chooser.hpp"
#include "jss/read/early_stop.hpp"
#include "jss/read/filter.hpp"
#include "jss/read/gap_notes.hpp"
#include "jss/read/log_scan.hpp"
#include "jss/read/lookup.hpp"
#include "jss/read/segment_gap.hpp"
#include "jss/state/active_accounts.hpp"
#include "jss/state/dropped_removals.hpp"
#include "model/cursor.hpp"
#include "model/resumable_sink.hpp"

namespace varve::jss {

namespace {

// The end of the last member, as an earlier scan found it (model/resumable_sink.hpp).
struct BlockBookmark {
  std::string label;
  bool sealed = false;
  model::FileMark mark;      // after the last frame, or after the header of a sealed segment
  std::uint32_t blocks = 0;  // before the mark
  // The checksum of the segment before. An empty segment alone does not identify its archive.
  std::uint64_t checksum_before = 0;
  std::optional<BlockRows> last_rows = std::nullopt;
};

std::uint64_t checksum_before(const Archive& archive, std::size_t member) {
  return member == 0 ? 0 : archive.members()[member - 1].head.header.checksum;
}

// Moves `start` and `order` past what precedes the bookmark. False if that no longer applies.
Result<bool> resume_at(Archive& archive, const BlockBookmark& last, ArchiveSegments::Place& start,
                       LogOrder& order) {
  const std::vector<Member>& members = archive.members();
  const auto member = std::ranges::lower_bound(members, last.label, {}, &Member::label);
  const auto index = static_cast<std::size_t>(member - members.begin());
  if (member == members.end() || member->label != last.label ||
      (last.blocks == 0 && last.checksum_before != checksum_before(archive, index))) {
    return false;
  }
  const auto segment = archive.open_file(index);
  if (!segment || (*segment)->file->size() < last.mark.offset() ||
      !last.mark.matches((*segment)->file->file())) {
    return false;
  }
  start.member = last.sealed && index + 1 == members.size() ? index + 1 : index;
  if (!last.sealed && (*segment)->head.state == SegmentState::active) {
    start = {index, last.mark.offset(), last.blocks};
    if (last.last_rows) {
      VARVE_TRY(order.follow(*last.last_rows));
    }
  }
  return true;
}

// Passes the segments on, and marks the end of the last one in the file that the scan reads.
class BookmarkingSource final : public SegmentSource {
 public:
  BookmarkingSource(Archive& archive, SegmentSource& segments)
      : archive_(archive), segments_(segments) {}

  Result<std::optional<SegmentBlocks>> next() override {
    VARVE_ASSIGN(auto blocks, segments_.next());
    if (!blocks || blocks->label != archive_.members().back().label) {
      return blocks;
    }
    const std::size_t member = archive_.members().size() - 1;
    const MemberPlan& plan = blocks->plan;
    VARVE_ASSIGN(const auto segment, plan.segment ? plan.segment : archive_.open_file(member));
    const bool sealed = segment->head.state == SegmentState::sealed;
    if (sealed || segment->head.state == SegmentState::active) {
      VARVE_ASSIGN(const model::FileMark mark,
                   model::FileMark::at(segment->file->file(),
                                       sealed ? k_header_bytes : plan.walk.frames_end));
      bookmark = {blocks->label, sealed, mark,
                  blocks->first_block + static_cast<std::uint32_t>(plan.walk.frames.size()),
                  checksum_before(archive_, member)};
    }
    return blocks;
  }

  std::optional<BlockBookmark> bookmark;

 private:
  Archive& archive_;
  SegmentSource& segments_;
};

// Fails at the first batch after a segment was found replaced. A reader that has enough of the
// newest rows does not wait for an error after them.
class ReplacementGuard final : public BatchSink {
 public:
  ReplacementGuard(const Archive& archive, BatchSink& next) : archive_(archive), next_(next) {}

  Result<bool> consume(Batch batch) override {
    if (archive_.replaced()) {
      return model::outdated_snapshot(archive_.path());
    }
    return next_.consume(std::move(batch));
  }

 private:
  const Archive& archive_;
  BatchSink& next_;
};

void warn_if_removals_are_dropped(const Archive& archive, const ScanRequest& request,
                                  FindingSink& findings) {
  if (archive.directory() == nullptr || !archive.prefix().empty()) {
    return;
  }
  warn_of_dropped_removals(
      *archive.directory(),
      {.deletes = request.face == Face::state, .accounts = hides_accounts(request)}, findings);
}

}  // namespace

Result<ScanSummary> View::scan(const ScanRequest& request, BatchSink& sink, FindingSink& findings) {
  // A poll reads only the end of the log, and must not pay for opening every segment.
  const auto* const follower = sink.resumable_sink();
  const bool polls =
      follower != nullptr && (request.limit == 0 || follower->bookmark<BlockBookmark>() != nullptr);
  model::Snapshot held = archive_->pins();
  // A follower gets the newer rows in its next run.
  const bool needs_same_rows = held && held->needs_same_rows(request) && follower == nullptr;
  if (!polls) {
    VARVE_ASSIGN(held, pin());
  }
  if (request.face == Face::state || hides_accounts(request)) {
    warn_if_removals_are_dropped(*archive_, request, findings);
  }
  if (request.face == Face::log && request.options.contains(model::k_active_only_option)) {
    return scan_active_log(*this, request, sink, findings);
  }
  // A fold catches up with what replaced its rows, and a remote read is documented to continue.
  const bool keeps_live_rows = request.face == Face::log && follower == nullptr &&
                               !archive_->replaced() &&
                               io::ability<UnpinnableFiles>(archive_->files()) == nullptr;
  ReplacementGuard guard(*archive_, sink);
  BatchSink& log_sink = request.reverse && needs_same_rows ? guard : sink;
  auto summary = request.face == Face::log ? scan_log(request, log_sink, findings, true)
                                           : scan_state(request, sink, findings);
  if (summary && (needs_same_rows || keeps_live_rows) && archive_->replaced()) {
    return model::outdated_snapshot(archive_->path());
  }
  return summary;
}

Result<ScanSummary> View::scan_log(const ScanRequest& request, BatchSink& sink,
                                   FindingSink& findings, bool tell_order) {
  if (archive_->log_reader()) {
    return archive_->log_reader()(request, sink, findings);
  }
  VARVE_ASSIGN(const LogScan log, LogScan::compile(request));
  auto* const follower = sink.resumable_sink();
  if (follower != nullptr) {
    VARVE_ASSIGN(model::LogExtent extent, log_extent(*archive_));
    report_extent(std::move(extent), archive_->gaps(), *follower);
  }
  if (request.limit == 0) {
    return ScanSummary{};
  }
  // Not from a seq on: a reader that follows the log would get the same warnings with every poll.
  for (const Finding& note : archive_->notes()) {
    if (note.severity == Severity::warning && note.code != model::k_recorded_gap &&
        !request.predicate.seq_first) {
      findings.add(note);
    }
  }
  // A fold reads the log for the state, and `get` for one record or for one event.
  const Predicate& wanted_rows = request.predicate;
  const bool is_for_events =
      tell_order || (wanted_rows.seq_first && wanted_rows.seq_first == wanted_rows.seq_last);
  GapWarnings gaps =
      gap_warnings(*archive_, wanted_rows, is_for_events ? Face::log : Face::state, findings);
  ArchiveSegments::Options wanted{.plan = log.plan_options, .reverse = request.reverse};
  // A follower reads each block once, and must see where the log ends.
  const auto lookup = follower == nullptr ? Lookup::of(*archive_, request, log.row_query) : nullptr;
  wanted.plan.lookup = lookup.get();
  const auto early_stop = EarlyStop::of(log);
  wanted.early_stop = early_stop ? &*early_stop : nullptr;
  wanted.chooser = dynamic_cast<const BlockChooser*>(request.mapper);
  LogOrder order(*archive_, request.reverse);
  if (follower != nullptr) {
    wanted.holes = ArchiveSegments::Holes::none;  // the sink has the extent instead
    if (const auto* const last = follower->bookmark<BlockBookmark>()) {
      VARVE_ASSIGN(const bool resumes, resume_at(*archive_, *last, wanted.start, order));
      if (resumes) {
        follower->resume();
      }
    }
  }
  ArchiveSegments segments(*archive_, log.row_query, wanted);
  BookmarkingSource marking(*archive_, segments);
  BlockScan blocks(follower != nullptr ? static_cast<SegmentSource&>(marking) : segments,
                   request.reverse, tell_order ? std::optional(order) : std::nullopt);
  // Each of a thread's two blocks may keep a segment open, in up to four scans of a join or diff.
  const unsigned threads =
      io::threads_within_descriptor_limit(base::thread_count(request.threads), 2 * 4);
  VARVE_ASSIGN(ScanSummary summary, log.run(blocks, threads, 2 * threads, gaps, sink, findings));
  if (wanted.start.member == 0) {
    report_displaced_rows(sealed_bounds(*archive_), archive_->prefix(), request, summary, findings);
  }
  if (follower != nullptr && marking.bookmark) {
    order = blocks.order().value_or(order);
    marking.bookmark->last_rows = order.last();
    follower->set_bookmark(*std::move(marking.bookmark), order.next_seq());
  }
  return summary;
}

}  // namespace varve::jss
