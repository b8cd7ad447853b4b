// SPDX-License-Identifier: MIT OR Apache-2.0
#include "remote/remote_socket.hpp"

#include <poll.h>

#include <algorithm>
#include <cerrno>
#include <climits>
#include <cstdint>
#include <utility>

#include "base/reasons.hpp"
#include "remote/no_pipe_signal.hpp"
#include "remote/remote_curl.hpp"
#include "remote/socket_guard.hpp"

namespace varve::serve {

namespace {

// As poll(2): 0 after the time limit, -1 after a signal.
int await_socket(int socket, short events, std::chrono::milliseconds wait) {
  pollfd entry{socket, events, 0};
  return ::poll(&entry, 1, static_cast<int>(std::clamp<std::int64_t>(wait.count(), 0, INT_MAX)));
}

}  // namespace

RemoteSocket::RemoteSocket(std::unique_ptr<CurlHandle> curl, int socket,
                           std::chrono::milliseconds timeout)
    : curl_(std::move(curl)), socket_(socket), send_timeout_(timeout) {}

RemoteSocket::~RemoteSocket() = default;

std::expected<std::unique_ptr<RemoteSocket>, RemoteFailure> RemoteSocket::connect(
    const std::string& origin, const RemoteOptions& options) {
  auto curl = CurlHandle::create();
  if (!curl) {
    return std::unexpected(RemoteFailure{std::move(curl).error()});
  }
  CurlHandle& handle = **curl;
  handle.prepare(origin, options);
  handle.set(CURLOPT_CONNECT_ONLY, 1L);
  handle.set(CURLOPT_HTTPPROXYTUNNEL, 1L);
  SocketGuard guard;
  if (options.address_rule != nullptr) {
    if (auto allowed = guard.apply(handle, *options.address_rule, origin); !allowed) {
      return std::unexpected(RemoteFailure{std::move(allowed).error()});
    }
  }
  const CURLcode code = handle.run([&] { return options.interrupted && options.interrupted(); });
  if (guard.has_refused_all()) {
    return std::unexpected(RemoteFailure{private_address_error(origin)});
  }
  if (code != CURLE_OK) {
    return std::unexpected(code == CURLE_ABORTED_BY_CALLBACK
                               ? transport_failure(reasons::k_interrupted, "interrupted", false)
                               : handle.failure(code));
  }
  const auto socket = handle.get<curl_socket_t>(CURLINFO_ACTIVESOCKET);
  return std::unique_ptr<RemoteSocket>(
      new RemoteSocket(*std::move(curl), socket, options.read_timeout));
}

Result<void> RemoteSocket::send(std::string_view bytes) {
  const NoPipeSignal talking;
  while (!bytes.empty()) {
    std::size_t sent = 0;
    const CURLcode code =
        curl_->library().easy_send(curl_->easy(), bytes.data(), bytes.size(), &sent);
    if (code != CURLE_OK && code != CURLE_AGAIN) {
      return std::unexpected(curl_->failure(code).error);
    }
    bytes.remove_prefix(sent);
    if (sent == 0 && await_socket(socket_, POLLOUT, send_timeout_) == 0) {
      return fail(ErrorCode::io, "network", "the server accepts no more data");
    }
  }
  return {};
}

Result<std::size_t> RemoteSocket::receive(std::span<char> buffer, std::chrono::milliseconds wait) {
  const NoPipeSignal talking;
  const auto deadline = std::chrono::steady_clock::now() + wait;
  for (;;) {
    // TLS may hold decrypted bytes that poll(2) cannot see, so the read comes first.
    std::size_t received = 0;
    const CURLcode code =
        curl_->library().easy_recv(curl_->easy(), buffer.data(), buffer.size(), &received);
    if (code == CURLE_OK && received != 0) {
      return received;
    }
    if (code != CURLE_AGAIN) {
      return fail(ErrorCode::io, "network", "the server closed the connection");
    }
    const auto left =
        std::chrono::ceil<std::chrono::milliseconds>(deadline - std::chrono::steady_clock::now());
    if (left.count() <= 0 || await_socket(socket_, POLLIN, left) <= 0) {
      return 0;
    }
  }
}

}  // namespace varve::serve
