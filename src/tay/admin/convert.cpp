// SPDX-License-Identifier: MIT OR Apache-2.0
// `convert`: a Store v1 becomes the first epoch of a new Store v2.
//
// 1. Recover the source under its lock.
// 2. Replay it again, numbering each job's revisions and tokens from 1, as Store v2 does.
// 3. Initialize a store with those jobs in a staging directory, and rename it to the target.
#include <utility>

#include "base/text_coding.hpp"
#include "engine/replace/replace_whole.hpp"
#include "io/read_meter.hpp"
#include "tay/admin/write_steps.hpp"
#include "tay/commands/append.hpp"
#include "tay/payload/v2_records.hpp"
#include "tay/queue/files/hold_file.hpp"
#include "tay/queue/files/policy_file.hpp"
#include "tay/read/window.hpp"
#include "tay/state/replay.hpp"
#include "tay/write/epoch_writer.hpp"
#include "tay/write/initialize.hpp"

namespace varve::tay {

namespace {

// Recovery has accepted the event, so its revision and token name the job's current ones.
bool apply_with_logical_revisions(Event event, InitialJobs& out) {
  if (const Job* const job = out.jobs.find(event.job_id)) {
    event.expected_revision = job->revision;
    event.token = event.type == EventType::started ? job->cycle : job->execution;
  }
  EventPlace place;
  place.revision = event.expected_revision + 1;
  if (makes_available(event)) {
    place.order = out.state.last_order() + 1;
    out.state.set_last_order(place.order);
  }
  return out.jobs.apply(event, place);
}

Result<void> fold_for_conversion(const Candidate& source, InitialJobs& out) {
  Bytes bytes;
  for (const Segment& segment : source.facts.segments) {
    VARVE_ASSIGN(const auto file, open_listed(*source.owner.segments(), segment.name));
    for (const LogRun& run : segment.runs) {
      VARVE_TRY(read_run(*file, run, bytes));
      bool applied = true;
      for_each_record(bytes, run.begin,
                      [&](const RecordHeader& header, std::uint64_t offset, ByteSpan payload) {
                        ReplayEvent read;
                        read_event(header, offset, payload, out.budgets.event, read);
                        applied =
                            read.word == nullptr && apply_with_logical_revisions(read.event, out);
                        return applied;
                      });
      if (!applied) {
        return fail(ErrorCode::damaged, "invalid_transition",
                    "an event that recovery accepted cannot be converted", file->path());
      }
    }
  }
  return {};
}

}  // namespace

Result<WriteReport> convert_store(io::FileSystem& files, const std::string& path,
                                  const std::string& target, const WriteRequest& request) {
  io::read_meter().expect_passes(request.dry_run ? 1 : 5);  // recovery, the copy and its check
  VARVE_ASSIGN(const LogWriterOptions options, requested_options(request));
  InitializeOptions initialize_with;
  VARVE_ASSIGN(initialize_with.retention, requested_retention(request.options));
  VARVE_TRY(io::refuse_existing(files, target));
  VARVE_ASSIGN(Candidate source, recovered(files, path, options, Replayed::jobs));
  if (source.facts.manifest) {
    return fail(ErrorCode::invalid_argument, "format_version",
                "the store is already a Store v2; `varve backup` copies it", path);
  }
  source.jobs = JobTable();  // frees its memory
  VARVE_ASSIGN(const QueuePolicies policies, read_policies(source.owner.root()));
  VARVE_ASSIGN(const Holds holds, read_holds(source.owner.root()));
  InitialJobs initial;
  initial.budgets = options.budgets;
  initial.source_frontier = source.facts.totals.records;
  VARVE_TRY(fold_for_conversion(source, initial));

  Manifest manifest;
  manifest.captured_at = wall_clock_ms(*options.environment);
  set_retention(manifest, initialize_with.retention.value_or(k_keep_forever));
  initialize_with.version = 2;
  initialize_with.store_id = source.facts.store_id;
  initialize_with.environment = options.environment;
  initialize_with.initial = &initial;
  model::Replacement replacement{.target = target, .dry_run = request.dry_run};
  replacement.build = [&](const std::string& staged) -> Result<void> {
    VARVE_ASSIGN(auto owner, initialize(files, staged, initialize_with));
    VARVE_TRY(holds.empty() ? Result<void>() : write_holds(owner.root(), holds));
    return policies.empty() ? Result<void>() : write_policies(owner.root(), policies);
  };
  replacement.verify = [&](const std::string& staged) -> Result<void> {
    VARVE_ASSIGN(const Candidate made, recovered(files, staged, options, Replayed::nothing));
    manifest = made.facts.manifest.value_or(manifest);
    return {};
  };
  VARVE_TRY(model::replace_whole(files, *options.environment, replacement));
  const std::uint64_t kept = retained_jobs(initial.jobs, manifest).size();
  WriteReport report = report_for(request);
  report.actions.push_back({target, "create a Store v2", 0, 0});
  report.detail.set("store_id", base::to_hex(source.facts.store_id))
      .set("jobs", kept)
      .set("expired_jobs", initial.jobs.size() - kept)
      .set("retention", retention_text(retention_of(manifest)));
  return report;
}

}  // namespace varve::tay
