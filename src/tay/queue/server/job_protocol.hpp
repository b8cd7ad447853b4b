// SPDX-License-Identifier: MIT OR Apache-2.0
// The owner's side of Tay's executor protocol, without I/O: requests change the engine, and replies
// collect in each peer's output. The caller commits the engine's log before it sends any output, so
// a reply or a job never leaves the process before it is durable. One thread at a time.
//
// A run lasts until its worker is known to have ended it. Until then its job is in use, and starts
// nowhere else, even if the log has long recorded a timeout.
//
//   state     takes a slot  event                        next state  the job
//   current   yes           `succeeded`, `failed`        ended       completes, or uses an attempt
//                           refused for lack of a slot   ended       is available again
//                           the connection closes        ended       is interrupted
//                           a timeout, `cancel`          overdue     as in the engine
//   overdue   yes           the grace period passes      silent
//   silent    no            another run is refused       overdue
//                           its job is available (*)     current     starts its next attempt
//                           an hour, and its job ended   ended
//   overdue or silent       a report, a closed socket    ended
//
// (*) The SDK loses some reports, and has no request that asks about a run. But it starts nothing
// for an execution id that is still running, and then omits `job_id` from `started`. The next
// attempt is therefore sent under the same id. If the worker answers in that way, it is taken back.
//
// A run's timeout counts from `started`, if its worker is known to send that. Until then the run
// stays current, so a stuck worker costs the job no attempt, and may still run it, once.
//
// The workers of varve.tasks report every run, and add members to `started` and `failed`:
// `timeout_ms`, `retry_in_ms` and `last` replace the job's own timeout, backoff and remaining
// attempts, and with `keep_attempt` the run counts as interrupted. With `lingers`, the run has left
// a call in a thread: its outcome is recorded, but it is silent until a second report. One process
// may have several connections, so `alone` in `execute` asks it to isolate a job itself.
//
// A worker that has promised `heartbeats` and sends nothing is *frozen*. It keeps its runs, because
// it may wake and continue them, but gets no further one. A heartbeat may carry a run's `progress`.
//
// A worker that imports tasks by name cannot list them, and registers with `offers`. When it has a
// free slot, it gets `offer_tasks` with the tasks of waiting jobs that it has not been asked about.
// It gets no job until it has registered those that it runs, and named any `missing` ones.
//
// The runs of a worker with a *lease* outlast its connection; see job_leases.cpp.
#pragma once

#include <list>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "tay/queue/engine/scheduler.hpp"
#include "tay/queue/server/declarations.hpp"
#include "tay/queue/server/job_quarantine.hpp"
#include "tay/queue/server/job_search.hpp"
#include "tay/queue/server/job_wire.hpp"
#include "tay/queue/server/worker_schedules.hpp"
#include "varve/tay_listen.hpp"

namespace varve::tay {

// A peer with this much unsent output is not served until it reads.
inline constexpr std::size_t k_max_unsent_bytes = std::size_t{1} << 20;
inline constexpr std::size_t k_max_named_tasks = 500;      // in one frame
inline constexpr std::size_t k_max_reported_bytes = 8192;  // of each text of an error
// How long a worker that has no free slot gets no job, and a refused write waits.
inline constexpr std::uint64_t k_dispatch_pause_ms = 500;

// What a request that changes many jobs has done, or would do.
struct JobChangeCounts {
  std::uint64_t changed = 0;
  std::uint64_t continuing = 0;     // stopped jobs whose functions cannot be ended
  std::uint64_t still_running = 0;  // not retried for that reason
  std::uint64_t dependents = 0;     // not retried, because a predecessor has discarded them

  // Returns the errors that end the request.
  Result<void> note(Result<void> change);
  Json added_to(Json reply, std::string_view request_type) const;
};

// One connection, as the protocol sees it.
struct JobPeer {
  struct Run {
    enum class State : std::uint8_t { current, overdue, silent };
    JobId job{};
    std::uint64_t execution = 0;
    bool started = false;     // the worker has acknowledged it
    bool revoked = false;     // `cancel_execution` was sent
    bool repeatable = false;  // its `started` named the job; see (*)
    State state = State::current;
    std::uint64_t overdue_at_ms = 0;
    std::string reservation = {};
    std::string earlier_reservation = {};  // of the silent run with the same id
    std::uint64_t sent_at_ms = 0;
    std::uint64_t timeout_ms = 0;
    bool stuck = false;  // not started within its timeout
    std::optional<std::uint64_t> retry_in_ms = std::nullopt;
    bool last = false;
    std::uint64_t lost_workers = 0;  // its job's level in the Quarantine; only for varve.tasks
    RunOwner owner = {};
    // Under a lease: what the worker has said about the run on its present connection.
    bool claimed = true;
    bool timed_out = false;
    bool is_told_to_stop = false;
    std::uint64_t spent_ms = 0;  // of its timeout, before it was claimed from an earlier server

