// SPDX-License-Identifier: MIT OR Apache-2.0
// The requests that add a job, or ask whether it could be added.
#include <utility>

#include "base/text_coding.hpp"
#include "tay/payload/job_options.hpp"
#include "tay/queue/server/job_protocol.hpp"

namespace varve::tay {

namespace {

// From here to a thousand times as much, a time is after 1973 in seconds and before in
// milliseconds.
constexpr std::uint64_t k_min_seconds_like = 100'000'000;

}  // namespace

Result<Json> JobProtocol::enqueue(Request& request) {
  MapFields& in = request.in;
  const auto reply = [&](JobEngine::Index index, bool existed) -> Result<Json> {
    VARVE_ASSIGN(Json out, job_reply(request, index));
    return std::move(out.set("existed", existed));
  };
  VARVE_ASSIGN(JobRequest wanted,
               read_job_request(in, request.peer.is_varve ? k_varve_attempts : k_tay_attempts));
  JobId id = wanted.id ? *wanted.id : engine_.new_id();
  const bool has_key = is_given(in, "unique");
  const bool merges = has_key && is_set(in, "merges");
  if (has_key) {
    id = keyed_job_id(wanted.definition.worker_key, in.text("unique"), id);
    // After a rollback, a dependent could not end, and would absorb every later call of its key.
    if (!in.good() || !wanted.after.ids.empty()) {
      return bad_call("invalid_options",
                      "`unique` must be text and `merges` a boolean; a job cannot have both "
                      "`unique` and `after`");
    }
    if (const auto live = engine_.newest_with_key(id); live && !merges) {
      return reply(*live, true);
    }
  }
  // A repeated submission is the same job, whichever default applied to the first.
  const Job* const first = engine_.jobs().find(id);
  if (first != nullptr &&
      (first->max_attempts == k_tay_attempts || first->max_attempts == k_varve_attempts)) {
    VARVE_ASSIGN(wanted, read_job_request(in, first->max_attempts));
  }
  if (const std::uint64_t at = wanted.definition.scheduled_at_ms.value_or(0);
      at >= k_min_seconds_like && at < k_min_seconds_like * 1000) {
    notes_.push_back("job " + base::to_hex(id) + ": `run_at` " + std::to_string(at) +
                     " looks like seconds, but is read as milliseconds; the job runs at once");
  }
  if (wanted.delay_ms) {
    // A repeated submission keeps the time of the first, or its definition would differ.
    wanted.definition.scheduled_at_ms =
        engine_.scheduled_at_ms(id).value_or(engine_.now_ms() + *wanted.delay_ms);
  }
  VARVE_ASSIGN(const Bytes definition, encode_job_definition(wanted.definition, wanted.after));
  NewJob job = engine_.prepare(id, definition);
  job.terms = std::move(wanted.terms);
  if (merges && first == nullptr) {
    VARVE_ASSIGN(const auto waiting, engine_.merge(job));
    if (waiting) {
      return reply(*waiting, true);
    }
  }
  VARVE_ASSIGN(const auto inserted, engine_.with_space([&] { return engine_.insert(job); }));
  return reply(inserted.job, inserted.existed);
}

// For a dependent that waits for a database's commit, together with its `pending` predecessors.
Result<Json> JobProtocol::check_job(Request& request) {
  VARVE_ASSIGN(const JobRequest wanted, read_job_request(request.in, k_varve_attempts));
  const std::vector<JobId> pending = read_job_ids(request.in, "pending");
  if (!request.in.good()) {
    return bad_call("job_id", "`pending` must be a list of job ids");
  }
  VARVE_ASSIGN(const Bytes definition, encode_job_definition(wanted.definition, wanted.after));
  const NewJob job = engine_.prepare(engine_.new_id(), definition);
  VARVE_TRY(engine_.check_size(job));
  VARVE_TRY(engine_.check_predecessors(job, pending));
  return Json::object();
}

}  // namespace varve::tay
