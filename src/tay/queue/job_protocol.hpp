// SPDX-License-Identifier: MIT OR Apache-2.0
// The owner's side of Tay's executor protocol, without I/O: requests change the engine, and replies
// collect in each peer's output. The caller commits the engine's log before it sends any output, so
// a reply or a job never leaves the process before it is durable. One thread at a time.
//
//   a run ends by             the job                                   the worker's slot
//   `succeeded`, `failed`     completes, or uses an attempt             is free
//   a timeout, `cancel`       as in the engine; `cancel_execution`      is free after its report
//   a closed connection       is interrupted, and runs again            is gone
#pragma once

#include <list>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "tay/queue/job_wire.hpp"
#include "tay/queue/scheduler.hpp"

namespace varve::tay {

// A peer with this much unsent output is not served until it reads.
inline constexpr std::size_t k_max_unsent_bytes = std::size_t{1} << 20;

// One connection, as the protocol sees it.
struct JobPeer {
  struct Run {
    JobId job{};
    std::uint64_t execution = 0;
    bool started = false;  // the worker has acknowledged it
    bool revoked = false;  // `cancel_execution` was sent
  };
  std::string output;
  bool greeted = false;
  std::uint64_t capacity = 0;
  std::set<std::string> tasks;
  std::map<std::string, Run, std::less<>> runs;  // by execution id
  std::uint64_t paused_until_ms = 0;             // of JobEngine::elapsed_ms()
};

class JobProtocol {
 public:
  // `store_token` identifies the store to clients that ask for it. With `crash_counts_as_attempt`,
  // a lost worker uses an attempt of each of its jobs.
  JobProtocol(JobEngine& engine, Scheduler& scheduler, std::string store_token,
              bool crash_counts_as_attempt);

  // Answers one frame. After an error the caller closes the connection.
  Result<void> handle(JobPeer& peer, std::string_view frame);
  // Gives the peer's jobs back. `lost`: the peer ended the connection, not the owner.
  void disconnect(JobPeer& peer, bool lost);
  // Applies timeouts and schedules, and hands ready jobs to the peers that can run them. Returns
  // the milliseconds until it may have work without another change; unset for never.
  std::optional<std::uint64_t> dispatch(std::span<JobPeer* const> peers);

  // Removes and returns the sentences for ListenOptions::log.
  std::vector<std::string> take_notes() { return std::exchange(notes_, {}); }

 private:
  // How a run ended, until the log has it.
  struct Ending {
    JobPeer::Run run;
    Outcome outcome = Outcome::success;
    Failure failure = Failure::returned_error;
    Bytes result = {};
    bool again_now = false;  // the job never began, so it need not wait for a retry
  };
  struct Request {
    JobPeer& peer;
    const WireMessage& message;
    MapFields in;
  };

  Result<Json> hello(Request& request);
  Result<Json> change_tasks(Request& request);
  Result<Json> enqueue(Request& request);
  Result<Json> status(Request& request);
  Result<Json> result(Request& request);
  Result<Json> cancel_or_retry(Request& request);
  Result<Json> counts(Request& request);
  Result<Json> schedule(Request& request);
  Result<Json> cancel_schedule(Request& request);
  Result<Json> list_schedules(Request& request);
  Result<Json> report(Request& request);
  Result<Json> heartbeat(Request& request);

  Result<JobEngine::Index> job_of(Request& request) const;
  Json job_reply(Request& request, JobEngine::Index index) const;
  Ending ending_of(Request& request, const JobPeer::Run& run);
  void note_failure(const JobId& id, const std::string& summary, const std::string& detail = {});
  // The job's index, if the run is still its current one.
  std::optional<JobEngine::Index> running(const JobPeer::Run& run) const;
  Result<void> record(const Ending& ending);
  void end(Ending ending);
  void revoke_stale_runs(JobPeer& peer);
  void note_progress(const Result<void>& written);
  // False if the peer can take no ready job.
  Result<bool> start_one(JobPeer& peer);

  JobEngine& engine_;
  Scheduler& scheduler_;
  std::string store_token_;
  bool crash_counts_as_attempt_;
  std::string run_prefix_;  // random, so that no execution id occurs in two listeners
  std::uint64_t runs_started_ = 0;
  std::size_t next_peer_ = 0;
  std::list<Ending> unrecorded_;  // for lack of disk space
  bool stalled_ = false;          // the last dispatch could not write everything
  std::vector<std::string> notes_;
};

// A schedule as replies and the Python binding show it.
Json schedule_json(const ScheduleInfo& schedule);

}  // namespace varve::tay