    bool must_run_alone() const { return lost_workers >= k_alone_level; }
  };
  struct Lease {
    std::uint64_t id = 0;
    std::uint64_t duration_ms = 0;  // 0 for a local lease
    std::uint64_t ends_at_ms = 0;   // for a local lease, when its worker's life is checked next
    std::uint64_t last_run = 0;     // a RunOwner::number
    bool resumed = false;           // the worker has claimed its runs on this connection

    bool is_local() const { return duration_ms == 0; }
  };
  // A request whose pass over the table is incomplete; see job_pages.cpp.
  struct Selection {
    WireMessage request;
    JobSearch search;
    std::uint64_t removed_jobs = 0;  // JobEngine's, when the pass began
    JobChangeCounts counts = {};     // of a dry run
  };
  std::optional<Selection> selection;
  std::string output;
  bool greeted = false;
  std::uint64_t capacity = 0;
  JobDemand demand;
  bool wants_offers = false;
  bool owes_answer = false;  // to `offer_tasks`
  std::set<std::string, std::less<>> offered;
  std::set<std::string, std::less<>> missing;  // a subset of `offered`
  bool sends_started = false;
  bool sends_heartbeats = false;
  bool stops_jobs = false;        // it can end a running function
  bool starts_stand_in = false;   // if it finds no server
  std::uint64_t declaration = 0;  // see WorkerSchedules::declare()
  std::string process;  // "PID:random", shared by the connections of a worker process; or empty
  std::string runtime;  // these two are only shown
  std::string host;
  std::map<std::string, Run, std::less<>> runs;  // by execution id
  std::size_t silent_runs = 0;
  std::optional<JobId> alone;  // a job that runs, or waits to run, with no other on this worker
  std::set<std::string> schedules;  // that it has declared
  bool is_varve = false;            // one of Varve's own clients, and not an SDK
  std::optional<Lease> lease;
  bool wants_lease_lock = false;  // the caller passes it with the next output; see local_leases.hpp
  // Its lease has ended or moved. The caller reads no further frame, and closes the connection.
  bool is_evicted = false;
  std::uint64_t paused_until_ms = 0;  // of JobEngine::elapsed_ms(), as is a run's `sent_at_ms`
  // Of JobEngine::attended_ms(), as are a run's `overdue_at_ms` and the end of a lease.
  std::uint64_t heard_at_ms = 0;

  // How a job's attempts name their worker.
  std::string label() const {
    return process.empty() ? runtime : host + ':' + process.substr(0, process.find(':'));
  }
  // The caller passes it no further frame meanwhile.
  bool awaits_reply() const { return selection.has_value(); }
  bool has_timed_lease() const { return lease && !lease->is_local(); }
  // For a run that has yet to get its number.
  RunOwner as_owner() const;
  bool takes_jobs() const { return !demand.tasks.empty() || demand.all_tasks || wants_offers; }
  // A stopping worker keeps a silent connection open for the calls that its jobs left running.
  bool has_left() const { return !takes_jobs() && runs.size() == silent_runs; }
};

class JobProtocol {
 public:
  // `store_token` identifies the store to clients that ask for it. With `crash_counts_as_attempt`,
  // a lost worker uses an attempt of each of its jobs, and no job is isolated.
  JobProtocol(JobEngine& engine, Scheduler& scheduler, std::string store_token,
              bool crash_counts_as_attempt, ListenOptions options);

  // Answers one frame, unless the peer then awaits_reply(). After an error the caller closes the
  // connection.
  Result<void> handle(JobPeer& peer, std::string_view frame);
  // Takes a step towards the replies that peers await, as dispatch() does. False if there are none.
  bool continue_selections(std::span<JobPeer* const> peers);
  // Gives the peer's jobs back, unless it has a lease. `lost`: the peer ended the connection, not
  // the owner. A peer with a lease must keep its address until this call.
  void disconnect(JobPeer& peer, bool lost);
  // Applies timeouts and schedules, and hands ready jobs to the peers that can run them. Returns
  // the milliseconds until it may have work without another change; unset for never.
  std::optional<std::uint64_t> dispatch(std::span<JobPeer* const> peers);

  // From now on dispatch() starts no job.
  void drain() { draining_ = true; }
  // As of the last dispatch().
  const ListenerStatistics& statistics() const { return statistics_; }

  // Removes and returns the sentences for ListenOptions::log.
  std::vector<std::string> take_notes() { return std::exchange(notes_, {}); }

