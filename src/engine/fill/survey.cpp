// SPDX-License-Identifier: MIT OR Apache-2.0
#include "engine/fill/survey.hpp"

#include <algorithm>
#include <cerrno>
#include <optional>

#include "base/assert.hpp"
#include "engine/fill/fill_rules.hpp"
#include "engine/function_sink.hpp"
#include "engine/other_reading.hpp"
#include "engine/outside_key.hpp"
#include "io/join.hpp"
#include "model/descriptor.hpp"

namespace varve::model {

bool FillSurvey::has_fault_in(const std::string& file) const {
  return std::ranges::find(faults, file, &Finding::file) != faults.end();
}

bool stops_the_fill(const Error& error) {
  return is_inconclusive(error) && error.system_errno != ENOENT;
}

std::string relative_to_store(const std::string& store, const std::string& path) {
  const std::string prefix = io::join(store, "");
  const std::size_t begin = path.find_first_not_of('/', prefix.size());
  return path == store ? "" : path.starts_with(prefix) ? path.substr(begin) : path;
}

Result<void> FillRules::check_quickly(const Format& format, io::FileSystem& files,
                                      const std::string& path, const SalvageRequest& request,
                                      FindingSink& findings) const {
  VerifyRequest quick;
  quick.quick = true;
  quick.threads = request.threads;
  VARVE_ASSIGN(
      const auto view,
      format.open(files, path, {request.threads, request.max_memory_bytes, request.options}));
  VARVE_TRY(view->verify(quick, findings));
  return {};
}

Result<FillSurvey> survey_store(const Format& format, io::FileSystem& files,
                                const std::string& path, const SalvageRequest& request) {
  VARVE_ASSERT(request.target.empty());
  FillSurvey out;
  FindingList found;
  std::optional<Finding> newer;  // the list may be full before it
  FindingTap tap(&found, [&newer](const Finding& one) {
    if (one.is_newer && !newer) {
      newer = one;
    }
  });
  out.report = format.salvage(files, path, request, tap);
  if (!out.report && stops_the_fill(out.report.error())) {
    return std::unexpected(out.report.error());
  }
  out.findings = found.findings();
  // `verify` also looks at files that a salvage only copies.
  const auto checked = fill_rules_of(format).check_quickly(format, files, path, request, tap);
  if (!checked && stops_the_fill(checked.error())) {
    return std::unexpected(checked.error());
  }
  if (newer && found.truncated()) {
    found.findings().push_back(*newer);
  }
  for (const Finding& finding : found.findings()) {
    if (shows_absent_outside_key(finding) && request.options.contains(k_key_is_optional_option)) {
      continue;
    }
    if (finding.severity != Severity::note) {
      out.faults.push_back(finding);
    }
    if (finding.severity == Severity::error) {
      out.damaged.insert(finding.file);
    }
  }
  if (!out.report) {
    out.damaged.insert(relative_to_store(path, out.report.error().path));
    return out;
  }
  for (const SalvageRange& range : out.report->ranges) {
    if (range.fate == Fate::lost) {
      out.damaged.insert(range.file);
    }
  }
  return out;
}

}  // namespace varve::model
