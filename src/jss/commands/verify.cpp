// SPDX-License-Identifier: MIT OR Apache-2.0
// `verify`: opening checks, every block, deep verification, the tail, and how the segments of an
// archive follow each other.
#include <algorithm>
#include <array>
#include <deque>
#include <string>
#include <utility>

#include "base/pipeline.hpp"
#include "engine/fill/overlay.hpp"
#include "engine/receipt_work.hpp"
#include "engine/verdict_sink.hpp"
#include "engine/verify_progress.hpp"
#include "jss/admin/intact_segments.hpp"
#include "jss/admin/salvage_bounds.hpp"
#include "jss/admin/salvage_gaps.hpp"
#include "jss/commands/view.hpp"
#include "jss/index/side_index.hpp"
#include "jss/read/block_reader.hpp"
#include "jss/read/deep_verify.hpp"
#include "jss/read/gap_notes.hpp"
#include "jss/read/label_note.hpp"
#include "jss/read/newer_data.hpp"
#include "jss/read/note_file.hpp"
#include "jss/read/note_json.hpp"
#include "jss/read/segment_gap.hpp"
#include "jss/read/server_database.hpp"
#include "jss/read/server_directory.hpp"
#include "jss/read/walker.hpp"
#include "model/make_finding.hpp"

namespace varve::jss {

namespace {

// What a verified member tells the archive.
struct MemberSummary {
  bool has_rows = false;
  std::uint64_t min_seq = 0;
  std::uint64_t max_seq = 0;
  bool active = false;
};

// Checks one member.
class MemberVerifier {
 public:
  MemberVerifier(const OpenSegment& segment, const VerifyRequest& request,
                 const OpenOptions& options, VerifyReport& report, FindingSink& findings,
                 model::VerifyProgress& progress)
      : segment_(segment),
        request_(request),
        max_memory_(options.max_memory_bytes),
        report_(report),
        findings_(findings),
        progress_(progress),
        deep_(segment, options.max_memory_bytes) {}

  Result<MemberSummary> run() {
    count_metadata();
    if (segment_.head.fault && segment_.head.fault->verdict == Verdict::unknown) {
      Finding version = *segment_.head.fault;
      VARVE_ASSIGN(version.is_newer, has_matching_checksums(*segment_.file, segment_.head,
                                                            max_memory_, request_.quick));
      findings_.add(std::move(version));
      return summary();
    }
    for (const Finding& finding : segment_.findings) {
      findings_.add(finding);
    }
    VARVE_ASSIGN(walk_, walk_segment(*segment_.file, segment_.head, segment_.footer.get(),
                                     {WalkPolicy::report, max_memory_}));
    report_.counts.units += walk_.frames.size();
    const std::uint64_t counted = report_.counts.records;
    const std::uint64_t unknown = report_.unknown_records;
    if (request_.quick) {
      take_counts_from_header();
      tell_damaged_places();
    } else {
      VARVE_TRY(check_blocks());
      deep_.finish(findings_);
    }
    tell_end();
    const auto lost = rows_lost_by_header(segment_, report_.counts.records - counted);
    if (lost && !request_.quick && segment_.head.header.footer_offset > segment_.file->size()) {
      report_.counts.records += *lost;
      report_.lost_records += *lost;
      report_.unknown_records = unknown;
    }
    return summary();
  }

 private:
  struct Task {
    std::uint32_t index = 0;
    std::optional<Error> error;
    std::optional<Finding> fault;
    BlockCheck check;
  };
  struct Worker {
    explicit Worker(std::uint64_t max_memory_bytes) : reader(max_memory_bytes) {}
    BlockReader reader;
    Block block;
    DeepVerifier::Scratch scratch;
  };

