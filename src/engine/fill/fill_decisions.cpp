// SPDX-License-Identifier: MIT OR Apache-2.0
#include "engine/fill/fill_decisions.hpp"

#include <algorithm>

#include "model/beyond_salvage.hpp"
#include "model/consequences.hpp"

namespace varve::model {

namespace {

// Whether a salvage would keep every byte, and repair no fault.
bool keeps_every_byte(const FillSurvey& survey) {
  const auto is_repairable = [](const Finding& finding) {
    return finding.severity == Severity::error && !is_beyond_salvage(finding);
  };
  const Result<SalvageReport>& report = survey.report;
  return report && report->missing_bytes() == 0 && !report->absent_unknown &&
         report->absent_bytes == 0 && report->unknown_records == 0 &&
         (report->verdict == Verdict::clean ||
          (std::ranges::any_of(survey.findings, is_beyond_salvage) &&
           std::ranges::none_of(survey.findings, is_repairable)));
}

}  // namespace

bool may_be_faulty(const SideFileFacts& facts) {
  if (facts.kind == SideFile::changing) {
    // Such a file may have been removed on purpose.
    return facts.has_fault;
  }
  // No survey is spent on a file that merely differs while a segment is missing.
  return facts.is_missing || (facts.any_fault_outside_log &&
                              (facts.kind != SideFile::checked || facts.any_side_file_has_fault));
}

SideFileAction decide_side_file(const SideFileFacts& facts) {
  if (facts.difference == SideFileFacts::Difference::none || !may_be_faulty(facts)) {
    return SideFileAction::leave;
  }
  // The copy's checksum shows which of the two has the wrong byte.
  if (facts.difference == SideFileFacts::Difference::one_byte) {
    return SideFileAction::take;
  }
  switch (facts.kind) {
    case SideFile::changing:
      return SideFileAction::doubt;
    case SideFile::constant:
      return SideFileAction::take_if_related;
    case SideFile::checked:
    case SideFile::identity:
      break;
  }
  return SideFileAction::take;
}

bool shows_another_store(const SideFileFacts& facts) {
  return facts.kind == SideFile::identity && facts.difference == SideFileFacts::Difference::more &&
         !facts.is_missing && !facts.is_damaged;
}

SideFaults side_faults(const FillSurvey& survey) {
  SideFaults out{.fails_to_open = !survey.report};
  for (const Finding& fault : survey.faults) {
    const auto is_log_there = [&](const SalvageRange& range) {
      return range.file == fault.file && range.records != 0;
    };
    if (!survey.report || std::ranges::none_of(survey.report->ranges, is_log_there)) {
      ++(fault.severity == Severity::error ? out.errors : out.warnings);
    }
  }
  return out;
}

bool improves_log(const FillRules& rules, const Offer& offer, const FillSurvey& before,
                  const FillSurvey& after) {
  if (!after.report) {
    return false;
  }
  const auto is_still_lost = [&](const SalvageRange& range) {
    return range.file == offer.file && range.fate == Fate::lost &&
           range.offset < offer.patch.offset + offer.patch.length &&
           offer.patch.offset < range.offset + range.length;
  };
  const auto covers_it = [&](const Finding& fault) {
    return fault.file == offer.file && rules.covers_whole_file(fault);
  };
  const std::uint64_t intact = before.report ? rules.intact_records(*before.report) : 0;
  return rules.intact_records(*after.report) >= intact &&
         std::ranges::none_of(after.report->ranges, is_still_lost) &&
         std::ranges::none_of(after.faults, covers_it);
}

bool improves_side_file(const Offer& offer, bool was_missing, const FillSurvey& before,
                        const FillSurvey& after) {
  SideFaults limit = side_faults(before);
  if (!was_missing) {
    return side_faults(after) < limit;
  }
  limit.warnings = SIZE_MAX;  // a file that is put back may have warnings of its own
  return side_faults(after) <= limit && !after.damaged.contains(offer.file);
}

bool needs_no_rewrite(const FillRules& rules, const FillSurvey& survey) {
  const auto is_unavoidable = [&](const Consequence& one) {
    return one.harm == Harm::none || rules.outlasts_rewrite(one);
  };
  return keeps_every_byte(survey) &&
         std::ranges::all_of(survey.report->consequences, is_unavoidable);
}

bool loses_nothing(const FillSurvey& survey) {
  const auto is_harmless = [](const Consequence& one) { return one.harm == Harm::none; };
  return keeps_every_byte(survey) && std::ranges::all_of(survey.report->consequences, is_harmless);
}

}  // namespace varve::model
