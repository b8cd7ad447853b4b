// SPDX-License-Identifier: MIT OR Apache-2.0
// What a format whose stores are job queues offers besides the Format interface.
#pragma once

#include <algorithm>
#include <cctype>
#include <chrono>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/reasons.hpp"
#include "model/descriptor.hpp"
#include "varve/consequence.hpp"
#include "varve/store.hpp"

namespace varve::model {

// The file in which the owner of a job store names its socket. Readers and copies ignore it.
inline constexpr std::string_view k_socket_note_name = ".varve-socket";

// Selects jobs. An empty member admits all.
struct JobFilter {
  std::vector<std::string> states;
  std::vector<std::string> queues;
  std::string worker;
  std::string id;
  std::string error = {};  // see error_mentions()
  bool held = false;       // only the jobs that a salvage has held
};

// Whether the message of a job's last error contains `text`, in either case.
inline bool error_mentions(std::string_view message, std::string_view text) {
  const auto lower = [](unsigned char letter) { return std::tolower(letter); };
  return text.empty() || !std::ranges::search(message, text, {}, lower, lower).empty();
}

// One recent run of a job.
struct JobAttempt {
  std::uint64_t attempt = 0;
  std::string worker;
  std::uint64_t started_at = 0;
  bool has_ended = false;
  std::string error;  // empty unless it has failed
  std::string traceback;
};

// What a store keeps next to a job. `json` has the same as members of an object, each after a
// comma.
struct JobNotes {
  std::vector<JobAttempt> attempts;  // the oldest first
  std::string lock;
  std::string lock_holder;  // only the store's owner knows it
  std::optional<std::uint64_t> expires_at;
  std::optional<std::uint64_t> runs;     // unset if the notes cannot be read
  std::uint64_t forfeited_attempts = 0;  // among the job's `attempt`; they never ran
  // The ids and states of the jobs that it waits for or that have failed, the failed ones first.
  // The rows of a scan lack these two.
  std::vector<std::pair<std::string, std::string>> after;
  bool always = false;
  std::optional<std::uint64_t> postponed_at;  // the start of the last run that was postponed
  // Set while its function continues after its run has ended; only the store's owner knows it.
  std::optional<JobAttempt> still_running;
  std::string json;
};

// Why a job last failed; `message` is empty if it has not.
struct JobFailure {
  std::string message;
  std::string traceback;
  std::optional<std::uint64_t> retry_at = std::nullopt;  // replaces a retryable job's `eligible_at`
  bool held = false;                                     // by a salvage
  JobNotes notes = {};
};

// What a running job last reported. Only the store's owner knows it.
struct JobProgress {
  std::string text;  // such as "3 of 10: resizing"
  std::string json;
};

// Times, here and below, are milliseconds since 1970.
struct ListedJob {
  std::string id;
  std::string state;
  std::string queue;
  std::string worker;
  std::string args_json;
  std::uint64_t attempt = 0;
  std::uint32_t next_attempt = 0;  // only in the rows of a scan
  std::uint64_t cycle = 0;         // likewise
  std::uint64_t max_attempts = 0;
  bool retries_forever = false;
  std::string availability_key;                    // empty if the job has none
  std::optional<std::uint64_t> unavailable_until;  // set while the gate of that key is closed
  std::uint64_t inserted_at = 0;
  std::optional<std::uint64_t> eligible_at;
  std::optional<std::uint64_t> attempted_at;
  std::optional<std::uint64_t> completed_at;
  JobFailure failure;
  std::string line;         // as `varve state` prints it, if that was asked for
  std::string result_json;  // only if the filter has an id; empty if there is none
  std::optional<JobProgress> progress;
  std::optional<std::uint64_t> ended_at;  // the rows of a scan lack it
};
// What the log does not store about a job. The error needs only its `id` and `inserted_at`.
using FindJobFailure = std::function<JobFailure(const ListedJob& job)>;

struct JobListing {
  JobFilter filter;
  std::uint64_t limit = 0;
  bool lines = false;
  bool int64_as_string = false;
  std::function<void(ListedJob)> take;
  bool newest_first = false;  // instead of sorted by id
};

// One page of the newest jobs.
struct JobBrowsing {
  JobFilter filter;   // its `error` is also sought in tracebacks and arguments
  std::string after;  // the `next` of the previous page
  std::uint64_t limit = 1;
  bool with_summary = false;
  OpenOptions open;
};

struct ListedSchedule {
  std::string id;
  std::string worker;
  std::string rule;                      // a cron expression and its time zone, or an interval
  std::optional<std::uint64_t> next_at;  // unset if it is cancelled
  std::string problem;
  std::string json;
};

struct JobServerStatus {
  struct Metric {
    std::string name;  // a counter's ends in "_total"
    std::string help;
    double value = 0;
  };
  std::vector<Metric> metrics;  // always the same ones
  std::uint64_t heartbeat = 0;  // changes while requests are answered
  bool stopping = false;
  std::string problem;  // why jobs do not run; else empty
};

// A change to jobs or to a schedule. Unset fields get the format's defaults.
struct JobChange {
  enum class Action : std::uint8_t {
    add,
    retry,
    cancel,
    retry_matching,
    cancel_matching,
    unschedule,
    policy,
    release_matching,
    reschedule
  };
  Action action = Action::add;
  std::string id;      // add: empty for a random one; policy: the queue
  bool stops = false;  // cancel, cancel_matching: also end the running functions
  // The rest is for `add`.
  std::string worker;
  std::optional<std::string> queue;
  std::optional<std::string> args_json;
  std::optional<std::uint64_t> max_attempts;
  std::optional<std::uint64_t> timeout_ms;
  std::optional<std::uint64_t> scheduled_at_ms;
  bool is_time_relative = false;  // to now; a repetition then keeps the time of the existing job
  std::optional<std::string> lock;
  std::optional<std::uint64_t> expires_at_ms;
  std::optional<std::uint64_t> expires_after_ms;  // from the due time
  std::vector<std::string> after;                 // the ids of the jobs that it waits for
  bool always = false;                            // it also starts if one of them has failed
  // For the actions on matching jobs.
  JobFilter filter;
  bool only_count = false;
  // For `policy`: the members to change, after all have been reset or not. With neither, the
  // policies are only read.
  Json policy = Json::object();
  bool resets_policy = false;
  // For `reschedule`: the queue or backup that has the schedule `id`.
  std::string from;
  Json schedule = Json::object();  // set by the format: the request that declares it
};

// How to serve a store's jobs to other processes.
struct JobService {
  // A server makes way for one of a later rank. The two in the middle create a missing store.
  enum class Rank : std::uint8_t {
    stand_in,      // as the next, but only for an absent permanent server, and with its options
    for_producer,  // starts no jobs, and exits if the store has another owner
    for_worker,    // waits for as long as the store has another owner
    permanent,
  };
  Rank rank = Rank::permanent;
  std::uint32_t schedule_timeout_ms = 30'000;
  std::string socket_path;  // empty: the format's default
  std::uint32_t socket_mode = 0600;
  bool crash_counts_as_attempt = false;
  bool salvage_torn_tail = true;
  // None may be empty. `log` may be called by two threads at once.
  std::function<Result<void>()> opened;  // the store is owned, and no job has started yet
  std::function<void(const std::string& socket_path)> listening;
  std::function<void(std::string_view sentence)> log;
  // Whether the server is to stop. It returns as soon as that is so, and after `wait` at the
  // latest.
  std::function<bool(std::chrono::milliseconds wait)> stop;
  std::function<void(const JobServerStatus&)> tick;  // about once a second or more, once it listens
  // How long running jobs are awaited after `stop`. Unset: 30 seconds, but not at all for the jobs
  // whose results a stand-in would take.
  std::optional<std::chrono::milliseconds> drain;
  bool cancel_replaced_schedules = false;
};

// A call that writes takes the store's lock: ErrorCode::locked while another process owns it.
class JobQueueFormat {
 public:
  virtual ~JobQueueFormat() = default;

