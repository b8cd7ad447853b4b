// SPDX-License-Identifier: MIT OR Apache-2.0
// Applies an address rule to one transfer. A name can resolve differently each time, so only the
// address of the socket counts.
#pragma once

#include <string>

#include "remote/address_rule.hpp"
#include "remote/remote_curl.hpp"

namespace varve::serve {

// It must exist for as long as the transfer may open a socket.
class SocketGuard {
 public:
  Result<void> apply(CurlHandle& curl, const AddressRule& rule, const std::string& origin) {
    using Route = AddressRule::Route;
    VARVE_ASSIGN(const Route route, rule.judge(origin));
    if (route != Route::as_usual) {
      curl.set(CURLOPT_PROXY, route == Route::by_proxy ? rule.proxy.c_str() : "");
      curl.set(CURLOPT_NOPROXY, "");
    }
    if (route == Route::checked) {
      curl.set(CURLOPT_OPENSOCKETFUNCTION, &open_socket);
      curl.set(CURLOPT_OPENSOCKETDATA, this);
    }
    return {};
  }

  bool has_refused_all() const { return has_refused_ && !has_allowed_; }

 private:
  static curl_socket_t open_socket(void* self, curlsocktype /*purpose*/, curl_sockaddr* address) {
    auto& guard = *static_cast<SocketGuard*>(self);
    if (!is_public(address->addr)) {
      guard.has_refused_ = true;
      return CURL_SOCKET_BAD;
    }
    guard.has_allowed_ = true;
    return ::socket(address->family, address->socktype | SOCK_CLOEXEC, address->protocol);
  }

  bool has_refused_ = false;
  bool has_allowed_ = false;
};

}  // namespace varve::serve
