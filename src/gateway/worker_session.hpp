// SPDX-License-Identifier: MIT OR Apache-2.0
// An HTTP worker, as one connection to the job server. The server pushes events, and the worker
// fetches them one claim at a time.
//
// The answer to a claim can be lost, and the server waits without limit for a run to start. An
// `execute` therefore stays here, and is offered again, until the worker has reported on its run.
#pragma once

#include <chrono>
#include <condition_variable>
#include <cstdint>
#include <list>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <thread>

#include "base/mutex.hpp"
#include "gateway/job_socket_client.hpp"
#include "tay/queue/server/job_wire.hpp"

namespace varve::gateway {

// As Tay documents them. The SDK waits at least 25 seconds for the answer to a claim.
inline constexpr std::chrono::seconds k_claim_wait(20);
inline constexpr std::chrono::seconds k_session_silence(60);

// Thread-safe. When the session ends, the server takes its jobs back.
class WorkerSession {
 public:
  struct Identity {
    std::string runtime_id;
    std::string queue;
  };
  struct RunIds {
    std::string execution;
    std::string reservation;
  };

  // The tasks of `connection` are registered.
  static Result<std::shared_ptr<WorkerSession>> start(JobSocketClient::Connection connection,
                                                      Identity identity);
  WorkerSession(JobSocketClient::Connection connection, Identity identity);
  WorkerSession(const WorkerSession&) = delete;
  WorkerSession& operator=(const WorkerSession&) = delete;
  ~WorkerSession();

  const Identity& identity() const { return identity_; }

  // The JSON text of the next event; unset if none came within k_claim_wait, or the session ended.
  // The reason `claim_in_progress` while another call waits.
  Result<std::optional<std::string>> claim();
  // Sends `started`, `succeeded` or `failed`, and returns the text of the reply.
  Result<std::string> report(std::string_view type, const RunIds& run, Json fields);

  void end();
  bool has_ended() const;
  // Whether the worker has made no request for k_session_silence.
  bool is_silent() const;

 private:
  using Clock = std::chrono::steady_clock;
  struct Event {
    std::string text;
    std::string reservation;  // only of an `execute`
    Clock::time_point due_at;
  };

  void read_frames();
  void take(std::string text, const tay::WireMessage& message);

  const JobSocketClient::Connection connection_;
  const Identity identity_;
  base::Mutex send_mutex_;  // never held together with `mutex_`

  mutable base::Mutex mutex_;
  std::condition_variable changed_;
  std::list<Event> events_ VARVE_GUARDED_BY(mutex_);
  std::map<std::string, std::string> replies_ VARVE_GUARDED_BY(mutex_);  // by request id
  std::uint64_t requests_ VARVE_GUARDED_BY(mutex_) = 0;
  Clock::time_point heard_at_ VARVE_GUARDED_BY(mutex_) = Clock::now();
  bool is_claiming_ VARVE_GUARDED_BY(mutex_) = false;
  bool has_ended_ VARVE_GUARDED_BY(mutex_) = false;

  std::jthread reader_;  // last, because it uses the other members
};

}  // namespace varve::gateway