 private:
  // How a run ended, until the log has it.
  struct Ending {
    JobPeer::Run run;
    Outcome outcome = Outcome::success;
    Failure failure = Failure::returned_error;
    Bytes result = {};
    bool again_now = false;     // the job never began, so it need not wait for a retry
    Result<void> refusal = {};  // why the log did not take it
  };
  // Due jobs that no responsive worker accepts.
  using TaskAndQueue = std::pair<std::string, std::string>;
  struct Unserved {
    std::uint64_t since_ms = 0;
    bool has_frozen_worker = false;
    bool is_reported = false;
    bool only_long_lists = false;  // a worker takes the others
  };
  // About a run whose function may not have ended.
  struct RunFacts {
    JobAttempt attempt;
    bool can_be_stopped = false;
    std::string cause = {};  // these two are from `explain`, for the case that the run fails
    std::string stack = {};
  };
  enum class Stop : std::uint8_t { not_running, stopping, continues };
  struct Progress {
    std::uint64_t execution = 0;
    Json report;
  };
  struct Request {
    JobPeer& peer;
    const WireMessage& message;
    MapFields in;
  };

  struct Route {
    std::string_view request;
    std::string_view reply;
    Result<Json> (JobProtocol::*answer)(Request&);
  };
  // Null for an unknown type of request.
  static const Route* route_of(std::string_view type);

  Result<Json> hello(Request& request);
  Result<Json> change_tasks(Request& request);
  Result<Json> enqueue(Request& request);
  Result<Json> check_job(Request& request);
  Result<Json> status(Request& request);
  Result<Json> result(Request& request);
  Result<Json> cancel_or_retry(Request& request);
  Result<Json> stop(Request& request);
  Result<Json> explain(Request& request);
  Result<Json> declare(Request& request);
  Result<Json> counts(Request& request);
  Result<Json> schedule(Request& request);
  Result<Json> cancel_schedule(Request& request);
  Result<Json> list_schedules(Request& request);
  Result<Json> schedule_status(Request& request);
  Result<Json> select_jobs(Request& request);
  Result<Json> ended_jobs(Request& request);
  Result<Json> policies(Request& request);
  Result<Json> set_policies(Request& request);
  Result<Json> report(Request& request);
  Result<Json> heartbeat(Request& request);
  Result<Json> unclaimed(Request& request);
  Result<Json> hold_lease(Request& request);
  Result<Json> renew(Request& request);
  Result<Json> claim_run(Request& request);
  Result<Json> resume(Request& request);
  Result<Json> timed_out(Request& request);
  Result<Json> end_lease(Request& request);

  void send_reply(const Request& request, Result<Json> reply);

  // See job_pages.cpp. A page takes its jobs off `left`, which is the rest of the request's limit.
  Result<Json> step_selection(Request& request, std::uint64_t work);
  Result<Json> answer_page(Request& request, JobSearch search);
  Result<Json> list_page(Request& request, JobSearch& search, std::uint64_t& left);
  Result<Json> change_page(Request& request, JobSearch& search, std::uint64_t& left);
  Result<Json> release_page(Request& request, JobSearch& search);
  bool has_nothing_to_stop(JobEngine::Index index) const;
  Result<void> count_change(std::string_view type, JobEngine::Index index,
                            JobChangeCounts& counts) const;
  Result<void> make_change(std::string_view type, JobEngine::Index index, JobChangeCounts& counts);

  Result<void> grant_lease(Request& request);
  void give_lease(JobPeer& peer, const JobPeer::Lease& lease);
  void move_lease(JobPeer& from, JobPeer& to);
  void await_return(JobPeer& peer);
  void revoke_lease(JobPeer& peer);
  // Returns the milliseconds until the next one may end.
  std::optional<std::uint64_t> watch_leases();
  JobPeer::Run& adopt(JobPeer& peer, std::string_view id, JobEngine::Index index);
  void give_back(JobPeer& peer, bool lost);