  // Owns the store until `service.stop` returns true or a write fails.
  virtual Result<void> serve_jobs(io::FileSystem& files, const std::string& path,
                                  const JobService& service, const WriteRequest& request) const = 0;
  // Makes the change durable, through the store's owner if one listens. The report's detail has the
  // text members `job_id` and `state`, the number `retried`, `cancelled` or `released`, the text
  // `schedule_id`, or the array `policies`. A function that cannot be stopped gives a `warning`.
  virtual Result<WriteReport> change_job(io::FileSystem& files, const std::string& path,
                                         const JobChange& change,
                                         const WriteRequest& request) const = 0;
  // Asks the store's owner for the jobs, or replays the log for the one of `filter.id`. Returns
  // false if the caller is to scan the state for those after the last one delivered, because no
  // owner answers.
  virtual Result<bool> ask_for_jobs(io::FileSystem& files, const std::string& path,
                                    const JobListing& listing) const = 0;
  // For the rows of such a scan.
  virtual Result<FindJobFailure> job_failures(io::FileSystem& files,
                                              const std::string& path) const = 0;
  // From the store's owner if it answers, else from one replay of the readable records. Takes no
  // lock. docs/internals/explorer.md describes the document.
  virtual Result<Json> browse_jobs(io::FileSystem& files, const std::string& path,
                                   const JobBrowsing& browsing) const = 0;
  // Sorted by id; from the store's owner if one listens.
  virtual Result<std::vector<ListedSchedule>> schedules(io::FileSystem& files,
                                                        const std::string& path,
                                                        const WriteRequest& request) const = 0;
  // Writes the jobs into the new directory `target`, in the format's latest version. `target`
  // appears complete or not at all, and `path` is not changed.
  virtual Result<WriteReport> convert(io::FileSystem& files, const std::string& path,
                                      const std::string& target,
                                      const WriteRequest& request) const = 0;
  // The consequences of restoring the store at `backup` in the place of the one at `replaced`,
  // which is empty if there is none. Neither needs to be readable.
  virtual std::vector<Consequence> restore_impact(io::FileSystem& files, const std::string& backup,
                                                  const std::string& replaced,
                                                  bool carries_over) const = 0;
  // Durably gives the copy at `restored` the policies and the retention of the store at `replaced`,
  // as far as those can be read, and holds each of its jobs that may have run since.
  virtual Result<void> carry_over(io::FileSystem& files, const std::string& restored,
                                  const std::string& replaced,
                                  const WriteRequest& request) const = 0;
};

// ErrorCode::unsupported, reason "not_offered", for a format that has no jobs.
inline Result<const JobQueueFormat*> as_job_queue(const Format& format) {
  if (const auto* queue = format.descriptor().job_queue) {
    return queue;
  }
  return fail(
      ErrorCode::unsupported, reasons::k_not_offered,
      "this command is for job stores, and the store has the format " + std::string(format.name()));
}

}  // namespace varve::model
