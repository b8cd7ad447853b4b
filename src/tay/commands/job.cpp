// SPDX-License-Identifier: MIT OR Apache-2.0
// `job add`, `job retry` and `job cancel`: one change to a store that no process has open.
#include <algorithm>
#include <limits>
#include <utility>

#include "base/text_coding.hpp"
#include "tay/commands/append.hpp"
#include "tay/commands/scan.hpp"
#include "tay/commands/write_steps.hpp"

namespace varve::tay {

namespace {

using JobAction = model::JobChange::Action;

Result<Id> job_id_for(const model::JobChange& change, io::Environment& environment) {
  Id id{};
  if (change.id.empty() && change.action == JobAction::add) {
    while (is_zero(id)) {
      environment.random(id);
    }
    return id;
  }
  if (const auto parsed = parse_id(change.id)) {
    return *parsed;
  }
  return fail(ErrorCode::invalid_argument, "job_id",
              "'" + change.id + "' is not a job id; expected 32 hex digits");
}

Result<Bytes> definition_for(const model::JobChange& change) {
  // A value that is too large stays too large, so that the encoder refuses it.
  const auto narrow = [](std::uint64_t value) {
    return static_cast<std::uint32_t>(
        std::min<std::uint64_t>(value, std::numeric_limits<std::uint32_t>::max()));
  };
  JobDefinition out;
  out.worker_key = change.worker;
  out.queue_key = change.queue.value_or(out.queue_key);
  out.args_json = change.args_json.value_or(out.args_json);
  out.max_attempts = narrow(change.max_attempts.value_or(out.max_attempts));
  out.timeout_ms = narrow(change.timeout_ms.value_or(out.timeout_ms));
  out.scheduled_at_ms = change.scheduled_at_ms;
  return encode_job_definition(out);
}

Result<JobEngine::Index> retry_or_cancel(JobEngine& engine, JobAction action, const Id& id) {
  VARVE_ASSIGN(const auto index, engine.find(id));
  if (!index) {
    return fail(ErrorCode::invalid_argument, "unknown_job",
                "the store has no job " + base::to_hex(id));
  }
  const bool retry = action == JobAction::retry;
  auto changed = retry ? engine.retry(*index) : engine.cancel(*index);
  if (!changed && changed.error().reason == "invalid_transition") {
    changed.error().message = "the job is " + std::string(to_text(engine.job(*index).state)) +
                              (retry ? "; only a retryable or discarded job can be retried"
                                     : "; a job that has ended cannot be cancelled");
  }
  VARVE_TRY(changed);
  return *index;
}

}  // namespace

Result<WriteReport> change_job(io::FileSystem& files, const std::string& path,
                               const model::JobChange& change, const WriteRequest& request) {
  VARVE_ASSIGN(const LogWriterOptions options, requested_options(request));
  VARVE_ASSIGN(const Id id, job_id_for(change, *options.environment));
  const bool adds = change.action == JobAction::add;
  VARVE_ASSIGN(const Bytes definition, adds ? definition_for(change) : Result<Bytes>());
  // Adding a given id again compares the definitions.
  const bool compares = adds && !change.id.empty();
  auto candidate =
      recovered(files, path, options, compares ? Replayed::jobs_and_values : Replayed::jobs);
  if (!candidate && candidate.error().reason == "store_busy") {
    candidate.error().message += "; a store has one owning process, so change the job through it";
  }
  VARVE_TRY(candidate);
  if (adds && !compares && candidate->jobs.find(id) != nullptr) {
    return fail(ErrorCode::invalid_argument, "conflict", "the random job id is taken; try again");
  }
  VARVE_ASSIGN(JobEngine engine, activated_engine(*candidate, options));
  JobEngine::Insertion job;
  if (adds) {
    VARVE_ASSIGN(job, engine.insert(engine.prepare(id, definition)));
  } else {
    VARVE_ASSIGN(job.job, retry_or_cancel(engine, change.action, id));
  }
  LogWriter& writer = engine.writer();
  const std::uint64_t length = writer.waiting_bytes();
  VARVE_TRY(writer.commit());
  WriteReport report;
  if (!job.existed) {
    report.actions.push_back({candidate->facts.segments_prefix + segment_name(writer.segment_id()),
                              "append a record", writer.segment_bytes() - length, length});
  }
  report.detail.set("job_id", base::to_hex(id))
      .set("state", to_text(engine.job(job.job).state))
      .set("revision", engine.job(job.job).revision);
  return report;
}

}  // namespace varve::tay
