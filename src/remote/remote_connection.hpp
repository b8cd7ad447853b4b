// SPDX-License-Identifier: MIT OR Apache-2.0
// One connection to a server, and what ends it. The HTTP library below knows only the longest
// silence: it would wait for a line that never ends, keep all of it, and go on when the program is
// to stop. So a watch looks at the request from another thread, and cuts the connection.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <memory>
#include <mutex>

#include "io/posix_calls.hpp"
#include "remote/remote_http.hpp"

namespace httplib {
class ClientImpl;
}

namespace varve::serve {

class RemoteConnection {
 public:
  using Clock = std::chrono::steady_clock;

  // Connects with the first request.
  RemoteConnection(const RemoteAddress& address, const RemoteOptions& options);
  RemoteConnection(const RemoteConnection&) = delete;
  RemoteConnection& operator=(const RemoteConnection&) = delete;
  ~RemoteConnection();

  httplib::ClientImpl& http() { return *http_; }

  // Of a request, on its thread. What the server says next must come until `until`.
  void begin(Clock::time_point until);
  void wait_until(Clock::time_point until) { until_ = until; }
  // Bytes that the library has handed on.
  void arrived(std::uint64_t bytes) { arrived_ += bytes; }
  // Unless it ended in order, what is left of its answer must not be taken for the next one's.
  void end(bool in_order);

  // Of the watch: cuts a request that is late or sends what nobody is handed, or any.
  void look(bool cut);

 private:
  void adopt(int socket);

  std::unique_ptr<httplib::ClientImpl> http_;
  std::atomic<Clock::time_point> until_ = Clock::time_point::max();
  std::atomic<std::uint64_t> arrived_ = 0;
  std::mutex mutex_;
  io::Descriptor socket_;  // a second one for the library's: it may close its own any time
  std::uint64_t received_before_ = 0;  // through this socket, by earlier requests
};

// All bytes that have come through a TCP socket; 0 where the system does not count them.
std::uint64_t bytes_received(int socket);

}  // namespace varve::serve
