// SPDX-License-Identifier: MIT OR Apache-2.0
// What `record` offers a service manager: systemd's notifications, and a reload on SIGHUP.
#pragma once

#include <chrono>
#include <csignal>
#include <cstdint>
#include <string>
#include <string_view>

namespace varve::cli {

// Sends the messages of sd_notify(3) to NOTIFY_SOCKET, if that is set. Failures are ignored. Not
// thread-safe.
class ServiceNotifier {
 public:
  ServiceNotifier();
  // Reports readiness on the first call. Later calls feed the watchdog, but only if `heartbeat` has
  // changed, so that a recorder that hangs is restarted.
  void tick(std::uint64_t heartbeat);
  void stopping() const { send("STOPPING=1"); }

 private:
  void send(std::string_view message) const;

  std::string socket_;
  std::chrono::microseconds interval_{0};  // 0 without a watchdog
  std::chrono::steady_clock::time_point fed_at_;
  std::uint64_t heartbeat_ = 0;
  bool ready_ = false;
};

// While one exists, SIGHUP requests a reload instead of ending the process.
class ReloadSignal {
 public:
  ReloadSignal();
  ReloadSignal(const ReloadSignal&) = delete;
  ReloadSignal& operator=(const ReloadSignal&) = delete;
  ~ReloadSignal();
  // Whether the signal has come since the last call.
  static bool take();

 private:
  struct sigaction before_{};
};

}  // namespace varve::cli
