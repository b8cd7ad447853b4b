// SPDX-License-Identifier: MIT OR Apache-2.0
#include "store/repair/store_condition.hpp"

#include <algorithm>
#include <set>
#include <utility>

#include "engine/files/tree_walk.hpp"
#include "engine/fill/fill.hpp"
#include "engine/fill/fill_copies.hpp"
#include "engine/function_sink.hpp"
#include "engine/outside_key.hpp"
#include "engine/verdict_sink.hpp"
#include "io/join.hpp"
#include "model/descriptor.hpp"

namespace varve::store {

bool StoreCondition::warns_of(const std::string& code) const {
  return std::ranges::count(warnings, code, &Finding::code) != 0;
}

Result<StoreCondition> examine_store(const Format& format, io::FileSystem& files,
                                     const std::string& path, const OpenOptions& options,
                                     bool is_quick) {
  StoreCondition out;
  std::set<std::pair<std::string, std::string>> warned;
  model::FindingTap findings(nullptr, [&](const Finding& finding) {
    if (model::shows_absent_outside_key(finding)) {
      out.absent_key = finding;
      return;
    }
    out.verdict = model::verdict_after(out.verdict, finding);
    if (finding.is_newer) {
      out.has_newer_data = true;
    } else if (finding.severity == Severity::error && !out.first_error) {
      out.first_error = finding;
    } else if (finding.severity == Severity::warning &&
               warned.emplace(finding.code, finding.file).second) {
      out.warnings.push_back(finding);
    }
  });
  VerifyRequest verify;
  verify.quick = is_quick;
  verify.threads = options.threads;
  VARVE_ASSIGN(const auto view, format.open(files, path, options));
  VARVE_ASSIGN(const VerifyReport verified, view->verify(verify, findings));
  if (!out.absent_key || verified.verdict != Verdict::unknown) {
    out.verdict = verified.verdict;
  }
  return out;
}

std::vector<std::string> unreadable_other_files(const Format& format, io::FileSystem& files,
                                                const std::string& path,
                                                const model::SalvageTrial& trial) {
  std::vector<std::string> unreadable;
  const auto root = files.open_directory(path);
  if (!root) {  // a store of one file has no others
    return unreadable;
  }
  std::set<std::string> known;
  for (const SalvageRange& range : trial.report.ranges) {
    known.insert(range.file);
  }
  const auto rule = [&format](const model::TreeEntry& entry) {
    const model::EntryKind kind = model::kind_of(format.descriptor().entries, entry.path);
    return kind == model::EntryKind::cache || kind == model::EntryKind::temporary
               ? model::Treatment{model::Treatment::handled}
               : model::Treatment{};
  };
  const model::TreeSurvey survey =
      model::survey_tree(**root, rule, model::Unreadable::leave).value_or(model::TreeSurvey());
  for (const model::TreeSurvey::Item& item : survey.items) {
    const std::string& file = item.entry.path;
    if (item.entry.is_file() && !known.contains(file) && !trial.source->alters(file) &&
        !(trial.source->is_copied_exactly() &&
          model::is_replaced_log(format, trial.report, file)) &&
        model::has_unreadable_sector(files, io::join(path, file))) {
      unreadable.push_back(file);
    }
  }
  return unreadable;
}

}  // namespace varve::store