  void count_metadata() {
    report_.counts.files += 1;
    report_.counts.segments += 1;
    std::uint64_t bytes = segment_.head.raw_bytes;
    if (segment_.footer) {
      bytes = segment_.footer->bytes_checked;
      report_.counts.units += 1;  // header and footer are one unit: one checksum covers them
      if (segment_.footer->did_bloom) {
        report_.counts.units += 1;
      }
      if (segment_.footer->bloom_region_holds) {
        report_.counts.units += segment_.head.header.block_count;
      }
    }
    report_.counts.bytes += bytes;
    progress_.add(bytes);
  }

  void take_counts_from_header() {
    if (segment_.trusted()) {
      report_.counts.records += segment_.head.header.event_count;
      report_.intact_records += segment_.head.header.event_count;
    }
  }

  // Gaps and damaged prefixes, where no block is looked at.
  void tell_damaged_places() {
    for (std::size_t i = 0; i < walk_.frames.size(); ++i) {
      tell_before(i);
    }
  }
  void tell_before(std::size_t index) {
    const auto gap = std::ranges::lower_bound(walk_.gaps, index, {}, &WalkGap::before_frame);
    if (gap != walk_.gaps.end() && gap->before_frame == index) {
      findings_.add(gap_finding(*segment_.file, *gap));
      deep_.miss();
      report_.unknown_records += segment_.trusted() ? 0 : 1;
    }
    if (index < walk_.frames.size() && walk_.frames[index].prefix_differs()) {
      findings_.add(prefix_finding(*segment_.file, walk_.frames[index], index));
    }
  }

  Result<void> check_blocks() {
    const unsigned threads = base::thread_count(request_.threads);
    std::deque<Worker> workers;
    for (unsigned i = 0; i < threads; ++i) {
      workers.emplace_back(max_memory_);
    }
    std::uint32_t next = 0;
    std::optional<Error> error;
    base::run_ordered_pipeline<Task>(
        threads, 2 * threads,
        [&]() -> std::optional<Task> {
          if (next == walk_.frames.size()) {
            return std::nullopt;
          }
          Task task;
          task.index = next++;
          return task;
        },
        [&](Task& task, unsigned worker) { check_block(task, workers[worker]); },
        [&](Task& task) {
          if (task.error) {
            error = std::move(task.error);
            return false;
          }
          take(task);
          return true;
        });
    if (error) {
      return std::unexpected(*std::move(error));
    }
    return {};
  }

  void check_block(Task& task, Worker& worker) const {
    const FrameRef& frame = walk_.frames[task.index];
    auto fault = worker.reader.read(segment_, frame, task.index, worker.block);
    if (!fault) {
      task.error = std::move(fault).error();
      return;
    }
    task.fault = *std::move(fault);
    if (task.fault) {
      return;
    }
    auto check =
        deep_.check(frame, task.index, worker.block, worker.reader.frame(), worker.scratch);
    if (!check) {
      task.error = std::move(check).error();
      return;
    }
    task.check = *std::move(check);
  }

  void take(Task& task) {
    tell_before(task.index);
    const std::uint64_t bytes = walk_.frames[task.index].end() - walk_.frames[task.index].offset;
    report_.counts.bytes += bytes;
    progress_.add(bytes);
    if (task.fault) {
      deep_.miss();
      if (segment_.trusted()) {
        // A trusted index says how many rows were there.
        const std::uint64_t rows = segment_.entry(task.index).event_count;
        report_.counts.records += rows;
        (task.fault->verdict == Verdict::damaged ? report_.lost_records
                                                 : report_.unknown_records) += rows;
      } else {
        // It held a row at least; how many, nothing says.
        ++report_.unknown_records;
      }
      findings_.add(*std::move(task.fault));
      return;
    }
    report_.counts.records += task.check.bounds.event_count;
    report_.intact_records += task.check.bounds.event_count;
    deep_.add(task.index, task.check, findings_);
  }

