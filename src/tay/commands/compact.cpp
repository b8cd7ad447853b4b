// SPDX-License-Identifier: MIT OR Apache-2.0
// `compact` of a closed Store v2.
#include "io/join.hpp"
#include "tay/commands/append.hpp"
#include "tay/commands/write_steps.hpp"
#include "tay/state/other_epochs.hpp"
#include "tay/write/epoch_writer.hpp"

namespace varve::tay {

Result<WriteReport> compact_store(io::FileSystem& files, const std::string& path,
                                  const WriteRequest& request) {
  VARVE_ASSIGN(const LogWriterOptions options, requested_options(request));
  VARVE_ASSIGN(const auto retention, requested_retention(request.options));
  // Asked first, so that a large Store v1 is not replayed in vain.
  if (!files.identity_of(path + '/' + std::string(k_current_name)) &&
      files.identity_of(path + '/' + std::string(k_segments_name))) {
    return needs_store_v2(path);
  }
  auto opened = recovered(files, path, options, Replayed::jobs_and_values);
  if (!opened && opened.error().reason == "store_busy") {
    opened.error().message +=
        "; stop that process first. A job server or JobStore compacts by itself if the store has a "
        "finite retention";
  }
  VARVE_ASSIGN(Candidate candidate, std::move(opened));
  if (!candidate.facts.manifest) {
    return needs_store_v2(path);
  }
  Manifest next = *candidate.facts.manifest;
  VARVE_ASSIGN(const auto epochs, candidate.owner.root().open_directory(k_epochs_name));
  VARVE_ASSIGN(OtherEpochs others,
               judge_other_epochs(*epochs, {next, candidate.jobs, candidate.facts.totals.records},
                                  options.budgets));
  others.obsolete.insert(others.obsolete.begin(), epoch_name(next.epoch_id));
  others.obsolete.insert(others.obsolete.end(), others.indexed.begin(), others.indexed.end());
  Compaction done;
  std::string new_epoch(k_epochs_name);
  if (request.dry_run) {
    next.captured_at = wall_clock_ms(*options.environment);
    set_retention(next, retention.value_or(retention_of(next)));
    done.jobs = retained_jobs(candidate.jobs, next).size();
    done.expired_jobs = candidate.jobs.size() - done.jobs;
    done.bytes_before = candidate.facts.segment_bytes();
  } else {
    VARVE_ASSIGN(JobEngine engine, activated_engine(candidate, options));
    VARVE_ASSIGN(done, engine.compact(retention));
    next = engine.writer().manifest().value_or(next);
    new_epoch = epoch_path(next.epoch_id);
  }
  WriteReport report = report_for(request);
  report.actions = {{new_epoch, "write a new epoch", 0, 0},
                    {std::string(k_current_name), "replace", 0, k_current_bytes}};
  std::string warning;
  const auto warn = [&warning](const std::string& name, std::string_view why) {
    warning += (warning.empty() ? "" : "; ") + io::join(std::string(k_epochs_name), name);
    warning += why;
  };
  for (const std::string& name : others.obsolete) {
    if (request.dry_run || !epochs->identity_of(name)) {
      report.actions.push_back({io::join(std::string(k_epochs_name), name), "remove", 0, 0});
    } else {
      warn(name, " could not be removed completely");
    }
  }
  for (const std::string& name : others.kept) {
    warn(name, " is not removed because it may have records that the current epoch lacks");
  }
  if (!warning.empty()) {
    report.detail.set("warning", warning);
  }
  report.detail.set("jobs", done.jobs)
      .set("expired_jobs", done.expired_jobs)
      .set("retention", retention_text(retention_of(next)))
      .set("bytes_before", done.bytes_before);
  if (!request.dry_run) {
    report.detail.set("bytes_after", done.bytes_after);
  }
  return report;
}

}  // namespace varve::tay
