// SPDX-License-Identifier: MIT OR Apache-2.0
#include "http/local_user.hpp"

#include <linux/inet_diag.h>
#include <linux/netlink.h>
#include <linux/sock_diag.h>
#include <netinet/in.h>
#include <sys/socket.h>

#include <cerrno>
#include <cstring>
#include <fstream>

#include "io/lacks_descriptors.hpp"
#include "io/posix_calls.hpp"

namespace varve::serve {

namespace {

struct DiagQuestion {
  nlmsghdr header;
  inet_diag_req_v2 request;
};

struct DiagAnswer {
  nlmsghdr header;
  inet_diag_msg socket;  // attributes follow, which are cut off
};

void set_socket_end(const sockaddr_storage& end, __be16& port, void* address) {
  if (end.ss_family == AF_INET6) {
    sockaddr_in6 six{};
    std::memcpy(&six, &end, sizeof six);
    port = six.sin6_port;
    std::memcpy(address, &six.sin6_addr, sizeof six.sin6_addr);
  } else {
    sockaddr_in four{};
    std::memcpy(&four, &end, sizeof four);
    port = four.sin_port;
    std::memcpy(address, &four.sin_addr, sizeof four.sin_addr);
  }
}

// Asks for the client's socket. Nullopt if the connection has ended.
std::optional<DiagQuestion> question_about_client(int socket) {
  constexpr unsigned k_loopback_interface = 1;  // also matches a socket that is bound to none
  sockaddr_storage client{};
  sockaddr_storage server{};
  socklen_t client_size = sizeof client;
  socklen_t server_size = sizeof server;
  if (::getpeername(socket, reinterpret_cast<sockaddr*>(&client), &client_size) != 0 ||
      ::getsockname(socket, reinterpret_cast<sockaddr*>(&server), &server_size) != 0 ||
      (client.ss_family != AF_INET && client.ss_family != AF_INET6)) {
    return std::nullopt;
  }
  DiagQuestion question{};
  question.header.nlmsg_len = sizeof question;
  question.header.nlmsg_type = SOCK_DIAG_BY_FAMILY;
  question.header.nlmsg_flags = NLM_F_REQUEST;
  question.request.sdiag_family = static_cast<std::uint8_t>(client.ss_family);
  question.request.sdiag_protocol = IPPROTO_TCP;
  inet_diag_sockid& id = question.request.id;
  set_socket_end(client, id.idiag_sport, id.idiag_src);
  set_socket_end(server, id.idiag_dport, id.idiag_dst);
  id.idiag_if = k_loopback_interface;
  id.idiag_cookie[0] = id.idiag_cookie[1] = INET_DIAG_NOCOOKIE;
  return question;
}

// The kernel reports every user that this user namespace does not map under one id.
bool may_be_unmapped(std::uint32_t user) {
  static const std::optional<std::uint32_t> stand_in = []() -> std::optional<std::uint32_t> {
    constexpr std::uint32_t k_default_overflow_id = 65534;
    std::uint32_t inside = 0;
    std::uint32_t outside = 0;
    std::uint32_t count = 0;
    std::ifstream("/proc/self/uid_map") >> inside >> outside >> count;
    if (count == UINT32_MAX) {
      return std::nullopt;
    }
    std::uint32_t id = 0;
    return std::ifstream("/proc/sys/kernel/overflowuid") >> id ? id : k_default_overflow_id;
  }();
  return user == stand_in;
}

}  // namespace

Result<std::optional<std::uint32_t>> local_user_of(int connected_socket) {
  const auto question = question_about_client(connected_socket);
  if (!question) {
    return std::nullopt;
  }
  const io::Descriptor kernel(::socket(AF_NETLINK, SOCK_DGRAM | SOCK_CLOEXEC, NETLINK_SOCK_DIAG));
  if (!kernel.valid()) {
    if (auto failure = fail_errno(errno, "socket", {}); io::lacks_descriptors(failure.error())) {
      return failure;
    }
    return std::nullopt;
  }
  DiagAnswer answer{};
  // The kernel has answered by the time that send() returns.
  if (::send(kernel.get(), &*question, sizeof *question, 0) < 0 ||
      ::recv(kernel.get(), &answer, sizeof answer, MSG_DONTWAIT) != sizeof answer ||
      answer.header.nlmsg_type != SOCK_DIAG_BY_FAMILY) {
    return std::nullopt;
  }
  const inet_diag_msg& client = answer.socket;
  // A closed socket has no inode, and is reported as root's.
  const bool is_open = client.idiag_inode != 0;
  // Without such a connection, the kernel reports a socket that listens on the client's port.
  const bool is_connected = client.id.idiag_dport == question->request.id.idiag_dport;
  // After a reset, another user's connection can have the same ports.
  const bool has_lasted = question_about_client(connected_socket).has_value();
  if (!is_open || !is_connected || !has_lasted || may_be_unmapped(client.idiag_uid)) {
    return std::nullopt;
  }
  return client.idiag_uid;
}

}  // namespace varve::serve