  void tell_end() {
    tell_before(walk_.frames.size());
    if (walk_.too_many) {
      findings_.add(too_many_finding(*segment_.file, walk_));
    }
    if (walk_.tail != TailState::whole) {
      findings_.add(tail_finding(*segment_.file, walk_));
      const std::uint64_t bytes = segment_.file->size() - walk_.frames_end;
      report_.counts.bytes += bytes;
      report_.counts.units += 1;
      progress_.add(bytes);
      // The frame that was being written held a row at least; how many, its bytes do not say.
      report_.unknown_records +=
          walk_.tail == TailState::torn || walk_.tail == TailState::unreadable ? 1 : 0;
    }
  }

  MemberSummary summary() const {
    MemberSummary out;
    out.active = segment_.head.state == SegmentState::active;
    if (segment_.trusted() && segment_.head.header.event_count != 0) {
      out = {true, segment_.head.header.min_seq, segment_.head.header.max_seq, false};
    } else if (deep_.has_rows()) {
      out.has_rows = true;
      out.min_seq = deep_.min_seq();
      out.max_seq = deep_.max_seq();
    }
    return out;
  }

  const OpenSegment& segment_;
  const VerifyRequest& request_;
  std::uint64_t max_memory_;
  VerifyReport& report_;
  FindingSink& findings_;
  model::VerifyProgress& progress_;
  DeepVerifier deep_;
  SegmentWalk walk_;
};

// A sealed member that still is what the receipt proves: nothing but its header and its edges is
// read. False if it is to be checked.
Result<bool> take_from_receipt(Archive& archive, std::size_t index, model::ReceiptWork& receipt,
                               VerifyReport& report, MemberSummary& summary) {
  const Member& member = archive.members()[index];
  if (receipt.part(member.name) == nullptr) {
    return false;
  }
  if (member.head.state != SegmentState::sealed) {
    receipt.mismatch(member.name, "the segment is no longer sealed");
    return false;
  }
  VARVE_ASSIGN(const auto segment, archive.open_file(index));
  VARVE_ASSIGN(const VerifyReceipt::Part* const part,
               receipt.standing_part(segment->file->file(), member.name));
  if (part == nullptr) {
    return false;
  }
  const Header& header = segment->head.header;
  ++report.counts.files;
  ++report.counts.segments;
  report.counts.units += part->number("units");
  report.counts.records += part->number("records");
  report.intact_records += part->number("records");
  receipt.taken(part->proven_bytes);
  receipt.keep_as_is(*part);
  summary = {header.event_count != 0, header.min_seq, header.max_seq, false};
  return true;
}

Result<void> keep_in_receipt(const OpenSegment& segment, const Member& member, const Counts& before,
                             const VerifyReport& report, model::ReceiptWork& receipt) {
  VerifyReceipt::Part part;
  part.file = member.name;
  part.proven_bytes = segment.file->size();
  part.closed = true;
  part.numbers = {{"units", report.counts.units - before.units},
                  {"records", report.counts.records - before.records}};
  return receipt.keep(segment.file->file(), std::move(part));
}

// Whether a segment before the last has neither a header nor a row, although its neighbours leave
// seqs for it.
Result<bool> is_emptied_segment(Archive& log, std::size_t member) {
  if (log.members()[member].head.state != SegmentState::refused ||
      member + 1 == log.members().size()) {
    return false;
  }
  VARVE_ASSIGN(const auto rows, find_row_gap(log, member + 1));
  return rows.has_value();
}

// How the segments of a directory follow each other (sections 1, 15 and 16).
class SuccessionCheck {
 public:
  explicit SuccessionCheck(FindingSink& findings) : findings_(findings) {}

