// SPDX-License-Identifier: MIT OR Apache-2.0
// The runs of workers: starting them, and the ways in which they end.
#include <algorithm>
#include <tuple>
#include <utility>

#include "base/text_coding.hpp"
#include "io/disk_reserve.hpp"
#include "tay/payload/job_options.hpp"
#include "tay/payload/value_json.hpp"
#include "tay/queue/job_protocol.hpp"

namespace varve::tay {

namespace {

constexpr std::size_t k_max_reported_bytes = 8192;
// How long a worker that has no free slot gets no job, and a refused write waits.
constexpr std::uint64_t k_dispatch_pause_ms = 500;

Json run_json(std::string_view id, const JobPeer::Run& run) {
  Json out = Json::object();
  out.set("reservation_id", id).set("execution_id", id).set("job_id", base::to_hex(run.job));
  return out;
}

std::string reported_text(MapFields& error, std::string_view key) {
  return std::string(error.has(key) ? error.text(key).substr(0, k_max_reported_bytes) : "");
}

}  // namespace

JobProtocol::JobProtocol(JobEngine& engine, Scheduler& scheduler, std::string store_token,
                         bool crash_counts_as_attempt)
    : engine_(engine),
      scheduler_(scheduler),
      store_token_(std::move(store_token)),
      crash_counts_as_attempt_(crash_counts_as_attempt),
      run_prefix_(base::to_hex(engine.new_id()) + '-') {}

std::optional<JobEngine::Index> JobProtocol::running(const JobPeer::Run& run) const {
  const auto index = engine_.jobs().index_of(run.job);
  return index && engine_.is_current_run(*index, run.execution) ? index : std::nullopt;
}

void JobProtocol::note_failure(const JobId& id, const std::string& summary,
                               const std::string& detail) {
  const Job* const job = engine_.jobs().find(id);
  const std::string task(job != nullptr ? engine_.jobs().text(job->worker) : "expired");
  notes_.push_back("job " + base::to_hex(id) + " (" + task + "): " + summary +
                   (detail.empty() ? "" : '\n' + detail));
  engine_.remember_failure(id, base::is_utf8(summary) ? summary : "the worker failed");
}

Result<void> JobProtocol::record(const Ending& ending) {
  const auto index = running(ending.run);
  if (!index) {
    return {};
  }
  if (!ending.result.empty()) {
    return engine_.complete(*index, ending.run.execution, ending.result);
  }
  VARVE_TRY(engine_.finish(*index, ending.run.execution, ending.outcome, ending.failure));
  return ending.again_now ? engine_.retry(*index) : Result<void>();
}

void JobProtocol::end(Ending ending) {
  const auto recorded = engine_.with_space([&] { return record(ending); });
  if (recorded) {
    return;
  }
  if (io::is_out_of_space(recorded.error())) {
    unrecorded_.push_back(std::move(ending));
  } else if (!ending.result.empty()) {
    note_failure(ending.run.job, recorded.error().text());
    end({ending.run, Outcome::worker_failure, Failure::returned_something_else});
  }
}

JobProtocol::Ending JobProtocol::ending_of(Request& request, const JobPeer::Run& run) {
  MapFields& in = request.in;
  if (request.message.type == "succeeded") {
    if (!engine_.writer().manifest()) {
      return {run};
    }
    if (request.message.has_huge_integer) {
      note_failure(run.job, "the result has an integer beyond 64 bits");
      return {run, Outcome::worker_failure, Failure::returned_something_else};
    }
    const ByteSpan value = in.value("result");
    return {run, Outcome::success, Failure::returned_error,
            value.empty() ? Bytes{std::byte{k_tag_nil}} : Bytes(value.begin(), value.end())};
  }
  MapFields error(in.value("error"));
  const std::string message = reported_text(error, "message");
  // After it has reconnected, the SDK's slots may still be taken by runs of its old connection.
  if (!run.started && message == "executor capacity exceeded") {
    request.peer.paused_until_ms = engine_.elapsed_ms() + k_dispatch_pause_ms;
    return {run, Outcome::interrupted, Failure::returned_error, {}, true};
  }
  note_failure(run.job, reported_text(error, "type") + ": " + message,
               reported_text(error, "traceback"));
  return {run, Outcome::worker_failure, Failure::raised};
}

// A late report has no effect. It is not answered with an error, because the SDK would then close
// its connection, which interrupts its other runs and makes their reports late in turn.
Result<Json> JobProtocol::report(Request& request) {
  JobPeer& peer = request.peer;
  const std::string_view id = request.in.text("execution_id");
  const std::string_view reservation = request.in.text("reservation_id");
  const auto found = peer.runs.find(id);
  if (!request.in.good() || (found != peer.runs.end() && reservation != id)) {
    return fail(ErrorCode::invalid_argument, "invalid_execution",
                "a report must repeat the `execution_id` and `reservation_id` of `execute`");
  }
  const bool current = found != peer.runs.end() && running(found->second);
  if (found == peer.runs.end()) {
    peer.paused_until_ms = 0;
  } else if (request.message.type == "started") {
    found->second.started = true;
  } else {
    if (current) {
      end(ending_of(request, found->second));
    }
    peer.runs.erase(found);
  }
  return std::move(Json::object().set("stale", !current));
}

void JobProtocol::disconnect(JobPeer& peer, bool lost) {
  for (const auto& [id, run] : std::exchange(peer.runs, {})) {
    if (lost && running(run)) {
      note_failure(run.job, "the worker disconnected during the run");
    }
    const bool counts_as_attempt = lost && crash_counts_as_attempt_;
    end({run, counts_as_attempt ? Outcome::worker_failure : Outcome::interrupted, Failure::died});
  }
  peer.capacity = 0;
}

// The SDK never reports a run that is cancelled before it began, so the slot would stay taken.
void JobProtocol::revoke_stale_runs(JobPeer& peer) {
  for (auto& [id, run] : peer.runs) {
    if (run.started && !run.revoked && !running(run)) {
      run.revoked = true;
      append_frame(peer.output, "cancel_execution", id, run_json(id, run));
      const Job* const job = engine_.jobs().find(run.job);
      if (job != nullptr && job->state != JobState::cancelled) {
        note_failure(run.job, "the run exceeded its timeout");
      }
    }
  }
}

Result<bool> JobProtocol::start_one(JobPeer& peer) {
  if (peer.runs.size() >= peer.capacity || peer.output.size() >= k_max_unsent_bytes ||
      peer.paused_until_ms > engine_.elapsed_ms()) {
    return false;
  }
  const auto index = engine_.first_ready_for(peer.tasks);
  if (!index) {
    return false;
  }
  VARVE_TRY(engine_.start(*index, true));
  const JobInfo job = job_info(engine_.copy(*index));
  const JobPeer::Run run{job.id, job.execution.value_or(0)};
  const std::string id = run_prefix_ + std::to_string(++runs_started_);
  Json fields = run_json(id, run);
  fields.set("task", job.definition.worker_key)
      .set("args", Json::raw(job.definition.args_json))
      .set("timeout_ms", job.definition.timeout_ms)
      .set("queue", job.definition.queue_key)
      .set("attempt", job.attempt);
  const std::size_t before = peer.output.size();
  if (append_frame(peer.output, "execute", id, std::move(fields)) <= k_max_frame_bytes) {
    peer.runs.emplace(id, run);
  } else {
    peer.output.resize(before);
    note_failure(job.id, "the arguments do not fit in a frame of 1 MiB");
    end({run, Outcome::worker_failure});
  }
  return true;
}

void JobProtocol::note_progress(const Result<void>& written) {
  const bool stalled = !written || !unrecorded_.empty();
  if (std::exchange(stalled_, stalled) == stalled) {
    return;
  }
  if (!stalled) {
    notes_.emplace_back("jobs start and end again");
  } else if (written || io::is_out_of_space(written.error())) {
    notes_.emplace_back(
        "the disk is full: jobs cannot start or end until space is freed or ended jobs expire");
  } else {
    notes_.push_back("jobs cannot start or end: " + written.error().text());
  }
}

std::optional<std::uint64_t> JobProtocol::dispatch(std::span<JobPeer* const> peers) {
  for (Ending& ending : std::exchange(unrecorded_, {})) {
    end(std::move(ending));
  }
  scheduler_.run_due();
  scheduler_.report_problems(notes_);
  Result<void> written = engine_.with_space([&]() -> Result<void> {
    VARVE_TRY(engine_.expire_overdue());
    VARVE_TRY(engine_.make_due_available());
    return {};
  });
  // The peers take turns, one job each, until none of them takes one.
  for (std::size_t passed = 0; passed < peers.size();) {
    JobPeer& peer = *peers[(next_peer_ + passed) % peers.size()];
    const auto started = engine_.with_space([&] { return start_one(peer); });
    if (!started) {
      written = std::unexpected(started.error());
      break;
    }
    ++passed;
    if (*started) {
      next_peer_ += std::exchange(passed, 0);
    }
  }
  std::optional<std::uint64_t> idle = sooner(engine_.idle_ms(), scheduler_.idle_ms());
  const std::uint64_t now = engine_.elapsed_ms();
  for (JobPeer* peer : peers) {
    revoke_stale_runs(*peer);
    if (peer->paused_until_ms > now) {
      idle = sooner(idle, peer->paused_until_ms - now);
    }
  }
  note_progress(written);
  return stalled_ ? k_dispatch_pause_ms : idle;
}

}  // namespace varve::tay
