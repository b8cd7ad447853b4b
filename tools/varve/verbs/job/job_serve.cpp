// SPDX-License-Identifier: MIT OR Apache-2.0
// `varve job serve`: its options, messages, metrics and notifications for systemd.
#include <poll.h>
#include <unistd.h>

#include <cerrno>
#include <functional>
#include <mutex>
#include <ranges>
#include <thread>

#include "base/format.hpp"
#include "base/mutex.hpp"
#include "cli/exit_codes.hpp"
#include "cli/interrupt.hpp"
#include "gateway/job_gateway.hpp"
#include "http/host_policy.hpp"
#include "http/monitor.hpp"
#include "verbs/job/job_actions.hpp"
#include "verbs/read/scan_verb.hpp"
#include "verbs/service/listen_address.hpp"
#include "verbs/service/record_service.hpp"

namespace varve::cli {

namespace {

constexpr int k_max_binds = 40;
constexpr std::chrono::milliseconds k_bind_pause(50);

// Passes the server's status on to systemd and to /metrics.
class JobMonitor {
 public:
  // Returns the address of the metrics.
  Result<std::string> listen(serve::HttpServerOptions options) {
    VARVE_ASSIGN(server_, serve::start_monitor(std::move(options), metrics_, [this] {
                   const base::MutexLock lock(mutex_);
                   return status_ ? status_->problem : "starting";
                 }));
    return server_->url() + "metrics";
  }

  void tick(const model::JobServerStatus& now) {
    base::MutexLock lock(mutex_);
    const auto before = std::exchange(status_, now);
    lock.unlock();
    for (std::size_t i = 0; !before && i < now.metrics.size(); ++i) {
      const model::JobServerStatus::Metric& metric = now.metrics[i];
      metrics_.add({metric.name, metric.help, [this, i] { return value(i); },
                    metric.name.ends_with("_total")});
    }
    notifier_.tick(now.heartbeat);
    if (now.stopping && !(before && before->stopping)) {
      notifier_.stopping();
    }
  }

 private:
  double value(std::size_t metric) {
    const base::MutexLock lock(mutex_);
    return status_->metrics[metric].value;
  }