  void add(const Member& member, const MemberSummary& summary, const std::optional<Hole>& hole) {
    if (hole && !hole->gap.recorded) {
      findings_.add(hole->finding);
    } else if (auto gap = last_ != nullptr ? missing_between(*last_, member) : std::nullopt;
               gap && (!hole || hole->gap.state == model::Gap::State::open)) {
      findings_.add(*std::move(gap));
    }
    if (last_active_ != nullptr) {
      tell("active-not-last", Severity::warning, *last_active_,
           "the segment is active but is not the last one; only the last segment may be active",
           *member.number, *last_active_->number);
      last_active_ = nullptr;
    }
    if (summary.has_rows) {
      if (last_with_rows_ != nullptr && summary.min_seq <= max_seq_) {
        tell("segment-overlap", Severity::error, member,
             "the segment begins at or below the last seq of " + last_with_rows_->label,
             max_seq_ + 1, summary.min_seq);
      }
      max_seq_ = std::max(max_seq_, summary.max_seq);
      last_with_rows_ = &member;
    }
    last_active_ = summary.active ? &member : nullptr;
    last_ = &member;
  }

 private:
  void tell(const char* code, Severity severity, const Member& member, std::string message,
            std::uint64_t expected, std::uint64_t actual) {
    Finding finding = strict_finding(severity, code, member.name, 0, 0, "segment",
                                     std::move(message), expected, actual);
    findings_.add(std::move(finding));
  }