  Result<JobEngine::Index> job_of(Request& request) const;
  Result<Json> job_json(JobEngine::Index index, bool full) const;
  Result<Json> job_reply(Request& request, JobEngine::Index index) const;
  // Null unless the job's current run has reported some.
  const Json* progress_of(JobEngine::Index index) const;
  bool is_this_store(std::string_view token);
  // True if the peer has yet to answer an offer.
  bool offer_tasks(JobPeer& peer);
  bool is_frozen(const JobPeer& peer);
  void find_waits(std::span<JobPeer* const> peers);
  void find_unclaimed(std::span<JobPeer* const> peers);
  void find_unserved(std::span<JobPeer* const> peers);
  void find_frozen(std::span<JobPeer* const> peers);
  void describe_workers(std::span<JobPeer* const> peers);
  // Each task and queue of unserved jobs with their number, from one pass over the table.
  Json count_unserved() const;
  void check_declarations();
  void note_refusal(const Error& error);
  Ending ending_of(Request& request, const JobPeer::Run& run);
  // Unset unless the job is executing, and its worker is known.
  std::optional<JobAttempt> current_attempt(const Job& job) const;
  // Adds `still_running` if the job's function continues after its run has ended.
  void add_continuing_function(Json& out, const Job& job) const;
  void note_run(const JobPeer& peer, const Job& job);
  // Without a `traceback`, the summary is the server's own.
  void note_failure(const JobId& id, const std::string& summary,
                    const std::optional<std::string>& traceback = {});
  void store_failure(const Job& job, const JobAttempt& attempt, bool is_last);
  void note_success(const Job& job);
  // Stores the run as an attempt if its job is cancelled, unless that run has a stored end.
  void note_cancellation(const JobId& id);
  // Adds to a failure that the server has stored. False if that run has no stored end.
  bool amend_failure(const JobId& id, std::uint64_t started_at_ms, const std::string& cause,
                     const std::string& stack, bool replaces_stack);
  // Ends the job's run if that is inherited and began at this time. `terms` are as in `started`.
  void time_out_inherited(const JobId& id, std::uint64_t started_at_ms, MapFields& terms);
  // Cancels the job unless that has been done, and has its function ended.
  Result<Stop> stop_job(JobEngine::Index index);
  Json pending_stops();
  // The job's index, if the run is still its current one.
  std::optional<JobEngine::Index> running(const JobPeer::Run& run) const;
  Result<void> record(const Ending& ending);
  void end(Ending ending);
  void end_as_reported(Request& request, const JobPeer::Run& run);
  void plan_retry(const JobPeer::Run& run);
  Ending ending_at_disconnect(const JobPeer& peer, const JobPeer::Run& run, bool lost);
  void set_state(JobPeer& peer, JobPeer::Run& run, JobPeer::Run::State state);
  void acknowledge(Request& request, JobPeer::Run& run);
  void release(JobPeer& peer, JobPeer::Run& run);
  void watch_runs(JobPeer& peer);
  void count_runs(std::span<JobPeer* const> peers);
  std::optional<JobEngine::Index> available(const JobPeer& peer, const JobId& id) const;
  std::uint64_t lost_workers(const JobId& id);
  std::optional<JobEngine::Index> first_admitted(const JobPeer& peer);
  std::optional<JobEngine::Index> next_job(JobPeer& peer);
  void note_progress(const Result<void>& written);
  // False if the order does not fit in a frame, and was not sent.
  bool send_run(JobPeer& peer, std::string_view id, const JobPeer::Run& run, const JobInfo& job);
  bool has_free_slot(const JobPeer& peer);
  bool could_start(const JobPeer& peer, JobEngine::Index index);
  Result<void> start_run(JobPeer& peer, JobEngine::Index index);
  // False if the peer can take no ready job. An older job of the same lock may start instead, on
  // any of the `peers`.
  Result<bool> start_one(JobPeer& peer, std::span<JobPeer* const> peers);

  JobEngine& engine_;
  Scheduler& scheduler_;
  std::string store_token_;
  bool crash_counts_as_attempt_;
  ListenOptions options_;
  bool draining_ = false;
  std::set<JobId> suspects_;  // an SDK's worker disconnected, so each of them runs alone
  Quarantine quarantine_;     // the same for the workers that name their `process`
  Declarations declarations_;
  ListenerStatistics statistics_;
  std::string run_prefix_;  // random, so that no execution id occurs in two listeners
  std::size_t next_peer_ = 0;
  std::map<std::uint64_t, JobPeer*> leases_;  // each with its holder, which may be in `absent_`
  std::map<std::uint64_t, JobPeer> absent_;   // by lease: the runs that have no connection
  std::list<Ending> unrecorded_;              // for lack of disk space, or an error of the disk
  std::set<std::string> unclaimed_;           // tasks that have available jobs and no worker
  std::map<TaskAndQueue, Unserved> unserved_;
  std::set<std::string> frozen_;  // the processes that were reported
  Json::Array workers_;           // the first few, as of the last find_waits()
  std::uint64_t worker_count_ = 0;
  std::map<JobId, Progress> progress_;  // at most one for each run of a peer
  std::uint64_t find_waits_at_ms_ = 0;
  std::uint64_t started_at_ms_ = engine_.attended_ms();
  std::map<JobId, RunFacts> runs_;        // one for each run of a peer
  std::map<JobId, std::uint64_t> stops_;  // with the time until which workers hear of each
  std::vector<std::string> notes_;
  WorkerSchedules worker_schedules_;
  PausedSearches paused_searches_;
  std::map<std::string, std::uint64_t> quiet_until_ms_;  // by the reason of a refusal
};

// A schedule as replies and the Python binding show it.
Json schedule_json(const ScheduleInfo& schedule);

}  // namespace varve::tay