  base::Mutex mutex_;
  std::optional<model::JobServerStatus> status_ VARVE_GUARDED_BY(mutex_);
  ServiceNotifier notifier_;
  serve::Metrics metrics_;
  std::unique_ptr<serve::HttpServer> server_;  // last, because its handlers use the other members
};

// A server that is stopping keeps its address until a moment after it has released the store.
Result<void> bind_when_free(Result<void> bound, const std::function<Result<void>()>& bind) {
  for (int tries = 0; !bound && bound.error().system_errno == EADDRINUSE && tries < k_max_binds;
       ++tries) {
    std::this_thread::sleep_for(k_bind_pause);
    bound = bind();
  }
  return bound;
}

// The value of --http is a port, with or without an address, or else a path.
Result<gateway::Endpoint> http_endpoint(const std::string& text) {
  if (text.empty() || text.contains("://")) {
    return usage_error("--http takes the path of a socket, or an address such as 127.0.0.1:8080");
  }
  if (text.contains('/') ||
      (!text.contains(':') && text.find_first_not_of("0123456789") != std::string::npos)) {
    return gateway::Endpoint{.socket_path = text};
  }
  serve::HttpServerOptions place;
  VARVE_TRY(read_listen_address("http", text, place));
  if (!serve::is_loopback(place.address)) {
    return usage_error(
        "--http listens only on loopback, because the protocol has no passwords; for other "
        "machines, give it a socket and let nginx check their certificates "
        "(docs/reference/engines.md)");
  }
  // A name could resolve to any address.
  return gateway::Endpoint{
      .address = serve::is_numeric_address(place.address) ? place.address : "127.0.0.1",
      .port = place.port};
}

// Makes `service` run `http` too, as --http asks.
Result<void> add_http(const Session& session, const Target& target, gateway::JobGateway& http,
                      model::JobService& service) {
  VARVE_ASSIGN(gateway::Endpoint endpoint, http_endpoint(session.arguments().value("http")));
  endpoint.socket_mode = service.socket_mode;
  service.opened = [&, endpoint, opened = std::move(service.opened)]() -> Result<void> {
    VARVE_TRY(opened());
    const auto bind = [&] { return http.listen(endpoint, target.path); };
    VARVE_TRY(bind_when_free(bind(), bind));
    service.log("HTTP at " + http.place());
    return {};
  };
  service.listening = [&http, listening = std::move(service.listening)](const std::string& path) {
    http.forward_to(path);
    listening(path);
  };
  service.tick = [&http, tick = std::move(service.tick)](const model::JobServerStatus& status) {
    http.expire_workers();
    tick(status);
  };
  return {};
}

// A signal ends the wait too.
bool await_stop(bool at_end_of_stdin, std::chrono::milliseconds wait) {
  pollfd input{at_end_of_stdin ? STDIN_FILENO : -1, 0, 0};
  return SignalGuard::pending() != 0 || ::poll(&input, 1, static_cast<int>(wait.count())) > 0 ||
         SignalGuard::pending() != 0;
}

model::JobService::Rank rank_of_role(std::string_view role) {
  using enum model::JobService::Rank;
  return role == "worker" ? for_worker : role == "producer" ? for_producer : stand_in;
}

}  // namespace

Result<int> serve_jobs(Session& session, const Target& target, const model::JobQueueFormat& queue) {
  model::JobService service;
  service.socket_path = session.arguments().value("socket");
  service.socket_mode = session.arguments().value("socket-mode") == "660" ? 0660 : 0600;
  service.crash_counts_as_attempt = session.has("crash-counts-as-attempt");
  service.salvage_torn_tail = !session.has("no-salvage");
  service.cancel_replaced_schedules = session.has("cancel-replaced-schedules");
  if (session.has("drain")) {
    VARVE_ASSIGN(service.drain, parse_duration("drain", session.arguments().value("drain")));
  }
  if (service.drain > std::chrono::days(1)) {
    return fail(ErrorCode::invalid_argument, "drain", "--drain: the maximum is 24h");
  }
  if (session.has("schedule-timeout")) {
    VARVE_ASSIGN(const auto timeout,
                 parse_duration("schedule-timeout", session.arguments().value("schedule-timeout")));
    // A value that is too large stays too large, so that the library refuses it.
    service.schedule_timeout_ms = static_cast<std::uint32_t>(
        std::min<std::chrono::milliseconds>(timeout, std::chrono::days(2)).count());
  }
  const bool temporary = session.has("temporary");
  if (temporary) {
    service.rank = rank_of_role(session.arguments().value("temporary"));
  }
  std::mutex printing;
  service.log = [&](std::string_view sentence) {
    if (temporary) {  // its worker prints the traceback to the same stderr
      sentence = sentence.substr(0, sentence.find('\n'));
    }
    std::string lines;
    for (const auto line : std::views::split(sentence, '\n')) {
      if (!line.empty()) {
        lines += lines.empty() ? "varve: " : "  ";
        lines += terminal::printable(std::string_view(line.begin(), line.end())) + '\n';
      }
    }
    const std::lock_guard lock(printing);
    session.err().print(lines);
    session.err().flush();
  };
  gateway::JobGateway http(service.log);
  service.listening = [&](const std::string& socket_path) {
    if (session.json()) {
      WriteReport report;
      report.detail.set("socket", socket_path);
      if (session.has("http")) {
        report.detail.set("http", http.place());
      }
      print_write_report(session, target, report);
    } else {
      session.out().print(base::format("serving {} on {}\n", terminal::printable(target.path),
                                       terminal::printable(socket_path)));
    }
    session.out().flush();
  };
  JobMonitor monitor;
  service.tick = [&monitor](const model::JobServerStatus& status) { monitor.tick(status); };
  serve::HttpServerOptions address;
  const auto bind = [&]() -> Result<void> {
    VARVE_ASSIGN(const std::string url, monitor.listen(address));
    service.log("metrics at " + url);
    return {};
  };
  Result<void> bound;
  if (session.has("metrics")) {
    VARVE_TRY(read_listen_address("metrics", session.arguments().value("metrics"), address));
    bound = bind();
  }
  service.opened = [&] { return bind_when_free(bound, bind); };
  if (session.has("http")) {
    VARVE_TRY(add_http(session, target, http, service));
  }
  const SignalGuard signals;
  service.stop = std::bind_front(await_stop, temporary);
  WriteRequest request = write_request(session, target);
  if (session.has("create")) {
    request.options.emplace("create", "");
  }
  VARVE_TRY(queue.serve_jobs(session.context().files, target.path, service, request));
  return k_done;
}

}  // namespace varve::cli
