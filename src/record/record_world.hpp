// SPDX-License-Identifier: MIT OR Apache-2.0
// Everything outside a recorder: files, clocks, threads and servers. A simulation replaces it.
#pragma once

#include <chrono>
#include <functional>
#include <memory>
#include <vector>

#include "record/stream/web_socket_client.hpp"
#include "remote/remote_archive.hpp"
#include "varve/store.hpp"

namespace varve::serve {

constexpr std::int64_t in_us(std::chrono::microseconds time) { return time.count(); }

// One attempt at a request to one server. A reply of any status is an answer. Thread-safe.
using HttpCall = std::function<Result<RemoteAnswer>(const RemoteRequest& request)>;

// The default of each call is the real thing. Thread-safe.
class RecordWorld {
 public:
  RecordWorld(io::FileSystem& file_system, io::Environment& machine)
      : files(file_system), environment(machine) {}
  virtual ~RecordWorld() = default;

  // A clock that never jumps. Every interval is measured with it.
  std::int64_t steady_us() { return environment.monotonic_ns() / 1000; }
  // Waits for `time`, or less.
  virtual void nap(std::chrono::microseconds time);
  // Calls `task` in the background, ten times per second, until the result is destroyed. That
  // interrupts a running call (base/interrupt.hpp).
  virtual Result<std::shared_ptr<void>> repeat(std::function<void()> task);

  virtual std::expected<std::unique_ptr<MessageStream>, UpgradeFailure> connect(
      const RemoteAddress& server, const WebSocketClient::Request& request,
      const RemoteOptions& options);
  virtual Result<std::vector<RemoteSegment>> list_segments(const RemoteAddress& server,
                                                           const RemoteOptions& options);
  virtual Result<std::unique_ptr<StoreView>> open_archive(const RemoteAddress& server,
                                                          const RemoteOptions& options);
  // For a directory, a relay or an account's server. It does not connect yet.
  virtual Result<HttpCall> http_client(const RemoteAddress& server, const RemoteOptions& options);

  // Returns after `time_us`, or earlier once `stop` returns true.
  void wait(std::int64_t time_us, const std::function<bool()>& stop);

  io::FileSystem& files;
  io::Environment& environment;
};

}  // namespace varve::serve
