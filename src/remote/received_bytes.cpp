// SPDX-License-Identifier: MIT OR Apache-2.0
// Apart from the rest: <linux/tcp.h> and <netinet/tcp.h>, which the HTTP library wants, exclude
// each other, and only the former has the count.
#include <linux/tcp.h>
#include <netinet/in.h>
#include <sys/socket.h>

#include "remote/remote_connection.hpp"

namespace varve::serve {

std::uint64_t bytes_received(int socket) {
  tcp_info info{};
  socklen_t size = sizeof info;
  return ::getsockopt(socket, IPPROTO_TCP, TCP_INFO, &info, &size) == 0 ? info.tcpi_bytes_received
                                                                        : 0;
}

}  // namespace varve::serve
