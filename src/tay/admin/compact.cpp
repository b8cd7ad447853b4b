// SPDX-License-Identifier: MIT OR Apache-2.0
// `compact` of a closed Store v2.
#include "base/reasons.hpp"
#include "io/join.hpp"
#include "io/read_meter.hpp"
#include "tay/admin/write_steps.hpp"
#include "tay/commands/append.hpp"
#include "tay/queue/engine/compactor.hpp"
#include "tay/write/epoch_writer.hpp"

namespace varve::tay {

Result<WriteReport> compact_store(io::FileSystem& files, const std::string& path,
                                  const WriteRequest& request) {
  io::read_meter().expect_passes(request.dry_run ? 2 : 5);  // three for each epoch, old and new
  VARVE_ASSIGN(const LogWriterOptions options, requested_options(request));
  VARVE_ASSIGN(const auto retention, requested_retention(request.options));
  // Asked first, so that a large Store v1 is not replayed in vain.
  if (!files.identity_of(path + '/' + std::string(k_current_name)) &&
      files.identity_of(path + '/' + std::string(k_segments_name))) {
    return needs_store_v2(path);
  }
  auto opened = recovered(files, path, options, Replayed::jobs);
  if (!opened && opened.error().reason == reasons::k_store_busy) {
    opened.error().message +=
        "; stop that process first. A job server or JobStore compacts by itself if the store has a "
        "finite retention";
  }
  VARVE_ASSIGN(Candidate candidate, std::move(opened));
  if (!candidate.facts.manifest) {
    return needs_store_v2(path);
  }
  const Manifest& old = *candidate.facts.manifest;
  // A checkpoint keeps a part of its state in its index and in older epochs, which go too.
  VARVE_ASSIGN(const Snapshot before, take_snapshot(files, path, k_no_limit));
  std::uint64_t index_bytes = 0;
  if (before.v2) {
    for (const auto& [file, identity] : before.v2->index_files) {
      index_bytes += identity.size_bytes;
    }
  }
  const auto without_writing = [&]() -> Result<JobEngine> {
    return JobEngine(std::move(candidate.jobs),
                     LogWriter(std::move(candidate.owner), candidate.facts, nullptr, options), {});
  };
  VARVE_ASSIGN(JobEngine engine,
               request.dry_run ? without_writing() : activated_engine(candidate, options));
  VARVE_ASSIGN(const CompactionReport made, compact_jobs(engine, {retention, request.dry_run}));
  const Compaction& done = made.totals;
  const Manifest& next = made.manifest;
  const std::string new_epoch =
      request.dry_run ? std::string(k_epochs_name) : epoch_path(next.epoch_id);
  WriteReport report = report_for(request);
  report.actions = {{new_epoch, "write a new epoch", 0, 0},
                    {std::string(k_current_name), "replace", 0, k_current_bytes}};
  std::string warning;
  const auto warn = [&warning](const std::string& name, std::string_view why) {
    warning += (warning.empty() ? "" : "; ") + io::join(std::string(k_epochs_name), name);
    warning += why;
  };
  for (const std::string& name : made.removed) {
    report.actions.push_back({io::join(std::string(k_epochs_name), name), "remove", 0, 0});
  }
  for (const std::string& name : made.left) {
    warn(name, " could not be removed completely");
  }
  for (const std::string& name : made.kept) {
    warn(name, " is not removed because it may have records that the current epoch lacks");
  }
  if (!warning.empty()) {
    report.detail.set("warning", warning);
  }
  report.detail.set("jobs", done.jobs)
      .set("expired_jobs", done.expired_jobs)
      .set("retention", retention_text(retention_of(next)))
      .set("bytes_before", done.bytes_before + index_bytes);
  if (!request.dry_run) {
    report.detail.set("bytes_after", done.bytes_after);
  }
  if (!retention && retention_of(old) == k_keep_forever && old.source_frontier == 0 &&
      old.source_segments == 0 && candidate.facts.totals.records != 0) {
    report.detail.set("note",
                      "after this first compaction the original engine keeps ended jobs for ever, "
                      "whatever its own setting; use --retention to store a period");
  }
  return report;
}

}  // namespace varve::tay