  FindingSink& findings_;
  const Member* last_ = nullptr;
  const Member* last_active_ = nullptr;
  const Member* last_with_rows_ = nullptr;
  std::uint64_t max_seq_ = 0;
};

// Why a side file is damaged; empty if it is not.
std::string_view fault_of_note(std::string_view name, std::string_view text) {
  if (name == k_gaps_note_name) {
    return std::ranges::any_of(read_gap_lines(text), &GapLine::is_damaged)
               ? "a line is damaged, and counts as a gap without bounds unless only one bit is "
                 "wrong; `varve repair` with --backups DIR repairs it if a backup has that line"
               : "";
  }
  return is_damaged_note(text)
             ? "the note is damaged, and is ignored; it has no events, but a recorder may fetch "
               "some again or report a gap; `varve repair` with --backups DIR puts it back"
             : "";
}

Result<std::string_view> fault_of_side_file(const io::Directory& directory,
                                            const io::DirectoryEntry& entry) {
  constexpr std::size_t k_max_bytes = std::size_t{64} << 20;
  if (entry.name == k_label_note_name) {
    VARVE_ASSIGN(const LabelNote note, read_label_note(directory));
    return note.is_damaged
               ? "the copy of the labels is damaged; the feed's next start writes it again from "
                 "its database, and `varve repair` with --backups DIR puts it back"
               : "";
  }
  VARVE_ASSIGN(const std::string text, read_note_file(directory, entry.name, k_max_bytes));
  // A note of another size than listed was replaced or removed meanwhile.
  return text.size() == entry.identity.size_bytes ? fault_of_note(entry.name, text) : "";
}

// A sector that the disk cannot read stops the archive's writers, so that is an error.
Result<void> read_side_files(const Archive& log, FindingSink& findings) {
  const io::Directory& directory = *log.directory();
  for (const auto& entry : directory.list().value_or(std::vector<io::DirectoryEntry>())) {
    const model::EntryRule* const rule = model::rule_for(k_entries, entry.name);
    if (rule == nullptr || !model::is_worth_keeping(rule->role) ||
        rule->lifetime != model::SideLifetime::permanent) {
      continue;
    }
    const auto fault = fault_of_side_file(directory, entry);
    if (!fault && model::is_unreadable(fault.error())) {
      return std::unexpected(fault.error());
    }
    if (fault && !fault->empty()) {
      findings.add(
          model::warning_finding("damaged-note", log.prefix() + entry.name, std::string(*fault)));
    }
  }
  return {};
}

// The members among `intact` are not opened, and the report does not count them.
Result<VerifyReport> verify_archive(Archive& archive, const OpenOptions& options,
                                    const VerifyRequest& request, const IntactSegments& intact,
                                    FindingSink& findings) {
  VerifyReport report;
  report.path = archive.path();
  report.format = "jss";
  report.version = k_version;
  model::VerdictSink all(&findings);
  VARVE_ASSIGN(const auto others, archive.other_logs());
  std::vector<Archive*> logs{&archive};
  for (const auto& other : others) {
    logs.push_back(other.get());
  }
  std::uint64_t total = 0;
  for (const Archive* log : logs) {
    for (const Member& member : log->members()) {
      total += member.identity.size_bytes;
    }
    for (const Finding& note : log->notes()) {
      all.add(note);
    }
    if (log->is_directory()) {
      VARVE_TRY(read_side_files(*log, all));
    }
  }
  VARVE_ASSIGN(const auto ends, missing_ends(archive));
  std::ranges::for_each(ends, [&](const Finding& end) { all.add(end); });
  model::VerifyProgress progress(request, total);
  model::ReceiptWork receipt(request, "", options.options, report, all);
  for (Archive* log : logs) {
    SuccessionCheck succession(all);
    for (std::size_t i = 0; i < log->members().size(); ++i) {
      model::VerdictSink of_member(&all);
      MemberSummary summary;
      const std::uint64_t counted = report.counts.records + report.unknown_records;
      VARVE_ASSIGN(const bool taken, take_from_receipt(*log, i, receipt, report, summary));
      if (const Member& member = log->members()[i]; intact.find(member) != nullptr) {
        const Header& header = member.head.header;
        summary = {header.event_count != 0, header.min_seq, header.max_seq, false};
      } else if (!taken) {
        VARVE_ASSIGN(const auto segment,
                     log->open_segment(i, {.max_memory_bytes = options.max_memory_bytes}));
        const Counts before = report.counts;
        MemberVerifier verifier(*segment, request, options, report, of_member, progress);
        VARVE_ASSIGN(summary, verifier.run());
        if (auto finding = segment->trusted() && of_member.verdict() == Verdict::clean
                               ? check_index(*log, i, *segment, request.quick)
                               : std::nullopt) {
          of_member.add(*std::move(finding));
        }
        // Only without any finding, or its warnings would not be told again another time.
        if (receipt.making() && segment->head.state == SegmentState::sealed &&
            of_member.count() == 0) {
          VARVE_TRY(keep_in_receipt(*segment, log->members()[i], before, report, receipt));
        }
      }
      if (log->is_directory()) {
        report.segments.push_back({log->members()[i].name, of_member.verdict()});
        VARVE_ASSIGN(const auto hole, hole_before(*log, i));
        succession.add(log->members()[i], summary, hole);
        VARVE_ASSIGN(const bool is_emptied, is_emptied_segment(*log, i));
        const bool is_uncounted = counted == report.counts.records + report.unknown_records;
        // Seqs need not be dense, so the neighbours only bound the number of rows.
        report.unknown_records += is_emptied && is_uncounted ? 1 : 0;
        report.unknown_records += hole && !hole->gap.recorded ? 1 : 0;
      }
    }
  }
  VARVE_ASSIGN(auto of_server, check_server_database(archive));
  for (Finding& finding : of_server) {
    all.add(std::move(finding));
  }
  report.verdict = all.verdict();
  receipt.finish();
  return report;
}

}  // namespace

Result<VerifyReport> View::verify(const VerifyRequest& request, FindingSink& findings) {
  VARVE_ASSIGN(const model::Snapshot held, pin());
  return verify_archive(*archive_, options_, request, IntactSegments(), findings);
}

Result<void> verify_all_but_intact(io::FileSystem& files, const std::string& path,
                                   const SalvageRequest& request, FindingSink& findings) {
  VARVE_ASSIGN(const auto archive, Archive::open(files, path));
  VARVE_ASSIGN(const model::Snapshot held, archive->pin());
  VerifyRequest quick;
  quick.quick = true;
  quick.threads = request.threads;
  IntactSegments none;
  VARVE_TRY(verify_archive(*archive, {request.threads, request.max_memory_bytes, request.options},
                           quick, IntactSegments::of(request, none), findings));
  return {};
}

}  // namespace varve::jss
