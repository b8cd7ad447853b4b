// SPDX-License-Identifier: MIT OR Apache-2.0
// Who is at the other end of a TCP connection within this machine. Such a socket has no
// SO_PEERCRED, but the kernel reports the owner of the client's socket (sock_diag(7)).
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

#include "varve/result.hpp"

namespace varve::serve {

// Nullopt if the client has closed its socket, is in another network namespace or has no id in this
// user namespace, or if the kernel does not answer. Fails only for lack of descriptors.
Result<std::optional<std::uint32_t>> local_user_of(int connected_socket);

// For a refusal in that case.
inline constexpr std::string_view k_unknown_user_text =
    "this server cannot determine which user has connected; that needs a client on the same "
    "machine, outside any other container, and a server that may open netlink sockets";

}  // namespace varve::serve
