// SPDX-License-Identifier: MIT OR Apache-2.0
#include "engine/replace/salvage_trial.hpp"

#include <algorithm>
#include <utility>

#include "engine/fill/fill.hpp"
#include "engine/function_sink.hpp"
#include "model/beyond_salvage.hpp"
#include "model/descriptor.hpp"
#include "model/effect.hpp"

namespace varve::model {

void SalvageFaults::add(const Finding& finding) {
  const FormatDescriptor& format = format_->descriptor();
  reading.add(finding);
  has_newer_data = has_newer_data || finding.is_newer;
  hides_records = hides_records || model::hides_records(finding);
  if (finding.severity != Severity::note) {
    files.insert(finding.file);
  }
  if (is_beyond_salvage(finding)) {
    beyond_salvage.try_emplace(finding.code, finding.message);
    if (const EntryRule* const rule = rule_for(format.entries, finding.file);
        rule != nullptr && rule->role == SideRole::intent) {
      damaged_settings.emplace(finding.file, finding.code);
    }
  } else if (finding.severity == Severity::error) {
    const std::string_view key_file = format.outside_key.file;
    (!key_file.empty() && finding.file == key_file ? of_key : of_others_) = true;
  }
}

bool SalvageFaults::explain(const SalvageReport& report) const {
  return (of_key || !beyond_salvage.empty()) && !of_others_ && report.missing_bytes() == 0;
}

void SalvageFaults::drop_damaged_settings() {
  drops_settings = true;
  for (const auto& [file, code] : damaged_settings) {
    beyond_salvage.erase(code);
  }
}

bool loses_no_record(const SalvageReport& report) {
  // Omitted bytes may be a header or dropped records. But a cut file can look like a torn end,
  // and an entry from a backup may lack later changes.
  const bool omits_bytes = report.missing_bytes() != 0 || report.unknown_records != 0 ||
                           report.absent_bytes != 0 || report.absent_unknown;
  const auto leaves_doubt = [](const Consequence& one) {
    return is_effect(one, "end_unfinished") || is_effect(one, "entries_from_backup");
  };
  if (omits_bytes && std::ranges::any_of(report.consequences, leaves_doubt)) {
    return false;
  }
  // Jobs are held only if events of theirs may be lost.
  return std::ranges::all_of(report.consequences, [](const Consequence& one) {
    return one.harm == Consequence::Harm::none || one.harm == Consequence::Harm::changed;
  });
}

bool drops_only_unfinished_write(const SalvageReport& report) {
  return report.verdict == Verdict::torn && report.set_aside.bytes == 0 &&
         report.lost.records == 0 &&
         std::ranges::count(report.ranges, Fate::lost, &SalvageRange::fate) <= 1;
}

Result<SalvageTrial> try_salvage(const Format& format, std::shared_ptr<SalvageSource> source,
                                 SalvageRequest request, FindingSink* findings) {
  SalvageFaults faults(format);
  FindingTap tap(findings, [&faults](const Finding& finding) { faults.add(finding); });
  SalvageRequest asking = request;
  const auto facts = ask_for_facts(asking);
  VARVE_ASSIGN(SalvageReport report, source->salvage(asking, tap));
  return SalvageTrial{std::move(source), std::move(request), std::move(report), std::move(faults),
                      std::move(*facts)};
}

}  // namespace varve::model
