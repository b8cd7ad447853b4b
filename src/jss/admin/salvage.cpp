// SPDX-License-Identifier: MIT OR Apache-2.0
// `salvage`: every block that decodes goes to the new store as it stands; header, index, blooms,
// collection index and checksum are made anew. A lost block of a sealed segment leaves an empty
// one.
#include "varve/salvage.hpp"

#include <algorithm>
#include <deque>
#include <span>
#include <utility>

#include "base/format.hpp"
#include "base/ordered_work.hpp"
#include "base/reasons.hpp"
#include "engine/salvage_output.hpp"
#include "engine/verdict_sink.hpp"
#include "io/hard_link.hpp"
#include "jss/admin/salvage_bounds.hpp"
#include "jss/admin/salvage_choice.hpp"
#include "jss/admin/salvage_segment.hpp"
#include "jss/codec/names.hpp"
#include "jss/commands/append.hpp"
#include "jss/commands/salvage_log.hpp"
#include "jss/read/block_reader.hpp"
#include "jss/read/deep_verify.hpp"
#include "jss/read/newer_data.hpp"
#include "jss/read/scan_plan.hpp"
#include "jss/read/segment_gap.hpp"
#include "jss/read/tail.hpp"
#include "jss/read/walker.hpp"
#include "jss/write/compaction_note.hpp"
#include "jss/write/recovery.hpp"
#include "model/cursor.hpp"
#include "model/newer_data.hpp"

namespace varve::jss {

namespace {

// One frame on its way through the pipeline. The objects are used again.
struct SalvageWork {
  FrameRef frame;
  std::uint32_t index = 0;
  std::optional<Finding> fault;
  BlockCheck check;
  base::Bytes bytes;  // prefix and frame, if they are to be written
  Block block;
  BlockSummary summary;
};

// What the members of one archive share.
struct Shared {
  const SalvageRequest& request;
  SalvageReport& report;
  model::VerdictSink& findings;
  model::SalvageOutput* output;
  io::Directory* directory;  // of the new segments; null for a rehearsal
  bool is_archive;
  std::optional<std::uint64_t> last_seq = {};  // of the rows kept so far
  std::optional<Envelope> highest_aside = {};  // of the rows set aside: the highest number
  std::uint64_t emptied_blocks = 0;
  bool is_last_member = true;
  CompactionNote compaction = {};
};

class MemberSalvage {
 public:
  MemberSalvage(Shared& shared, const OpenSegment& segment, MemberChoice choice, std::string name,
                std::string stem)
      : shared_(shared),
        segment_(segment),
        choice_(std::move(choice)),
        file_(*segment.file),
        name_(std::move(name)),
        stem_(std::move(stem)),
        threads_(base::thread_count(shared.request.threads)),
        deep_(segment, shared.request.max_memory_bytes),
        seq_before_(shared.last_seq) {
    for (const Finding& finding : segment.findings) {
      if (finding.severity == Severity::error && hurt_.empty()) {
        hurt_ = finding.code;
      }
    }
  }

  // `linked`: the new archive has this very file, so it is only accounted for.
  Result<void> run(bool linked) {
    if (choice_.walk) {
      walk_ = *std::move(choice_.walk);
    } else {
      VARVE_ASSIGN(walk_, walk_segment(file_, segment_.head, segment_.footer.get(),
                                       {WalkPolicy::salvage, shared_.request.max_memory_bytes}));
    }
    if (choice_.overlaps) {
      shared_.findings.worsen(Verdict::damaged);
    }
    VARVE_TRY(decide_sealed());
    if (shared_.directory != nullptr && !linked) {
      VARVE_ASSIGN(out_, SalvagedSegment::create(*shared_.directory, name_));
    }
    const std::uint64_t rows_before = shared_.report.kept.records;
    VARVE_TRY(take_header());
    VARVE_TRY(take_blocks());
    deep_.finish(shared_.findings);
    VARVE_TRY(take_end());
    if (!out_) {
      return {};
    }
    // Only the header of a sealed segment can tell the next writer of numbers without rows. A file
    // by itself stays active: sealed, nothing could be appended to it. Servers and compactions
    // ignore an active segment that is not the last.
    const std::vector<Envelope> taken = taken_bounds(shared_.report.kept.records - rows_before);
    return sealed_ || !shared_.is_last_member || (shared_.is_archive && !taken.empty())
               ? out_->seal(taken)
               : out_->leave_active();
  }

