// SPDX-License-Identifier: MIT OR Apache-2.0
// What `record` shows while it runs: messages, rate and lag on stderr, and metrics over HTTP.
#pragma once

#include <atomic>
#include <chrono>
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
  RecordStatus(Session& session, std::string path, const serve::RecordCounters& counters)
      : session_(session), path_(std::move(path)), counters_(counters) {}

  // Answers /metrics and /healthz until this object is destroyed.
  Result<void> serve_metrics(serve::HttpServerOptions options);
  void say(const std::string& message);
  // Shows the status if it is due: twice per second on a terminal or as JSON, and otherwise as one
  // log line per minute.
  void tick();
  void clear_line();

 private:
  using Clock = std::chrono::steady_clock;
  // Why the recorder is unhealthy; empty if it is not.
  std::string_view problem() const;
  // The age of the last recorded event.
  std::optional<double> lag_s() const;
  void erase_line();

  Session& session_;
  std::string path_;
  const serve::RecordCounters& counters_;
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
