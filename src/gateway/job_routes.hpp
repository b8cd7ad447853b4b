// SPDX-License-Identifier: MIT OR Apache-2.0
// Each request of Tay's HTTP protocol, as requests on the job server's socket.
#pragma once

#include <chrono>
#include <cstddef>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "base/mutex.hpp"
#include "gateway/job_socket_client.hpp"
#include "gateway/worker_session.hpp"
#include "http/http.hpp"
#include "tay/queue/server/store_presence.hpp"

namespace varve::gateway {

// Thread-safe.
class JobRoutes {
 public:
  // `client` outlives it. Without `store`, the health depends only on the job server's answer.
  JobRoutes(const JobSocketClient& client, std::size_t max_workers,
            std::function<void(std::string_view)> log, std::optional<tay::StorePresence> store = {})
      : client_(client),
        max_workers_(max_workers),
        log_(std::move(log)),
        store_(std::move(store)) {}

  serve::HttpResponse answer(const serve::HttpRequest& request);
  void expire_workers();

 private:
  using Answer = Result<serve::HttpResponse>;
  using Session = std::shared_ptr<WorkerSession>;
  struct Call {
    const serve::HttpRequest& request;
    std::string_view name;  // the job, schedule or queue in the path
  };

  Answer enqueue(const Call& call);
  Answer status(const Call& call);
  Answer cancel(const Call& call);
  Answer result(const Call& call);
  Answer schedule(const Call& call);
  Answer schedules(const Call& call);
  Answer schedule_status(const Call& call);
  Answer cancel_schedule(const Call& call);
  Answer health(const Call& call);
  Answer register_worker(const Call& call);
  Answer close_worker(const Call& call);
  Answer claim(const Call& call);
  Answer started(const Call& call);
  Answer complete(const Call& call);

  Answer ask(std::string_view type, Json fields, int status = 200) const;
  Answer ask_about_job(std::string_view type, const Call& call, Json fields) const;
  Result<Session> session_of(const Call& call) const;

  const JobSocketClient& client_;
  const std::size_t max_workers_;
  const std::function<void(std::string_view)> log_;
  const std::optional<tay::StorePresence> store_;

  mutable base::Mutex mutex_;  // taken before that of a session
  std::map<std::string, Session, std::less<>> sessions_ VARVE_GUARDED_BY(mutex_);  // by token
  using Time = std::chrono::steady_clock::time_point;
  Time expired_at_ VARVE_GUARDED_BY(mutex_) = Time::clock::now();  // by expire_workers()
  Time excused_until_ VARVE_GUARDED_BY(mutex_);                    // no worker counts as silent
};

}  // namespace varve::gateway
