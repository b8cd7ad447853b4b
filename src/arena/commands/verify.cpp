// SPDX-License-Identifier: MIT OR Apache-2.0
// `verify`: every frame, the ends, what stands behind them, and the payloads where store.json says
// what they must be.

#include <algorithm>
#include <array>
#include <utility>

#include "arena/commands/view.hpp"
#include "arena/log/consumer_place.hpp"
#include "arena/log/losses.hpp"
#include "arena/read/engine_files.hpp"
#include "arena/read/findings.hpp"
#include "arena/read/header_walk.hpp"
#include "arena/read/log_walk.hpp"
#include "arena/read/prove_run.hpp"
#include "arena/state/checkpoint.hpp"
#include "arena/write/journal.hpp"
#include "arena/write/write_back.hpp"
#include "base/format.hpp"
#include "base/reasons.hpp"
#include "engine/receipt_work.hpp"
#include "engine/verdict_sink.hpp"
#include "engine/verify_progress.hpp"

namespace varve::arena {

namespace {

// Compares the end of the last segment with the length that the engine last recorded.
struct IndexedEnd {
  std::optional<std::uint64_t> global;  // read before the log, so that no writer gets ahead of it

  std::optional<Finding> check(const SegmentContext& context, const SegmentEnd& end) const {
    if (!context.is_final() || end.kind == SegmentEnd::Kind::damaged ||
        global.value_or(0) <= context.global(end.offset)) {
      return std::nullopt;
    }
    return log_shorter_than_index(context.map, *global, context.global(end.offset),
                                  end.kind == SegmentEnd::Kind::marker);
  }
};

// Counts a stretch that has held an unknown number of records, as the other formats do.
void count_unknown(VerifyReport& report) {
  ++report.unknown_records;
  ++report.counts.records;
}

// `hides_frames`: valid frames follow the end, and are not counted.
void count_loss(VerifyReport& report, const Loss& loss, bool hides_frames = false) {
  report.lost_records += loss.records;
  report.counts.records += loss.records;
  if (!loss.exact || hides_frames) {
    count_unknown(report);
  }
}

// The note for a bare log whose only fault may be a batch that a power failure interrupted.
std::optional<Finding> unfinished_batch_note(const StoreMap& map, const WalkOptions& options) {
  if (!map.store_is_arena || map.refusal || map.lacks_manifest()) {
    return std::nullopt;
  }
  const auto plan = plan_write_back(map, options, BrokenTail::cut);
  if (!plan || !plan->cuts_frames) {
    return std::nullopt;
  }
  Finding note = note_finding(k_unfinished_batch, map.segment_path(map.segments.back()),
                              "this may only be a batch that a power failure has interrupted");
  note.offset = plan->tail.end;
  return note;
}

// The usual remedy for a torn log is `recover`, which needs the manifest, and the number of the
// log's end if there are consumers.
void note_refused_recovery(const StoreMap& map, const WalkOptions& options, Verdict verdict,
                           FindingSink& findings) {
  if (verdict != Verdict::torn) {
    return;
  }
  if (map.lacks_manifest()) {
    findings.add(note_finding(k_recovery_refused, map.live_prefix + std::string(k_manifest_name),
                              "without a valid manifest, the log needs `varve repair`"));
    return;
  }
  if (!map.store_is_arena || map.refusal || map.segments.empty()) {
    return;
  }
  const auto fences =
      plan_write_back(map, options, BrokenTail::cut).and_then([&](const auto& plan) {
        return fence_consumers(map, plan, true);
      });
  if (!fences && fences.error().reason == k_recovery_refused) {
    findings.add(note_finding(k_recovery_refused, map.segment_path(map.segments.back()),
                              fences.error().message));
  }
}

class Verifier : public ScratchHandler {
 public:
  struct Issue {
    std::uint64_t offset = 0;
    std::uint64_t frame = 0;  // in the chunk
    PayloadFault fault;
  };
  struct Output {
    std::vector<Issue> issues;
    std::array<std::uint64_t, k_payload_classes> classes{};
    std::uint64_t frames = 0;
  };

