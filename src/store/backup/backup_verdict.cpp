// SPDX-License-Identifier: MIT OR Apache-2.0
#include "store/backup/backup_verdict.hpp"

#include "base/format.hpp"
#include "engine/fill/overlay.hpp"
#include "engine/fill/survey.hpp"
#include "engine/outside_key.hpp"
#include "model/descriptor.hpp"
#include "model/lost_records.hpp"
#include "model/newer_data.hpp"
#include "model/repair_advice.hpp"

namespace varve::store {

namespace {

// Whether the finding says no more than that this build cannot interpret intact data.
bool is_opaque_data(const Format& format, const Finding& finding) {
  return finding.is_newer ||
         (model::shows_absent_outside_key(finding) &&
          io::split_path(finding.file).name == format.descriptor().outside_key.file);
}

}  // namespace

void BackupVerdict::add(Finding finding) {
  has_newer_data_ = has_newer_data_ || finding.is_newer;
  lacks_records_ = lacks_records_ || model::shows_lost_records(finding);
  was_written_to_ = was_written_to_ || finding.code == "catalogue-outdated";
  if (finding.severity == Severity::error && finding.verdict != Verdict::torn) {
    (is_opaque_data(format_, finding) ? has_opaque_data_ : has_other_error_) = true;
  }
}

bool BackupVerdict::is_good(Verdict verdict) const {
  const bool is_only_opaque = verdict == Verdict::unknown && has_opaque_data_ && !has_other_error_;
  return (verdict <= Verdict::torn || is_only_opaque) && !lacks_records_;
}

std::string advice_on_damaged_newer_store(const std::string& store) {
  return base::format(
      "the store also has data of a later release, so to repair it, {}; `{} --restore BACKUP` goes "
      "back to a backup instead",
      model::k_newer_data_advice, model::repair_command(store));
}

Result<bool> find_newer_data(const Format& format, io::FileSystem& files, const std::string& path,
                             const OpenOptions& options) {
  BackupVerdict findings(format);
  VerifyRequest whole;
  whole.threads = options.threads;
  model::Overlay tolerant(files);  // of unreadable sectors
  const auto view = format.open(tolerant, path, options);
  const auto report = view ? (*view)->verify(whole, findings) : std::unexpected(view.error());
  if (report || findings.has_newer_data()) {
    return findings.has_newer_data();
  }
  if (model::stops_the_fill(report.error()) && !model::is_unreadable(report.error())) {
    return std::unexpected(report.error());
  }
  return model::is_newer_data(report.error());
}

}  // namespace varve::store
