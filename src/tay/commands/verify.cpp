// SPDX-License-Identifier: MIT OR Apache-2.0
// `verify`: every segment, and the replay of their records.
#include <utility>

#include "engine/verify_progress.hpp"
#include "model/lost_records.hpp"
#include "model/make_finding.hpp"
#include "tay/admin/repair_impact.hpp"
#include "tay/commands/verify_since.hpp"
#include "tay/commands/view.hpp"
#include "tay/read/examine.hpp"
#include "tay/state/other_epochs.hpp"

namespace varve::tay {

namespace {

// A payload that is larger than what the user allowed is told in the program's own word.
Finding finding_of(const Refusal& refusal, bool memory_limited) {
  Finding finding = to_finding(refusal);
  if (memory_limited && refusal.word == "resource_limit") {
    finding.code = "limit";
  }
  return finding;
}

void warn_of_kept_epochs(const Snapshot& snapshot, const Examination& found, const Budgets& budgets,
                         FindingSink& findings) {
  const auto is_epoch = [](const std::string& path) { return path.starts_with(k_epochs_name); };
  // The older epochs of a checkpoint are part of the state, and are not listed as ignored.
  if (!snapshot.v2 || !snapshot.v2->manifest ||
      std::ranges::none_of(snapshot.listing.ignored, is_epoch)) {
    return;
  }
  const auto epochs = snapshot.root->open_directory(k_epochs_name);
  if (!epochs) {
    return;
  }
  const auto others = judge_other_epochs(
      **epochs, {*snapshot.v2->manifest, found.jobs, found.totals.records}, budgets);
  // A compaction that ran meanwhile has made a later epoch.
  if (others && check_still_current(snapshot)) {
    for (const std::string& name : others->kept) {
      findings.add(kept_epoch_finding(name));
    }
  }
}

// A rotation seals a segment before it creates the next, so the format allows this end.
void warn_of_sealed_end(const Snapshot& snapshot, const Examination& found, FindingSink& findings) {
  if (found.segments.empty() || !found.segments.back().footer || lacks_last_segment(snapshot) ||
      found.totals.next_sequence == 0 || snapshot.lock_held || !snapshot.listing.staging.empty()) {
    return;
  }
  findings.add(model::warning_finding(
      "no_active_segment", snapshot.segments_prefix + found.segments.back().name,
      "the last segment is sealed; unless a crash interrupted its rotation, the next one is "
      "missing with an unknown number of records, so compare the store with a backup"));
}

// The format calls this torn, but a segment gets its name only when its header is durable. The
// refusal's own finding cannot say so, because its kind is the format's.
void mark_cut_header(const Refusal& refusal, FindingSink& findings) {
  if (refusal.verdict != Verdict::torn || refusal.word != "incomplete_segment_header") {
    return;
  }
  Finding finding = model::warning_finding(
      "cut_segment", refusal.file,
      "no crash leaves a segment without its header, so any records that it had are lost");
  finding.severity = Severity::note;
  finding.kind = model::k_lost_records_kind;
  findings.add(std::move(finding));
}

}  // namespace

Result<VerifyReport> View::verify(const VerifyRequest& request, FindingSink& findings) {
  if (snapshot_.only_a_part) {
    return std::unexpected(*snapshot_.only_a_part);
  }
  const bool memory_limited = budgets_.budgets.payload_bytes < k_max_payload_bytes;
  VerifyReport report;
  report.path = snapshot_.path;
  report.format = format().name();
  report.version = static_cast<std::uint32_t>(snapshot_.version);
  tell_surroundings(snapshot_, true, findings);
  ExamineRequest examine_with = examine_request(request.threads);
  examine_with.policy = request.quick ? Policy::quick : Policy::report;
  examine_with.replay = !request.quick;
  examine_with.refused = [&](const Refusal& refusal) {
    Finding finding = finding_of(refusal, memory_limited);
    explain_damaged_version(snapshot_, refusal, finding);
    findings.add(std::move(finding));
    mark_cut_header(refusal, findings);
  };
  examine_with.warned = [&](const Finding& finding) { findings.add(finding); };
  examine_with.progress = model::VerifyProgress(request, snapshot_.segment_bytes());
  model::ReceiptWork receipt(request, store_text(snapshot_), options_.options, report, findings);
  VARVE_ASSIGN(Since since, take_from_receipt(snapshot_, receipt));
  const bool all_replayed = since.proven.empty();
  examine_with.replay = examine_with.replay && all_replayed;
  const std::vector<ProvenRun> proven = since.proven;
  examine_with.proven = std::move(since.proven);
  VARVE_ASSIGN(const Examination found, examine(snapshot_, examine_with));
  tell_surroundings(snapshot_, false, findings);
  VARVE_ASSIGN(const bool has_damaged_side_file,
               report_side_files(snapshot_, findings, !examine_with.replay));
  warn_of_sealed_end(snapshot_, found, findings);
  if (examine_with.replay) {
    warn_of_kept_epochs(snapshot_, found, budgets_.budgets, findings);
  }
  const bool replayed =
      all_replayed || (since.replayed && !has_new_records(found.segments, proven));
  if (!replayed) {
    findings.add(not_replayed_finding());
  }

  report.verdict =
      has_damaged_side_file ? worse(found.verdict(), Verdict::damaged) : found.verdict();
  report.counts.files = snapshot_.files() + found.older.size() + found.index_files.size();
  report.counts.segments = found.segments.size() + found.older.size();
  report.counts.units = found.totals.units + snapshot_.marker_units();
  report.counts.records = found.totals.records;
  report.counts.bytes = found.totals.bytes + snapshot_.marker_bytes();
  report.intact_records = request.quick ? found.totals.records : found.totals.intact;
  report.lost_records = found.totals.lost;
  report.unknown_records = found.totals.unknown;
  if (!found.newer && (report.verdict == Verdict::clean || report.verdict == Verdict::torn)) {
    VARVE_TRY(keep_in_receipt(snapshot_, found, replayed, receipt));
  }
  receipt.finish();
  return report;
}

}  // namespace varve::tay