  Verifier(const PayloadContext& payloads, const WalkOptions& options,
           model::VerifyProgress progress, IndexedEnd indexed, VerifyReport& report)
      : ScratchHandler(options.threads),
        payloads_(payloads),
        indexed_(indexed),
        settle_ms_(options.settle_ms),
        progress_(progress),
        report_(report) {
    payloads_.engine_rules = true;
  }

  void use(FindingSink& findings) { findings_ = &findings; }
  // Proves what it can of the next segment where frames are all there is to check, and counts them.
  // Gives where the walk goes on.
  std::uint64_t prove(const SegmentImage& image, const WalkOptions& options) {
    if (payloads_.rules_apply || image.unfinished() ||
        (image.horizon() && !image.quiet_since_ns())) {
      return 0;
    }
    const ProvenRun run =
        prove_run(image, options.threads, options.max_unit_bytes,
                  [&](std::uint64_t end) { progress_.reach(report_.counts.bytes + end); });
    report_.counts.bytes += run.end;
    count_proven(run.frames);
    return run.end;
  }
  // Frames of the next segment that are known to hold: it is walked from behind them.
  void count_proven(std::uint64_t frames) {
    frames_before_ = frames;
    report_.counts.units += frames;
    report_.counts.records += frames;
    report_.intact_records += frames;
  }
  // How far the segment that was walked last is proven, if it has frames and nothing is wrong with
  // any of them; 0 otherwise.
  std::uint64_t proven_bytes() const { return complaints_ == 0 ? proven_bytes_ : 0; }
  std::uint64_t frames() const { return index_; }

  bool wants_payloads() const { return payloads_.rules_apply; }
  void begin(Output& output, const RawChunk&) {
    output.issues.clear();
    output.classes = {};
    output.frames = 0;
  }
  void frame(Output& output, const PlannedFrame& frame, base::ByteSpan payload, unsigned worker) {
    if (payloads_.rules_apply) {
      PayloadScratch& scratch = scratch_of(worker);
      const PayloadView view = look_at_payload(payloads_, payload, scratch);
      ++output.classes[static_cast<std::size_t>(view.what)];
      if (auto fault = fault_to_report(view, scratch.mutations)) {
        output.issues.push_back({frame.offset, output.frames, *std::move(fault)});
      }
    }
    ++output.frames;
  }

  Result<bool> deliver(Output& output, std::span<const PlannedFrame> frames) {
    for (const Issue& issue : output.issues) {
      add(payload_finding(*context_, issue.offset, index_ + issue.frame, issue.fault));
    }
    for (std::size_t i = 0; i < k_payload_classes; ++i) {
      classes_[i] += output.classes[i];
    }
    index_ += frames.size();
    report_.counts.units += frames.size();
    report_.counts.records += frames.size();
    report_.intact_records += frames.size();
    for (const PlannedFrame& frame : frames) {
      report_.counts.bytes += frame.header.frame_bytes();
    }
    progress_.reach(report_.counts.bytes);
    return true;
  }

  void segment(const SegmentContext& context) {
    context_ = &context;
    index_ = std::exchange(frames_before_, 0);
    complaints_ = 0;
    proven_bytes_ = 0;
    ++report_.counts.segments;
    ++report_.counts.files;
  }

  Result<bool> damage(const SegmentContext& context, const Damage& damage) {
    add(damage_finding(context, damage, index_));
    if (damage.kind == Damage::Kind::in_progress) {
      return true;
    }
    VARVE_ASSIGN(const Loss loss, judge_of(context).at_damage(damage));
    count_loss(report_, loss);
    if (auto durable = committed_end_finding(context, damage.at.offset);
        durable && damage.kind == Damage::Kind::torn) {
      add(*std::move(durable));
    }
    committed_ = committed_ || damage.kind == Damage::Kind::committed ||
                 damage.kind == Damage::Kind::undecided;
    ++index_;
    ++report_.counts.units;
    if (damage.resume) {
      report_.counts.bytes += *damage.resume - damage.at.offset;
    }
    return true;
  }