 private:
  // A header that cannot be believed: was it an active one? Then it had nothing but the magic.
  Result<void> decide_sealed() {
    if (segment_.head.state != SegmentState::refused) {
      sealed_ = segment_.head.state == SegmentState::sealed;
      return {};
    }
    VARVE_ASSIGN(const bool unborn, is_unborn(file_));
    const auto& raw = segment_.head.raw;
    const std::size_t from = std::min<std::uint64_t>(k_magic.size(), walk_.header_end());
    const bool only_magic = std::all_of(raw.begin() + from, raw.begin() + walk_.header_end(),
                                        [](std::byte b) { return b == std::byte{0}; });
    sealed_ = !unborn && !only_magic;
    return {};
  }

  // Bounds whose numbers are taken, though the rows may not be here: the old ones, and the highest
  // number that was set aside. Only where they reach over no rows of the segments around this one,
  // since NEW would overlap.
  std::vector<Envelope> taken_bounds(std::uint64_t kept_rows) const {
    std::vector<Envelope> out;
    const Header& old = segment_.head.header;
    const bool lost_its_end = sealed_ && old.max_seq > shared_.last_seq &&
                              has_credible_bounds(segment_.head, file_.size());
    // Only the bounds show a reader that a compaction has removed the row at which it stopped. The
    // compaction's note has their hash, so it can stand in for a damaged footer.
    const CompactedSegment stated{name_, old};
    const bool is_noted = sealed_ && kept_rows == old.event_count &&
                          !shared_.compaction.rows.empty() &&
                          shared_.compaction.watermark_for({&stated, 1}) != 0;
    if ((segment_.trusted() || lost_its_end || is_noted) && old.min_seq <= old.max_seq &&
        old.min_witnessed_at <= old.max_witnessed_at &&
        (!seq_before_ || old.min_seq > *seq_before_) && old.max_seq < choice_.seq_behind) {
      out.push_back(envelope_of(old));
    }
    const auto& aside = shared_.highest_aside;
    if (aside && (!shared_.last_seq || aside->max_seq > *shared_.last_seq) &&
        aside->max_seq < choice_.seq_behind) {
      out.push_back(*aside);
    }
    return out;
  }

  Result<void> take_header() {
    at_ = std::min(walk_.header_end(), file_.size());
    if (at_ < k_header_bytes && !walk_.frames.empty()) {
      shared_.findings.add(gap_finding(file_, walk_.gaps.front()));
      return at_ == 0 ? Result<void>() : rebuild(0, at_, "header", k_corrupt_segment);
    }
    if (at_ < k_header_bytes) {
      return lose(0, at_, "header", hurt_, 0);
    }
    const SegmentHead& head = segment_.head;
    return rebuild(0, k_header_bytes, "header",
                   head.fault              ? hurt_
                   : head.oddities.empty() ? ""
                                           : head.oddities.front().code);
  }

  Result<void> take_blocks() {
    std::deque<Worker> workers;
    for (unsigned i = 0; i < threads_; ++i) {
      workers.emplace_back(shared_.request.max_memory_bytes);
    }
    return base::work_in_order<SalvageWork>(
        walk_.frames.size(), threads_, 2 * threads_,
        [&](SalvageWork& work, std::size_t at, unsigned worker) {
          work.frame = walk_.frames[at];
          work.index = static_cast<std::uint32_t>(at);
          return decode(work, workers[worker]);
        },
        [this](const SalvageWork& work, std::size_t) -> Result<bool> {
          VARVE_TRY(take_block(work));
          return true;
        });
  }

