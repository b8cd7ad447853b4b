// SPDX-License-Identifier: MIT OR Apache-2.0
// A client's end of the owner's socket. Implemented in job_client.cpp.
#pragma once

#include <chrono>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "base/interrupt.hpp"
#include "tay/queue/server/job_socket.hpp"
#include "varve/json.hpp"

namespace varve::tay {

// One thread may send while another receives. Every wait has interruption points, and ends when
// `lifetime` has passed since the construction.
class OwnerConnection {
 public:
  OwnerConnection(io::Descriptor socket, std::chrono::milliseconds lifetime)
      : socket_(std::move(socket)), deadline_(std::chrono::steady_clock::now() + lifetime) {}

  void extend(std::chrono::milliseconds more) { deadline_ += more; }
  // False unless every byte was sent.
  bool send(std::string_view frames) const;
  // The JSON text of the next frame; unset if none came. The deadline and interruptions are checked
  // once per `check_interval`.
  std::optional<std::string> receive(
      std::chrono::milliseconds check_interval = base::k_interrupt_interval);
  std::optional<std::string> exchange(std::string_view frame);
  // From any thread. Ends the connection, and with it every wait.
  void shut_down() const;

 private:
  bool may_wait() const;
  // After a call on the socket has failed. False if the connection is broken.
  bool await(short events, std::chrono::milliseconds longest) const;

  OwnSocket socket_;
  std::chrono::steady_clock::time_point deadline_;
  std::string input_;
};

// Refuses a request at which the owner would close the connection, since that looks like a lost
// reply.
Result<std::string> request_frame(std::string_view type, std::string_view request_id, Json fields);

}  // namespace varve::tay