  Result<void> end(const SegmentContext& context, const SegmentEnd& end, TailScanner&) {
    using Kind = SegmentEnd::Kind;
    // What stands at the end and behind it is looked at again each time.
    const std::uint64_t complaints = complaints_;
    proven_bytes_ = end.kind == Kind::damaged ? 0 : end.offset;
    if (end.kind == Kind::marker || (end.kind == Kind::zero_header && end.offset > 0)) {
      ++report_.counts.units;
      report_.counts.bytes += k_header_bytes;
    }
    // The engine leaves the marker out where it does not fit the file's present length.
    const std::uint64_t file_bytes = context.file().file_bytes;
    const bool no_room = end.offset + k_header_bytes > file_bytes &&
                         context.map.geometry.is_full_length(file_bytes, context.is_final());
    if (end.kind == Kind::zero_header && end.offset > 0 && !no_room) {
      Finding note = note_finding("legacy-zero-terminator", context.path(),
                                  "the segment ends with zeros instead of an end marker");
      note.offset = end.offset;
      add(std::move(note));
    }
    VARVE_ASSIGN(const auto behind, settled_remains(context.image, end, settle_ms_));
    if (behind) {
      add(behind_finding(context, *behind));
    }
    VARVE_ASSIGN(const Loss loss, judge_of(context).at_end(end));
    count_loss(report_, loss, behind && behind->frame);
    if (auto shorter = indexed_.check(context, end)) {
      add(*std::move(shorter));
    }
    complaints_ = complaints;
    return {};
  }

  void early_end(Finding finding) { add(std::move(finding)); }

  // Payloads that were not looked into, in one note each.
  void summarize(const StoreMap& map) {
    const auto count = [&](PayloadClass what) { return classes_[static_cast<std::size_t>(what)]; };
    if (count(PayloadClass::encrypted) > 0) {
      findings_->add(
          note_finding("encrypted", map.live_prefix,
                       base::format("{} payloads are encrypted; only their frames are verified",
                                    count(PayloadClass::encrypted))));
    }
  }

  bool met_committed_damage() const { return committed_; }
  bool met_damage_in_closed_segment() const { return of_closed_; }

 private:
  void add(Finding finding) {
    report_.verdict = model::verdict_after(report_.verdict, finding);
    of_closed_ = of_closed_ || (finding.severity == Severity::error && !context_->is_final());
    ++complaints_;
    findings_->add(std::move(finding));
  }

