// SPDX-License-Identifier: MIT OR Apache-2.0
#include "gateway/job_socket_client.hpp"

#include <sys/socket.h>
#include <unistd.h>

#include <utility>

#include "base/reasons.hpp"
#include "tay/queue/server/job_client.hpp"
#include "tay/queue/server/job_socket.hpp"

namespace varve::gateway {

namespace {

constexpr std::chrono::minutes k_producer_lifetime(1);
constexpr std::chrono::years k_worker_lifetime(100);

// If the socket's file was removed, the server of another store may have taken its path.
bool leads_to_this_process(const io::Descriptor& socket) {
  ucred peer{};
  socklen_t size = sizeof peer;
  return ::getsockopt(socket.get(), SOL_SOCKET, SO_PEERCRED, &peer, &size) == 0 &&
         peer.pid == ::getpid();
}

}  // namespace

void JobSocketClient::set_path(std::string socket_path) {
  const base::MutexLock lock(mutex_);
  path_ = std::move(socket_path);
}

std::string JobSocketClient::path() const {
  const base::MutexLock lock(mutex_);
  return path_;
}

Result<JobSocketClient::Connection> JobSocketClient::connect(
    Json hello, std::chrono::milliseconds lifetime) const {
  const std::string socket_path = path();
  const auto absent = fail(ErrorCode::locked, reasons::k_no_listener, "the server does not listen");
  if (socket_path.empty()) {
    return absent;
  }
  auto socket = tay::connect_socket(socket_path);
  if (!socket || !leads_to_this_process(*socket)) {
    return absent;
  }
  auto connection = std::make_unique<tay::OwnerConnection>(*std::move(socket), lifetime);
  VARVE_TRY(ask_on(*connection, "hello", std::move(hello)));
  return connection;
}

Result<JobSocketClient::Connection> JobSocketClient::connect_producer() const {
  Json hello = Json::object();
  hello.set("mode", "client").set("runtime_id", "http").set("max_concurrency", 0);
  return connect(std::move(hello), k_producer_lifetime);
}

Result<JobSocketClient::Connection> JobSocketClient::connect_worker(std::string_view runtime_id,
                                                                    std::uint64_t capacity) const {
  Json hello = Json::object();
  hello.set("mode", "worker").set("runtime_id", runtime_id).set("max_concurrency", capacity);
  // Otherwise a job would time out, and lose an attempt, in the session of a worker that is dead.
  hello.set("acknowledges", true);
  hello.set("long_lists", true);  // only the SDK's client of the socket refuses them
  return connect(std::move(hello), k_worker_lifetime);
}

Result<std::string> JobSocketClient::ask(std::string_view type, Json fields) const {
  VARVE_ASSIGN(const Connection connection, connect_producer());
  return ask_on(*connection, type, std::move(fields));
}

Result<std::string> ask_on(tay::OwnerConnection& connection, std::string_view type, Json fields) {
  VARVE_ASSIGN(const std::string frame, tay::request_frame(type, "http", std::move(fields)));
  return checked_reply(connection.exchange(frame));
}

Result<std::string> checked_reply(std::optional<std::string> text) {
  if (!text) {
    return fail(ErrorCode::io, reasons::k_unknown_outcome, "the server did not reply");
  }
  VARVE_TRY(tay::accepted_reply(*text));
  return *std::move(text);
}

}  // namespace varve::gateway
