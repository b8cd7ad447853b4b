// SPDX-License-Identifier: MIT OR Apache-2.0
#include "verbs/service/record_service.hpp"

#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <cstddef>
#include <cstdlib>
#include <utility>

#include "base/whole_number.hpp"

namespace varve::cli {

namespace {

std::atomic<bool> g_reload_requested{false};

std::string service_variable(const char* name) {
  const char* const value = std::getenv(name);
  return value == nullptr ? "" : value;
}

}  // namespace

ServiceNotifier::ServiceNotifier() : socket_(service_variable("NOTIFY_SOCKET")) {
  constexpr int k_messages_per_period = 4;
  const std::string watched = service_variable("WATCHDOG_PID");
  if (watched.empty() || watched == std::to_string(::getpid())) {
    const auto period_us = base::whole_number<std::int64_t>(service_variable("WATCHDOG_USEC"));
    interval_ = std::chrono::microseconds(period_us.value_or(0) / k_messages_per_period);
  }
}

void ServiceNotifier::tick(std::uint64_t heartbeat) {
  if (!std::exchange(ready_, true)) {
    send("READY=1");
  }
  const auto now = std::chrono::steady_clock::now();
  const auto unfed = std::chrono::duration_cast<std::chrono::microseconds>(now - fed_at_);
  if (interval_.count() > 0 && unfed >= interval_ && heartbeat != heartbeat_) {
    heartbeat_ = heartbeat;
    fed_at_ = now;
    send("WATCHDOG=1");
  }
}

void ServiceNotifier::send(std::string_view message) const {
  sockaddr_un address{};
  if (socket_.empty() || socket_.size() >= sizeof address.sun_path) {
    return;
  }
  address.sun_family = AF_UNIX;
  std::ranges::copy(socket_, address.sun_path);
  if (socket_.front() == '@') {
    address.sun_path[0] = '\0';  // the abstract namespace
  }
  const int descriptor = ::socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
  if (descriptor >= 0) {
    ::sendto(descriptor, message.data(), message.size(), MSG_NOSIGNAL,
             reinterpret_cast<const sockaddr*>(&address),
             static_cast<socklen_t>(offsetof(sockaddr_un, sun_path) + socket_.size()));
    ::close(descriptor);
  }
}

ReloadSignal::ReloadSignal() {
  struct sigaction action{};
  action.sa_handler = [](int) { g_reload_requested = true; };
  action.sa_flags = SA_RESTART;
  ::sigemptyset(&action.sa_mask);
  ::sigaction(SIGHUP, &action, &before_);
}

ReloadSignal::~ReloadSignal() { ::sigaction(SIGHUP, &before_, nullptr); }

bool ReloadSignal::take() { return g_reload_requested.exchange(false); }

}  // namespace varve::cli
