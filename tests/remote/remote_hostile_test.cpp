// SPDX-License-Identifier: MIT OR Apache-2.0
// Servers that would hold a reader for ever, or have it keep all that they send.
#include <gtest/gtest.h>

#include <arpa/inet.h>
#include <netinet/in.h>
#include <sys/socket.h>

#include <atomic>
#include <chrono>
#include <string>
#include <thread>

#include "io/posix_calls.hpp"
#include "remote/remote_http.hpp"

namespace varve::serve::test {
namespace {

using std::chrono::milliseconds;
using Clock = std::chrono::steady_clock;

// Answers one connection with `head`, and then with `more` for ever: a test whose client is held
// does not end.
class EndlessServer {
 public:
  EndlessServer(int family, std::string head, std::string more, milliseconds pause)
      : listener_(::socket(family, SOCK_STREAM | SOCK_CLOEXEC, 0)) {
    sockaddr_in6 address{};  // all zeros: any address and port, of both families
    address.sin6_family = static_cast<sa_family_t>(family);
    socklen_t size = family == AF_INET6 ? sizeof(sockaddr_in6) : sizeof(sockaddr_in);
    auto* const plain = reinterpret_cast<sockaddr*>(&address);
    listens_ = ::bind(listener_.get(), plain, size) == 0 && ::listen(listener_.get(), 8) == 0 &&
               ::getsockname(listener_.get(), plain, &size) == 0;
    port_ = ntohs(address.sin6_port);  // where it is in a sockaddr_in, too
    thread_ = std::jthread([this, head = std::move(head), more = std::move(more), pause] {
      const io::Descriptor client(::accept(listener_.get(), nullptr, nullptr));
      // Nothing else ends a call that waits for room at a client that has gone.
      constexpr timeval k_patience{1, 0};
      ::setsockopt(client.get(), SOL_SOCKET, SO_SNDTIMEO, &k_patience, sizeof k_patience);
      char request[4096];
      const ssize_t asked = ::recv(client.get(), request, sizeof request, 0);
      request_.assign(request, static_cast<std::size_t>(std::max<ssize_t>(asked, 0)));
      const std::string* next = &head;
      while (::send(client.get(), next->data(), next->size(), MSG_NOSIGNAL) > 0) {
        sent_ += next->size();
        next = &more;
        std::this_thread::sleep_for(pause);
      }
    });
  }
  EndlessServer(const EndlessServer&) = delete;
  EndlessServer& operator=(const EndlessServer&) = delete;
  ~EndlessServer() { ::shutdown(listener_.get(), SHUT_RDWR); }

  bool listens() const { return listens_; }
  std::string port() const { return std::to_string(port_); }
  std::uint64_t sent() const { return sent_; }
  // Once it has ended.
  std::string request() {
    thread_.join();
    return request_;
  }

 private:
  io::Descriptor listener_;
  bool listens_ = false;
  std::uint16_t port_ = 0;
  std::atomic<std::uint64_t> sent_ = 0;
  std::string request_;
  std::jthread thread_;
};

Result<RemoteAnswer> ask_hostile(const std::string& url, RemoteOptions options) {
  VARVE_ASSIGN(const RemoteAddress address, RemoteAddress::parse(url));
  options.attempts = 1;
  VARVE_ASSIGN(const auto client, HttpClient::create(address, std::move(options)));
  RemoteRequest request;
  request.target = "/";
  request.max_bytes = 1000;
  return client->send(request);
}

constexpr const char* k_chunked = "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n";

TEST(RemoteHostile, ALineWithoutAnEndHoldsNobody) {
  EndlessServer server(AF_INET, k_chunked, "0", milliseconds(20));
  RemoteOptions options;
  options.read_timeout = milliseconds(300);
  EXPECT_FALSE(ask_hostile("http://127.0.0.1:" + server.port(), options));
}

TEST(RemoteHostile, ALineWithoutAnEndDoesNotFillTheMemory) {
  for (const std::string head : {k_chunked, "HTTP/1.1 200 OK\r\nX-Long: "}) {
    EndlessServer server(AF_INET, head, std::string(1 << 20, '0'), milliseconds(0));
    EXPECT_FALSE(ask_hostile("http://127.0.0.1:" + server.port(), {}));
    EXPECT_LT(server.sent(), std::uint64_t{200} << 20);
  }
}

TEST(RemoteHostile, WhoeverIsInterruptedIsNotHeld) {
  EndlessServer server(AF_INET, k_chunked, "0", milliseconds(20));
  const auto begin = Clock::now();
  RemoteOptions options;
  options.read_timeout = std::chrono::hours(1);
  options.interrupted = [&] { return Clock::now() - begin > milliseconds(200); };
  EXPECT_FALSE(ask_hostile("http://127.0.0.1:" + server.port(), options));
}

TEST(RemoteAddresses, OfIPv6AreReached) {
  EndlessServer server(AF_INET6, "HTTP/1.1 200 OK\r\nContent-Length: 4\r\n\r\nwell", "",
                       milliseconds(0));
  if (!server.listens()) {
    GTEST_SKIP() << "no IPv6 here";
  }
  // With letters, and yet this machine's.
  const std::string host = "[::ffff:127.0.0.1]:" + server.port();
  const auto answer = ask_hostile("http://" + host, {});
  ASSERT_TRUE(answer) << answer.error().text();
  EXPECT_EQ(answer->body, "well");
  EXPECT_NE(server.request().find("\r\nHost: " + host + "\r\n"), std::string::npos);
}

}  // namespace
}  // namespace varve::serve::test
