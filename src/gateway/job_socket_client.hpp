// SPDX-License-Identifier: MIT OR Apache-2.0
// The gateway's way to the job server. The server treats it as Tay's SDK, with the same defaults.
#pragma once

#include <chrono>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "base/mutex.hpp"
#include "tay/queue/server/owner_connection.hpp"
#include "varve/json.hpp"
#include "varve/result.hpp"

namespace varve::gateway {

// Thread-safe. Errors are the server's refusals, or have the reasons of tay::ask_owner():
// `no_listener` and `unknown_outcome`.
class JobSocketClient {
 public:
  using Connection = std::unique_ptr<tay::OwnerConnection>;

  void set_path(std::string socket_path);
  std::string path() const;  // empty until it is set

  // Connections on which the server has accepted `hello`.
  Result<Connection> connect_producer() const;
  Result<Connection> connect_worker(std::string_view runtime_id, std::uint64_t capacity) const;

  // The JSON text of the reply to one request of a producer.
  Result<std::string> ask(std::string_view type, Json fields) const;

 private:
  Result<Connection> connect(Json hello, std::chrono::milliseconds lifetime) const;

  mutable base::Mutex mutex_;
  std::string path_ VARVE_GUARDED_BY(mutex_);
};

// The same on a connection that no other thread reads.
Result<std::string> ask_on(tay::OwnerConnection& connection, std::string_view type, Json fields);

// The text of a reply, unless it is a refusal or did not come.
Result<std::string> checked_reply(std::optional<std::string> text);

}  // namespace varve::gateway
