// SPDX-License-Identifier: MIT OR Apache-2.0
#include "arena/read/findings.hpp"

#include "arena/log/losses.hpp"
#include "arena/payload/engine_rules.hpp"
#include "base/format.hpp"
#include "base/reasons.hpp"
#include "model/beyond_salvage.hpp"
#include "model/lost_records.hpp"

namespace varve::arena {

Finding damage_finding(const SegmentContext& segment, const Damage& damage, std::uint64_t index) {
  Finding finding;
  finding.file = segment.path();
  finding.offset = damage.at.offset;
  finding.unit = "frame";
  finding.index = index;
  finding.code = damage.at.fault.word;
  finding.expected = damage.at.fault.expected;
  finding.actual = damage.at.fault.actual;
  finding.message = damage_text(damage);
  if (damage.resume) {
    if (LogPlace{segment.file().number, *damage.resume} <= segment.map.start.place) {
      finding.message += "; only records that were already dropped are affected";
    }
    finding.length = *damage.resume - damage.at.offset;
  } else if (damage.at.kind == UnitKind::frame ||
             std::string_view(damage.at.fault.word) == reason::k_lz4 ||
             std::string_view(damage.at.fault.word) == reason::k_crc) {
    finding.length = damage.at.header.frame_bytes();
  } else {
    finding.length = k_header_bytes;
  }
  switch (damage.kind) {
    case Damage::Kind::torn:
      finding.verdict = Verdict::torn;
      finding.kind = finding.code;
      finding.code = "torn-tail";
      break;
    case Damage::Kind::committed:
      finding.kind = "corrupt-committed";
      break;
    case Damage::Kind::earlier:
      finding.kind = "corrupt-frame";
      break;
    case Damage::Kind::in_progress:
      finding.severity = Severity::note;
      finding.code = "append-in-progress";
      break;
    case Damage::Kind::limit:
      finding.verdict = Verdict::unknown;
      finding.code = "limit";
      finding.actual = Number::decimal(damage.at.header.raw_len);
      break;
    case Damage::Kind::undecided:
      finding.verdict = Verdict::unknown;
      finding.kind = finding.code;
      finding.code = "scan-limit";
      break;
  }
  return finding;
}

namespace {

Finding early_end_finding(const SegmentContext& segment, std::uint64_t end, const Loss& loss) {
  Finding finding;
  finding.file = segment.path();
  finding.offset = end;
  finding.unit = "tail";
  finding.code = "early-end";
  finding.kind = model::k_lost_records_kind;
  if (loss.records != 0) {
    finding.message = "this segment has lost its last records";
    return finding;
  }
  // The format opens such a store without a word, so that this is no damage to it.
  finding.severity = Severity::warning;
  finding.verdict = Verdict::clean;
  finding.message =
      "the log continues in the next segment although any frame would have fitted here; unless the "
      "store was assembled by hand, this segment has lost its last records";
  if (segment.map.store_is_arena && !loss.exact) {
    finding.message += "; later records have no numbers until `varve repair` gives them new ones";
  }
  return finding;
}

}  // namespace

std::optional<Finding> committed_end_finding(const SegmentContext& segment, std::uint64_t end) {
  const LogPlace committed = segment.map.durable_end();
  if (!segment.is_final() || !segment.map.lost_durable_end({segment.file().number, end})) {
    return std::nullopt;
  }
  Finding finding;
  // The engine opens such a store. A bare log never gives the lost numbers to new records.
  finding.verdict = segment.map.store_is_arena ? Verdict::damaged : Verdict::torn;
  finding.file = segment.path();
  finding.offset = end;
  finding.unit = "tail";
  finding.code = "committed-end-ahead";
  finding.kind = model::k_lost_records_kind;
  finding.expected =
      Number::decimal(segment.map.geometry.global_offset(committed.segment, committed.offset));
  finding.actual = Number::decimal(segment.global(end));
  finding.message = base::format(
      "the log ends before the offset in {}: durable records were lost, or the store was copied "
      "while it was written; run `varve repair`",
      committed == segment.map.committed_end ? k_committed_end_name : k_first_record_name);
  return finding;
}

Result<std::vector<Finding>> end_findings(const SegmentContext& segment, const SegmentEnd& end,
                                          const WalkOptions& options) {
  std::vector<Finding> out;
  if (end.kind == SegmentEnd::Kind::damaged) {
    return out;
  }
  if (options.search_past_end && options.policy != Policy::salvage) {
    VARVE_ASSIGN(const auto remains, settled_remains(segment.image, end, options.settle_ms));
    if (remains && (remains->frame || remains->undecided)) {
      out.push_back(behind_finding(segment, *remains));
    }
  }
  if (auto finding = committed_end_finding(segment, end.offset)) {
    out.push_back(*std::move(finding));
  }
  VARVE_ASSIGN(const Loss loss, judge_of(segment).at_end(end));
  if (loss.unplanned && loss.hidden == 0) {
    out.push_back(early_end_finding(segment, end.offset, loss));
  } else if (const LogPlace start = segment.map.start.place;
             !segment.is_final() && loss.hidden == 0 && start.segment == segment.file().number &&
             end.offset < start.offset) {
    // The lost records were dropped, but a writer cannot count from a start that is past the end.
    out.push_back(early_end_finding(segment, end.offset, Loss{1}));
  }
  return out;
}

Finding behind_finding(const SegmentContext& segment, const BehindEnd& behind) {
  Finding finding;
  finding.file = segment.path();
  finding.offset = behind.frame ? behind.frame->offset : behind.first_nonzero;
  finding.length = behind.last_nonzero + 1 - finding.offset;
  if (behind.frame) {
    finding.code = "frames-behind-end";
    finding.unit = "frame";
    // In a bare log, no crash leaves frames there once the next segment has begun.
    const bool may_be_batch = segment.is_final() || !segment.map.store_is_arena;
    finding.message = base::format(
        "a valid frame follows the end of the log (bytes {} to {} are not zero): a damaged header "
        "hides records{}; `varve repair` shows how to keep them",
        behind.first_nonzero, behind.last_nonzero,
        may_be_batch ? ", or a crash left part of a batch" : "");
    return finding;
  }
  finding.unit = "tail";
  if (behind.undecided) {
    finding.verdict = Verdict::unknown;
    finding.code = reason::k_scan_limit;
    finding.message = "the search for valid frames past the end of the log exceeded its work limit";
    return finding;
  }
  finding.severity = Severity::note;
  finding.code = "remains-behind-end";
  finding.message =
      "bytes past the end of the segment are not zero: remains of a torn or lost append";
  return finding;
}

Finding as_newer(Finding finding) {
  finding.verdict = Verdict::unknown;
  finding.is_newer = true;
  finding.message += "; it is intact, and a newer Warm may have written it";
  return finding;
}

std::unexpected<Error> newer_data_error(const Finding& finding, const std::string& path) {
  return fail(ErrorCode::unsupported, reasons::k_newer_data,
              base::format("{}: {}; the store is unchanged, and needs a newer Varve or the engine",
                           finding.file, finding.message),
              path);
}

Result<void> refuse_newer_files(const StoreMap& map) {
  if (const auto& newer = map.newer_schema ? map.newer_schema : map.newer_manifest) {
    return newer_data_error(*newer, map.path);
  }
  return {};
}

Finding payload_finding(const SegmentContext& segment, std::uint64_t frame_offset,
                        std::uint64_t index, const PayloadFault& fault) {
  Finding finding;
  finding.code = fault.word;
  finding.file = segment.path();
  finding.offset = frame_offset;
  finding.unit = "payload";
  finding.index = index;
  if (finding.code == k_engine_refuses) {
    finding.message = base::format(
        "the record is intact, but the engine refuses a store with {}; replace or delete what it "
        "stores, then run `varve compact`",
        fault.what);
    return model::beyond_salvage(std::move(finding));
  }
  finding.message = base::format("{} (byte {} of the payload)", fault.what, fault.offset);
  finding.verdict = finding.code == k_bad_payload ? Verdict::damaged : Verdict::unknown;
  if (finding.code == k_unsupported_payload && segment.map.schema) {  // else any bytes are legal
    return as_newer(std::move(finding));
  }
  return finding;
}

std::string damage_text(const Damage& damage) {
  const std::string_view word = damage.at.fault.word;
  if (word == k_unfinished_batch && damage.kind == Damage::Kind::torn) {
    return "torn tail, reason unfinished-batch: the batch that begins here lacks its last records; "
           "the log opens without it";
  }
  if (word == k_unfinished_batch && damage.proof) {
    return base::format(
        "the batch that begins here has a bad frame, and the intact {} at byte {} follows that",
        damage.proof->kind == UnitKind::marker ? "end marker" : "frame", damage.proof->offset);
  }
  switch (damage.kind) {
    case Damage::Kind::torn:
      return base::format(
          "torn tail, reason {}: the last append is incomplete or unverifiable; the "
          "format's own engine opens the store without it",
          word);
    case Damage::Kind::committed:
      return base::format(
          "a committed frame fails its {} check; the intact {} at byte {} shows that this is not a "
          "torn tail",
          word, damage.proof->kind == UnitKind::marker ? "end marker" : "frame",
          damage.proof->offset);
    case Damage::Kind::earlier:
      return base::format("bad frame in a segment that is not the last (corrupt-frame), reason {}",
                          word);
    case Damage::Kind::in_progress:
      return "an append was in progress here while the bytes were read; the log is read up to this "
             "point";
    case Damage::Kind::limit:
      return base::format(
          "a frame of {} bytes exceeds the memory limit and was not checked; raise --max-memory",
          damage.at.header.raw_len);
    case Damage::Kind::undecided:
      return base::format(
          "bad frame, reason {}; it may have been committed, but the search for the next valid "
          "frame exceeded its work limit",
          word);
  }
  return {};
}

Finding locked_checkpoint_finding(const StoreMap& map) {
  return warning_finding(
      "encrypted", map.checkpoint_path(),
      "the checkpoint is encrypted, and only its header can be verified without the key");
}

}  // namespace varve::arena