  struct Worker {
    explicit Worker(std::uint64_t max_memory_bytes) : reader(max_memory_bytes) {}
    BlockReader reader;
    DeepVerifier::Scratch scratch;
  };

  Result<void> decode(SalvageWork& work, Worker& worker) const {
    VARVE_ASSIGN(work.fault, worker.reader.read(segment_, work.frame, work.index, work.block));
    if (work.fault) {
      return {};
    }
    VARVE_ASSIGN(work.check, deep_.check(work.frame, work.index, work.block, worker.reader.frame(),
                                         worker.scratch));
    work.summary.summarize(work.block.columns);
    if (out_) {
      work.bytes.clear();
      base::ByteWriter writer(work.bytes);
      writer.u64le(work.frame.frame_bytes);
      writer.bytes(worker.reader.frame());
    }
    return {};
  }

  Result<void> take_block(const SalvageWork& work) {
    const FrameRef& frame = work.frame;
    VARVE_TRY(lose_gap(frame.offset));
    at_ = frame.end();
    if (frame.prefix_differs()) {
      shared_.findings.add(prefix_finding(file_, frame, work.index));
    }
    if (work.fault && work.fault->is_newer) {
      // The new footer would have to index rows whose meaning is unknown.
      return std::unexpected(newer_block_error(file_, frame.offset, frame.end() - frame.offset));
    }
    if (work.fault) {
      shared_.findings.add(*work.fault);
      deep_.miss();
      const bool known = segment_.trusted();
      // It held a row at least; how many, only a trusted index says.
      shared_.report.unknown_records += known ? 0 : 1;
      VARVE_TRY(lose(frame.offset, frame.end() - frame.offset, "block", work.fault->code,
                     known ? segment_.entry(work.index).event_count : 0));
      return leave_empty(known ? segment_.entry(work.index) : IndexEntry());
    }
    deep_.add(work.index, work.check, shared_.findings);
    const IndexEntry& rows = work.summary.entry();
    if (rows.event_count == 0) {
      VARVE_TRY(rebuild(frame.offset, frame.end() - frame.offset, "empty block", ""));
      return out_ && sealed_ ? out_->add_empty(bounds_of(work)) : Result<void>();
    }
    const bool chosen = work.index >= choice_.stays.size() || choice_.stays[work.index];
    if (!chosen || (shared_.last_seq && rows.min_seq <= *shared_.last_seq)) {
      VARVE_TRY(set_aside(frame, rows));
      return leave_empty(IndexEntry());
    }
    keep(frame, rows);
    if (out_) {
      IndexEntry entry = rows;
      entry.compressed_size = static_cast<std::uint32_t>(frame.frame_bytes);
      entry.uncompressed_size = static_cast<std::uint32_t>(work.block.body.size());
      VARVE_TRY(out_->add(work.bytes, work.summary, entry));
    }
    return {};
  }

  IndexEntry bounds_of(const SalvageWork& work) const {
    return segment_.trusted() ? segment_.entry(work.index) : IndexEntry();
  }

  Result<void> leave_empty(const IndexEntry& entry) {
    if (!sealed_) {
      return {};
    }
    ++shared_.emptied_blocks;
    return out_ ? out_->add_empty(entry) : Result<void>();
  }

  Result<void> lose_gap(std::uint64_t end) {
    if (at_ >= end) {
      return {};
    }
    if (!segment_.trusted()) {
      shared_.findings.add(gap_finding(file_, {at_, end - at_, 0}));
      deep_.miss();
      ++shared_.report.unknown_records;
    }
    VARVE_TRY(
        lose(at_, end - at_, "bytes", segment_.trusted() ? "unreferenced" : k_corrupt_segment, 0));
    return segment_.trusted() ? Result<void>() : leave_empty(IndexEntry());
  }

