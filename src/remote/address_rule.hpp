// SPDX-License-Identifier: MIT OR Apache-2.0
// Which addresses a client may follow when a stranger has named them. Nothing here resolves a name
// or opens a socket.
#pragma once

#include <sys/socket.h>

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "remote/remote_http.hpp"

namespace varve::serve {

inline constexpr const char* k_untrusted_host_reason = "untrusted-host";

struct AddressRule {
  enum class Route : std::uint8_t {
    as_usual,  // a trusted host
    local,     // a trusted host on loopback, which no proxy can reach
    checked,   // without a proxy, and only to a socket address that is public
    by_proxy,  // the trusted proxy resolves the name, and decides
  };

  std::vector<std::string> trusted = {};  // HOST for any port, or HOST:PORT
  bool only_trusted = false;
  std::string proxy = {};  // as https_proxy() returns it

  bool trusts(const RemoteAddress& address) const;
  // `origin` is a scheme and an authority. Any other host than a trusted one needs https and a
  // public address. Errors: k_untrusted_host_reason.
  Result<Route> judge(const std::string& origin) const;
};

// In lower case, and without a final dot.
std::string canonical_host(std::string_view host);
// Whether the text is HOST or HOST:PORT, with an IPv6 address in brackets.
bool is_host_pattern(const std::string& text);
// Whether a name or a numeric address always means this machine.
bool is_this_machine(std::string_view host);
// False for loopback, private, link-local, multicast and reserved addresses, also if an IPv6
// address embeds them.
bool is_public(const sockaddr& address);
Error private_address_error(const std::string& origin);

// The proxy that the environment names for https; empty if there is none.
std::string https_proxy();

}  // namespace varve::serve
