// SPDX-License-Identifier: MIT OR Apache-2.0
// What a format whose stores are job queues offers besides the Format interface.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>

#include "model/descriptor.hpp"
#include "varve/store.hpp"

namespace varve::model {

// The file in which the owner of a job store names its socket. Readers and copies ignore it.
inline constexpr std::string_view k_socket_note_name = ".varve-socket";

// A change to one job. Unset fields get the format's defaults.
struct JobChange {
  enum class Action : std::uint8_t { add, retry, cancel };
  Action action = Action::add;
  std::string id;  // add: empty for a random one
  // The rest is for `add`.
  std::string worker;
  std::optional<std::string> queue;
  std::optional<std::string> args_json;
  std::optional<std::uint64_t> max_attempts;
  std::optional<std::uint64_t> timeout_ms;
  std::optional<std::uint64_t> scheduled_at_ms;
  bool is_time_relative = false;  // to now; a repetition then keeps the time of the existing job
};

// How to serve a store's jobs to other processes.
struct JobService {
  std::string socket_path;  // empty: the format's default
  std::uint32_t socket_mode = 0600;
  bool crash_counts_as_attempt = false;
  bool salvage_torn_tail = true;
  // None may be empty. `log` may be called from another thread, but never by two at once.
  std::function<void(const std::string& socket_path)> listening;
  std::function<void(std::string_view sentence)> log;
  std::function<bool()> stop;  // polled
};

// Each call takes the store's lock: ErrorCode::locked while another process owns it.
class JobQueueFormat {
 public:
  virtual ~JobQueueFormat() = default;

  // Owns the store until `service.stop` returns true or a write fails.
  virtual Result<void> serve_jobs(io::FileSystem& files, const std::string& path,
                                  const JobService& service, const WriteRequest& request) const = 0;
  // Makes the change durable, through the store's owner if one listens. The report's detail has the
  // text members `job_id` and `state`.
  virtual Result<WriteReport> change_job(io::FileSystem& files, const std::string& path,
                                         const JobChange& change,
                                         const WriteRequest& request) const = 0;
  // Writes the jobs into the new directory `target`, in the format's latest version. `target`
  // appears complete or not at all, and `path` is not changed.
  virtual Result<WriteReport> convert(io::FileSystem& files, const std::string& path,
                                      const std::string& target,
                                      const WriteRequest& request) const = 0;
};

// ErrorCode::unsupported, reason "not_offered", for a format that has no jobs.
inline Result<const JobQueueFormat*> as_job_queue(const Format& format) {
  if (const auto* queue = format.descriptor().job_queue) {
    return queue;
  }
  return fail(
      ErrorCode::unsupported, "not_offered",
      "this command is for job stores, and the store has the format " + std::string(format.name()));
}

}  // namespace varve::model