  PayloadContext payloads_;
  IndexedEnd indexed_;
  unsigned settle_ms_;
  model::VerifyProgress progress_;
  VerifyReport& report_;
  FindingSink* findings_ = nullptr;
  const SegmentContext* context_ = nullptr;
  std::array<std::uint64_t, k_payload_classes> classes_{};
  std::uint64_t index_ = 0;
  bool committed_ = false;
  std::uint64_t frames_before_ = 0;
  bool of_closed_ = false;
  std::uint64_t complaints_ = 0;  // about the segment at hand
  std::uint64_t proven_bytes_ = 0;
};

// Walks a segment, from where a receipt's proof of it ends if that still stands.
Result<void> verify_segment(const StoreMap& map, std::size_t position, const WalkOptions& options,
                            Verifier& verifier, model::ReceiptWork& receipt) {
  VARVE_ASSIGN(const auto image, open_for_walk(map, position));
  const std::string path = map.segment_path(map.segments[position]);
  VARVE_ASSIGN(const VerifyReceipt::Part* const part, receipt.standing_part(image->file(), path));
  std::uint64_t start = 0;
  if (part != nullptr) {
    start = part->proven_bytes;
    verifier.count_proven(part->number("frames"));
    receipt.taken(start);
  } else {
    start = verifier.prove(*image, options);
  }
  VARVE_TRY(walk_image(map, position, *image, start, options, verifier));
  if (verifier.proven_bytes() != 0) {
    VerifyReceipt::Part proven;
    proven.file = path;
    proven.proven_bytes = verifier.proven_bytes();
    proven.closed = !map.is_final(position);
    proven.numbers = {{"frames", verifier.frames()}};
    VARVE_TRY(receipt.keep(image->file(), std::move(proven)));
  }
  return {};
}

// `--quick`: headers and tails only. Frames count as found, none as proven.
Result<void> quick_segment(const StoreMap& map, std::size_t position, const WalkOptions& options,
                           IndexedEnd indexed, VerifyReport& report, FindingSink& findings) {
  VARVE_ASSIGN(const auto image, open_for_walk(map, position));
  const SegmentContext context{map, position, *image};
  VARVE_ASSIGN(const HeaderSummary summary, walk_headers(*image));
  ++report.counts.segments;
  ++report.counts.files;
  report.counts.units += summary.frames;
  report.counts.records += summary.frames;
  report.counts.bytes += (summary.frames + 1) * k_header_bytes;
  report.intact_records += summary.frames;
  if (summary.end.kind != UnitKind::invalid) {
    VARVE_ASSIGN(std::vector<Finding> at_end,
                 end_findings(context, end_of_run(summary.end), options));
    VARVE_ASSIGN(const Loss loss, judge_of(context).at_end(end_of_run(summary.end)));
    count_loss(report, loss, !at_end.empty() && !loss.any());
    if (auto shorter = indexed.check(context, end_of_run(summary.end))) {
      at_end.push_back(*std::move(shorter));
    }
    for (Finding& finding : at_end) {
      report.verdict = model::verdict_after(report.verdict, finding);
      findings.add(std::move(finding));
    }
    return {};
  }
  TailScanner scanner(*image);
  VARVE_ASSIGN(const Damage damage,
               judge(*image, context.is_final(), summary.end, options, scanner));
  Finding finding = damage_finding(context, damage, summary.frames);
  if (finding.severity == Severity::error) {
    report.verdict = worse(report.verdict, finding.verdict);
    ++report.counts.records;
    ++(damage.kind == Damage::Kind::torn ? report.unknown_records : report.lost_records);
    if (damage.kind != Damage::Kind::torn) {
      count_unknown(report);  // the rest of the segment is not read
    }
  }
  findings.add(std::move(finding));
  return {};
}

Result<void> verify_checkpoint(const StoreMap& map, const PayloadContext& payloads,
                               std::uint64_t max_bytes, VerifyReport& report,
                               FindingSink& findings) {
  VARVE_ASSIGN(CheckpointOutcome outcome, check_checkpoint(map, payloads, max_bytes));
  ++report.counts.files;
  ++report.counts.units;
  report.counts.bytes += outcome.file_bytes;
  if (outcome.terms_omitted) {
    findings.add(*std::move(outcome.terms_omitted));
  }
  if (auto& fault = outcome.fault ? outcome.fault : outcome.text_omitted) {
    report.verdict = worse(report.verdict, fault->verdict);
    findings.add(*std::move(fault));
  } else if (outcome.locked) {
    findings.add(locked_checkpoint_finding(map));
  }
  return {};
}

// Informational: sidecars that newer releases write (section 1.1).
Result<void> note_sidecars(const StoreMap& map, FindingSink& findings) {
  const auto missing = [&](const io::Directory& directory, std::string_view name,
                           const std::string& prefix) {
    const bool present = directory.identity_of(name).has_value();
    const std::string sidecar = std::string(name) + std::string(k_sidecar_suffix);
    if (present && !directory.identity_of(sidecar)) {
      findings.add(note_finding("no-checksum-sidecar", prefix + std::string(name),
                                "this file has no .crc32 sidecar"));
    }
  };
  if (!map.arena_prefix.empty()) {
    missing(*map.store, k_schema_name, "");
  }
  if (map.live) {
    missing(*map.live, k_manifest_name, map.live_prefix);
  }
  return {};
}

}  // namespace

Result<VerifyReport> ArenaView::verify(const VerifyRequest& request, FindingSink& findings) {
  VerifyReport report;
  report.path = map_.path;
  report.format = "arena";
  report.version = map_.geometry.version;
  report.verdict = report_structure(findings);
  VARVE_ASSIGN(const ConsumerSurvey consumers, survey_consumers(files_, map_));
  for (const Finding& finding : consumers.findings) {
    findings.add(finding);
  }
  report.counts.bytes = map_.other_bytes;
  report.counts.files =
      (map_.schema_present ? 1 : 0) + (map_.manifest ? 1 : 0) + (map_.pointer_present ? 1 : 0);
  if (map_.lacks_segments) {
    count_unknown(report);
  }
  if (map_.start.ordinal != 0) {
    findings.add(note_finding(
        "dropped-records", map_.arena_prefix + std::string(k_first_record_name),
        base::format(
            "the counts include {} record(s) that were dropped lazily and are still stored",
            map_.start.ordinal)));
  }
  VARVE_TRY(note_sidecars(map_, findings));
  for (Finding& finding : check_engine_files(map_, options_.options.contains("exit-codes"))) {
    report.verdict = model::verdict_after(report.verdict, finding);
    findings.add(std::move(finding));
  }
  const IndexedEnd indexed{indexed_log_end(map_)};
  if (!map_.live ||
      std::ranges::contains(map_.findings, reasons::k_unsupported_format, &Finding::code)) {
    return report;
  }
  WalkOptions options = walk_options(Policy::report, request.threads);
  if (request.quick) {
    for (std::size_t i = 0; i < map_.segments.size(); ++i) {
      VARVE_TRY(quick_segment(map_, i, options, indexed, report, findings));
    }
    note_refused_recovery(map_, options, report.verdict, findings);
    return report;
  }

  if (map_.starts_with_checkpoint() || (map_.document_checkpoint && map_.newer_schema)) {
    VARVE_TRY(verify_checkpoint(map_, payloads_, options.max_unit_bytes, report, findings));
  }
  options.search_past_end = false;  // the verifier does, and also reports remains without a frame
  std::uint64_t total = 0;
  for (const SegmentFile& segment : map_.segments) {
    total += std::min(segment.allocated_bytes, segment.file_bytes);
  }
  Verifier verifier(payloads_, options, {request, total}, indexed, report);
  model::ReceiptWork receipt(request, map_.live_name, options_.options, report, findings);
  // The format looks at the last segment first, when it opens; a finding there is its first word.
  FindingList last_segment;
  const std::size_t count = map_.segments.size();
  if (count > 1) {
    verifier.use(last_segment);
    VARVE_TRY(verify_segment(map_, count - 1, options, verifier, receipt));
  }
  const bool last_first = verifier.met_committed_damage();
  const auto pass_on = [&] {
    for (Finding& finding : last_segment.findings()) {
      findings.add(std::move(finding));
    }
  };
  if (last_first) {
    pass_on();
  }
  verifier.use(findings);
  for (std::size_t i = 0; i + (count > 1 ? 1 : 0) < count; ++i) {
    VARVE_TRY(verify_segment(map_, i, options, verifier, receipt));
  }
  if (!last_first) {
    pass_on();
  }
  verifier.summarize(map_);
  if (report.verdict == Verdict::damaged && !verifier.met_damage_in_closed_segment()) {
    if (auto note = unfinished_batch_note(map_, options)) {
      findings.add(*std::move(note));
    }
  }
  note_refused_recovery(map_, options, report.verdict, findings);
  receipt.finish();
  return report;
}

}  // namespace varve::arena