  Result<void> take_end() {
    const std::uint64_t size = file_.size();
    if (sealed_) {
      const std::uint64_t end = std::clamp(walk_.region_end, at_, size);
      VARVE_TRY(lose_gap(end));
      if (size == end) {
        return {};
      }
      // Where not even the header's offsets hold, who knows what these bytes were.
      if (segment_.trusted() || segment_.head.layout_holds) {
        return rebuild(end, size - end, "footer", segment_.trusted() ? "" : hurt_);
      }
      return lose_rest(end, hurt_);
    }
    if (at_ == size) {
      return {};
    }
    if (walk_.tail != TailState::whole) {
      shared_.findings.add(tail_finding(file_, walk_));
    }
    switch (walk_.tail) {
      case TailState::zero:
        return rebuild(at_, size - at_, "zeros", "");
      case TailState::orphaned_footer:
        return rebuild(at_, size - at_, "footer", "orphaned-footer");
      case TailState::torn:
        // It held a row at least; how many, its bytes do not say.
        ++shared_.report.unknown_records;
        return lose(at_, size - at_, "bytes", "torn-tail", 0);
      case TailState::whole:
      case TailState::unreadable:
        break;
    }
    return lose_rest(at_, k_corrupt_segment);
  }

  // Without the header, only the index of the frames shows that the rest of the file had no rows.
  Result<void> lose_rest(std::uint64_t offset, std::string reason) {
    FrameProver prover(file_, shared_.request.max_memory_bytes);
    VARVE_ASSIGN(const bool is_footer,
                 matches_footer(file_, walk_.frames, offset, file_.size(), prover));
    shared_.report.unknown_records += is_footer ? 0 : 1;
    return lose(offset, file_.size() - offset, is_footer ? "footer" : "bytes", std::move(reason),
                0);
  }

  SalvageRange range_of(const FrameRef& frame, const IndexEntry& rows, const char* unit) const {
    SalvageRange out =
        model::make_range(file_.name(), frame.offset, frame.end() - frame.offset, unit);
    out.records = rows.event_count;
    out.first_seq = rows.min_seq;
    out.last_seq = rows.max_seq;
    return out;
  }

  void keep(const FrameRef& frame, const IndexEntry& rows) {
    shared_.last_seq = rows.max_seq;
    if (open_gap_ != SIZE_MAX) {
      shared_.report.ranges[open_gap_].last_seq = rows.min_seq;
      open_gap_ = SIZE_MAX;
    }
    shared_.report.add(range_of(frame, rows, "blocks"));
  }

  Result<void> set_aside(const FrameRef& frame, const IndexEntry& rows) {
    SalvageRange out = range_of(frame, rows, "block");
    out.fate = Fate::set_aside;
    out.reason = "seq-not-above";
    if (!shared_.highest_aside || rows.max_seq > shared_.highest_aside->max_seq) {
      shared_.highest_aside = {rows.max_seq, rows.max_seq, rows.min_witnessed_at,
                               rows.max_witnessed_at};
    }
    return save(out);
  }

  Result<void> rebuild(std::uint64_t offset, std::uint64_t length, const char* unit,
                       std::string reason) {
    SalvageRange out =
        model::make_range(file_.name(), offset, length, unit, Fate::rebuilt, std::move(reason));
    if (out.reason.empty()) {  // nothing was wrong with it
      shared_.report.add(std::move(out));
      return {};
    }
    return save(out);
  }

  Result<void> lose(std::uint64_t offset, std::uint64_t length, const char* unit,
                    std::string reason, std::uint64_t rows) {
    if (length == 0) {
      return {};
    }
    SalvageRange out =
        model::make_range(file_.name(), offset, length, unit, Fate::lost, std::move(reason));
    out.records = rows;
    out.first_seq = shared_.last_seq;
    VARVE_TRY(save(out));
    open_gap_ = shared_.report.ranges.size() - 1;
    return {};
  }

