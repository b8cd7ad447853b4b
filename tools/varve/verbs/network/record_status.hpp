// SPDX-License-Identifier: MIT OR Apache-2.0
// What `record` and `feed` show while they run: messages, rate and lag on stderr, and metrics over
// HTTP.
#pragma once

#include <atomic>
#include <chrono>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <string>

#include "cli/session.hpp"
#include "http/http_server.hpp"
#include "http/metrics.hpp"
#include "record/record.hpp"

namespace varve::cli {

// Thread-safe. Nothing else may write to the session's stderr while it is in use.
class RecordStatus {
 public:
  // What else runs in the recorder's process. Any thread may call it.
  class Companion {
   public:
    virtual ~Companion() = default;
    virtual std::string_view problem() const = 0;  // empty while it is healthy
    virtual void add_metrics(serve::Metrics& metrics) const = 0;
    virtual std::string text() const = 0;  // the end of the status line
    virtual void add_to(Json& progress) const = 0;
  };

  // `companion` may be null. The arguments outlive the object.
  RecordStatus(Session& session, std::string path, const serve::RecordCounters& counters,
               const Companion* companion = nullptr)
      : session_(session), path_(std::move(path)), counters_(counters), companion_(companion) {}

  // With --metrics, answers /metrics and /healthz until this object is destroyed.
  Result<void> serve_metrics_if_asked();
  // Why /healthz fails; empty if it does not.
  std::string_view problem() const;
  void say(const std::string& message);
  // Lets `write` use the session's stderr.
  void print(const std::function<void()>& write);
  // Shows the status if it is due: twice per second on a terminal or as JSON, and otherwise as one
  // log line per minute.
  void tick();
  void clear_line();

 private:
  using Clock = std::chrono::steady_clock;
  std::string_view recorder_problem() const;
  // The age of the last recorded event.
  std::optional<double> lag_s() const;
  void erase_line();

  Session& session_;
  std::string path_;
  const serve::RecordCounters& counters_;
  const Companion* companion_;
  std::mutex mutex_;
  Clock::time_point started_ = Clock::now();
  Clock::time_point shown_at_ = started_;
  std::atomic<Clock::time_point> working_at_{};  // when it was last connected
  std::uint64_t shown_rows_ = 0;
  bool line_shown_ = false;
  serve::Metrics metrics_;
  std::unique_ptr<serve::HttpServer> server_;  // last, because its handlers use the other members
};

}  // namespace varve::cli
