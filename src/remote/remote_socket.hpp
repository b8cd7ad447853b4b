// SPDX-License-Identifier: MIT OR Apache-2.0
// A byte stream to an http(s) origin, for a protocol that libcurl does not speak. Certificates and
// proxies are handled as for every other request; a proxy is asked for a tunnel.
#pragma once

#include <chrono>
#include <cstddef>
#include <expected>
#include <memory>
#include <span>
#include <string>
#include <string_view>

#include "remote/remote_http.hpp"

namespace varve::serve {

class CurlHandle;

// Not thread-safe. All errors are ErrorCode::io with the reason "network", "certificate" or
// "interrupted".
class RemoteSocket {
 public:
  // `origin` is "http://HOST[:PORT]" or "https://HOST[:PORT]". Makes one attempt and sends nothing
  // of the caller's, so the key is not sent either.
  static std::expected<std::unique_ptr<RemoteSocket>, RemoteFailure> connect(
      const std::string& origin, const RemoteOptions& options);
  RemoteSocket(const RemoteSocket&) = delete;
  RemoteSocket& operator=(const RemoteSocket&) = delete;
  ~RemoteSocket();

  // Sends all bytes. Fails if the peer accepts nothing for RemoteOptions::read_timeout.
  Result<void> send(std::string_view bytes);
  // Returns the number of bytes received, or 0 if none arrived within `wait` or a signal ended the
  // wait. The end of the stream is an error.
  Result<std::size_t> receive(std::span<char> buffer, std::chrono::milliseconds wait);

 private:
  RemoteSocket(std::unique_ptr<CurlHandle> curl, int socket, std::chrono::milliseconds timeout);

  std::unique_ptr<CurlHandle> curl_;
  int socket_;
  std::chrono::milliseconds send_timeout_;
};

}  // namespace varve::serve