  Result<void> save(const SalvageRange& out) {
    const model::ReadAt read = [this](std::span<std::byte> to, std::uint64_t offset) {
      return file_.read(to, offset);
    };
    return model::save_sparse_range(shared_.output, shared_.report, file_.file(), read, stem_, out);
  }

  Shared& shared_;
  const OpenSegment& segment_;
  MemberChoice choice_;
  const SegmentFile& file_;
  std::string name_;
  std::string stem_;
  unsigned threads_;
  DeepVerifier deep_;
  std::optional<std::uint64_t> seq_before_;  // of the rows of earlier segments
  std::string hurt_;                         // the first thing that opening complained about
  bool sealed_ = false;
  SegmentWalk walk_;
  std::uint64_t at_ = 0;             // all before it is accounted for
  std::size_t open_gap_ = SIZE_MAX;  // the lost range whose next whole row is not known yet
  std::unique_ptr<SalvagedSegment> out_;
};

// Gives an intact sealed segment to the new archive by a hard link, if that is allowed and works.
bool share_segment(const Shared& shared, const Archive& archive, const Member& member) {
  if (shared.directory == nullptr || !shared.is_archive ||
      !model::may_share(shared.request, member.name) ||
      (shared.highest_aside && shared.highest_aside->max_seq > member.head.header.max_seq)) {
    return false;
  }
  const auto home = archive.files().open_directory(archive.directory()->path());
  return home && io::hard_link(**home, member.label, *shared.directory, member.label);
}

std::uint64_t counted_records(const SalvageReport& report) {
  return report.kept.records + report.set_aside.records + report.lost.records;
}

// A segment with neither a header nor a row has lost rows, unless its neighbours leave no seq for
// it.
Result<void> count_emptied_segment(Archive& archive, std::size_t member, SalvageReport& report,
                                   FindingSink& findings) {
  VARVE_ASSIGN(const auto rows, find_row_gap(archive, member + 1));
  if (!rows) {
    return {};
  }
  report.absent_unknown = true;
  if (member + 1 != archive.members().size()) {
    ++report.unknown_records;
    Finding finding;
    finding.severity = Severity::warning;
    finding.code = model::k_hole_reason;
    finding.file = archive.members()[member].name;
    finding.message = rows->gap("the segment has no readable row").text();
    findings.add(std::move(finding));
  }
  return {};
}

// Accounts for a member that an earlier pass has found intact, unless its blocks are needed.
bool take_known_member(Shared& shared, const Archive& archive, const Member& member,
                       const MemberChoice& choice, const IntactSegments& intact) {
  const std::vector<SalvageRange>* const ranges = intact.find(member);
  const bool ascends = !shared.last_seq || member.head.header.min_seq > *shared.last_seq;
  if (ranges == nullptr || choice.overlaps || !ascends ||
      (shared.directory != nullptr && !share_segment(shared, archive, member))) {
    return false;
  }
  for (SalvageRange range : *ranges) {
    range.file = member.name;
    if (range.records != 0) {
      shared.last_seq = range.last_seq;
    }
    shared.report.add(std::move(range));
  }
  return true;
}

// Adds the rows that the member has lost with its index or its header. `counted` and `unknown` are
// the report's counts before it.
Result<void> count_unindexed_losses(Shared& shared, Archive& archive, std::size_t member,
                                    const OpenSegment& segment, std::uint64_t counted,
                                    std::uint64_t unknown) {
  SalvageReport& report = shared.report;
  const Header& header = segment.head.header;
  const std::uint64_t size = segment.file->size();
  if (const auto lost = rows_lost_by_header(segment, counted_records(report) - counted)) {
    report.lost.records += *lost;
    report.unknown_records = unknown;
    const bool has_size =
        header.footer_offset == header.block_index_offset && header.footer_offset < INT64_MAX;
    report.absent_bytes +=
        has_size ? header.footer_offset - std::min(header.footer_offset, size) : 0;
  } else if (segment.head.state == SegmentState::refused && counted_records(report) == counted) {
    VARVE_TRY(count_emptied_segment(archive, member, report, shared.findings));
  }
  return {};
}

Result<void> report_hole_before(Shared& shared, Archive& archive, std::size_t member) {
  VARVE_ASSIGN(auto hole, hole_before(archive, member));
  if (hole && !hole->gap.recorded) {
    shared.findings.add(std::move(hole->finding));
    // Seqs need not be dense, so the neighbours only bound the number of rows.
    shared.report.absent_unknown = true;
    ++shared.report.unknown_records;
  }
  return {};
}

// Rows may be gone for newer ones that this look at the archive does not have.
Result<void> refuse_if_replaced(const Archive& archive) {
  if (archive.replaced()) {
    return fail(ErrorCode::locked, reasons::k_changed_while_reading,
                "a compaction rewrote segments during the salvage; try again after it finishes",
                archive.path());
  }
  return {};
}

}  // namespace

Result<std::uint64_t> salvage_log(Archive& archive, const SalvageRequest& request,
                                  const SalvagePlace& place, IntactSegments& intact,
                                  SalvageReport& report, model::VerdictSink& findings) {
  Shared shared{request, report, findings, place.output, place.directory, archive.is_directory()};
  if (archive.is_directory()) {
    shared.compaction = read_compaction_note(*archive.directory()).value_or(CompactionNote());
  }
  VARVE_ASSIGN(auto choices, choose_rows(archive, intact, request.max_memory_bytes));
  for (std::size_t i = 0; i < archive.members().size(); ++i) {
    const Member& member = archive.members()[i];
    VARVE_TRY(archive.open_file(i));  // notices a replacement
    VARVE_TRY(refuse_if_replaced(archive));
    if (take_known_member(shared, archive, member, choices[i], intact)) {
      VARVE_TRY(report_hole_before(shared, archive, i));
      continue;
    }
    VARVE_ASSIGN(const auto segment,
                 archive.open_segment(i, {.max_memory_bytes = request.max_memory_bytes}));
    VARVE_TRY(refuse_if_replaced(archive));
    for (const Finding& finding : segment->findings) {
      findings.add(finding);
    }
    VARVE_TRY(report_hole_before(shared, archive, i));
    const bool single = !archive.is_directory();
    shared.is_last_member = i + 1 == archive.members().size();
    if (unreadable(segment->head)) {
      Error error = model::newer_data_error(*segment->head.fault);
      error.path = segment->file->path();
      error.message += base::format("; {}", model::k_newer_data_advice);
      return std::unexpected(std::move(error));
    }
    const std::uint64_t counted = counted_records(report);
    const std::uint64_t unknown = report.unknown_records;
    const std::uint64_t reported = findings.count();
    const std::size_t first_range = report.ranges.size();
    const bool linked =
        segment->trusted() && !choices[i].overlaps && share_segment(shared, archive, member);
    VARVE_TRY(MemberSalvage(shared, *segment, std::move(choices[i]),
                            single ? place.single_name : member.label,
                            single ? "file" : place.stem_prefix + member.label)
                  .run(linked));
    VARVE_TRY(count_unindexed_losses(shared, archive, i, *segment, counted, unknown));
    const auto ranges = std::span(report.ranges).subspan(first_range);
    if (segment->trusted() && segment->findings.empty() && findings.count() == reported &&
        std::ranges::all_of(ranges, [](const SalvageRange& one) { return one.reason.empty(); })) {
      intact.add(member, {ranges.begin(), ranges.end()});
    }
  }
  return shared.emptied_blocks;
}

}  // namespace varve::jss
