// SPDX-License-Identifier: MIT OR Apache-2.0
// The rule is tested as a pure function. The client connects only to this test's own servers.
#include "remote/address_rule.hpp"

#include <arpa/inet.h>
#include <gmock/gmock.h>

#include "base/words.hpp"
#include "record/accounts/account_options.hpp"
#include "remote/remote_socket.hpp"
#include "tests/remote/archive_server.hpp"

namespace varve::serve::test {
namespace {

using AddressRoute = AddressRule::Route;

bool is_public_text(const std::string& text) {
  sockaddr_in four{};
  four.sin_family = AF_INET;
  if (::inet_pton(AF_INET, text.c_str(), &four.sin_addr) == 1) {
    return is_public(reinterpret_cast<const sockaddr&>(four));
  }
  sockaddr_in6 six{};
  six.sin6_family = AF_INET6;
  EXPECT_EQ(::inet_pton(AF_INET6, text.c_str(), &six.sin6_addr), 1) << text;
  return is_public(reinterpret_cast<const sockaddr&>(six));
}

TEST(AddressRule, KnowsBothEndsOfEachSpecialRange) {
  for (const std::string& text : base::split_words(
           "0.0.0.0 0.255.255.255 10.0.0.0 10.255.255.255 100.64.0.0 100.127.255.255 127.0.0.0 "
           "127.255.255.255 169.254.0.0 169.254.255.255 172.16.0.0 172.31.255.255 192.0.0.255 "
           "192.0.2.1 192.168.0.0 192.168.255.255 198.18.0.0 198.19.255.255 198.51.100.1 "
           "203.0.113.1 224.0.0.0 255.255.255.255 :: ::1 ::10.0.0.1 ::ffff:10.0.0.1 "
           "64:ff9b::127.0.0.1 64:ff9b:1::1 2001::1 2001:db8::1 2002:a00:1:: 3fff::1 fc00:: "
           "fdff::1 fe80::1 fec0::1 ff02::1")) {
    EXPECT_FALSE(is_public_text(text)) << text;
  }
  for (const std::string& text : base::split_words(
           "1.0.0.0 9.255.255.255 11.0.0.0 100.63.255.255 100.128.0.0 126.255.255.255 128.0.0.0 "
           "169.253.255.255 169.255.0.0 172.15.255.255 172.32.0.0 192.167.255.255 192.169.0.0 "
           "198.17.255.255 198.20.0.0 223.255.255.255 ::ffff:11.0.0.0 64:ff9b::11.0.0.0 "
           "2001:200:: 2a00::")) {
    EXPECT_TRUE(is_public_text(text)) << text;
  }
}

TEST(AddressRule, AStrangerNeedsHttpsAndAPublicAddress) {
  const AddressRule rule{{"Own.example", "127.0.0.1:81", "[::1]"}};
  EXPECT_EQ(rule.judge("https://pds.example").value(), AddressRoute::checked);
  EXPECT_EQ(rule.judge("http://own.example.:8080").value(), AddressRoute::as_usual);
  EXPECT_EQ(rule.judge("http://127.0.0.1:81").value(), AddressRoute::local);
  EXPECT_EQ(rule.judge("http://[::1]:9").value(), AddressRoute::local);
  for (const std::string& origin : base::split_words(
           R"(http://pds.example http://sub.own.example http://own.example.net ftp://own.example )"
           R"(https://127.0.0.1:82 https://127.1 https://0x7f000001 https://2130706433 )"
           R"(https://012.0.0.1 https://10.0.0.1. https://[::ffff:a00:1] https://[fe80::1%25lo] )"
           R"(https://%31%30.0.0.1 http://own.example@10.0.0.1 http://own.example:1@10.0.0.1 )"
           R"(http://own.example\.net https://)")) {
    const auto route = rule.judge(origin);
    ASSERT_FALSE(route) << origin;
    EXPECT_EQ(route.error().reason, k_untrusted_host_reason);
  }
  EXPECT_FALSE((AddressRule{rule.trusted, true}.judge("https://pds.example")));
}

TEST(AddressRule, AProxyMustBeTrusted) {
  AddressRule rule{.proxy = "http://user:secret@proxy.example:3128/"};
  const auto refused = rule.judge("https://pds.example");
  ASSERT_FALSE(refused);
  EXPECT_FALSE(refused.error().text().contains("secret"));
  rule.trusted = {"proxy.example"};
  EXPECT_EQ(rule.judge("https://pds.example").value(), AddressRoute::by_proxy);
  EXPECT_FALSE(rule.judge("https://10.0.0.1"));
  EXPECT_FALSE(rule.judge("https://a.localhost"));
}

TEST(AddressRule, AStreamOnLoopbackHasNoDefaults) {
  const auto settle = [](const std::string& url, AccountOptions given) -> Result<AccountOptions> {
    RecordOptions options;
    options.accounts = std::move(given);
    VARVE_ASSIGN(const auto streams, StreamAddress::parse_all({"https://a.example", url}, options));
    VARVE_TRY(settle_account_options(streams, options));
    return *options.accounts;
  };
  for (const std::string& host :
       base::split_words("127.0.0.1 127.9 0.0.0.0 LOCALHOST. a.localhost [::1] [::ffff:7f00:1]")) {
    const AccountOptions settled = settle("ws://" + host + ":1", {}).value();
    EXPECT_TRUE(settled.only_trusted && settled.plc.empty() && settled.relay.empty()) << host;
  }
  const AccountOptions usual = settle("https://b.example", {}).value();
  EXPECT_FALSE(usual.only_trusted || usual.plc.empty() || usual.relay.empty());
  EXPECT_FALSE(settle("http://localhost", {"https://plc.example", "", {}}));
  EXPECT_TRUE(settle("http://localhost", {"https://plc.example", "", {"plc.example"}}));
}

class GuardedClient : public testing::Test {
 protected:
  // The reason of the failure, or "" for an answer.
  static std::string ask(const std::string& url, AddressRule rule, int timeout_ms = 0) {
    RemoteOptions options;
    options.address_rule = std::make_shared<AddressRule>(std::move(rule));
    options.total_timeout = std::chrono::milliseconds(timeout_ms);
    RemoteRequest request;
    request.target = "/";
    request.max_bytes = UINT32_MAX;
    const auto answer =
        HttpClient::create(RemoteAddress::parse(url).value(), options).value()->exchange(request);
    return answer ? "" : answer.error().error.reason;
  }

  ArchiveServer server_{""};
  RemoteAddress address_ = RemoteAddress::parse(server_.url()).value();
  // The rule lets this name pass, so only the socket shows that it is private.
  std::string by_name_ = "https://localhost:" + std::to_string(address_.port);
};

TEST_F(GuardedClient, ChecksTheSocketAlsoAfterARedirect) {
  ASSERT_EQ(AddressRule().judge(by_name_).value(), AddressRoute::checked);
  EXPECT_EQ(ask(by_name_, {}), k_untrusted_host_reason);
  EXPECT_EQ(ask(server_.url(), {{address_.authority()}}), "");
  server_.tamper([&](const Asked&, Answer& answer) { answer = Answer::redirect(302, by_name_); });
  EXPECT_EQ(ask(server_.url(), {{address_.authority()}}), k_untrusted_host_reason);
  EXPECT_EQ(server_.requests(""), 2U);
}

TEST_F(GuardedClient, ChecksTheSocketOfAStreamToo) {
  RemoteOptions options;
  options.address_rule = std::make_shared<AddressRule>();
  for (const std::string& origin : {by_name_, address_.origin}) {
    const auto socket = RemoteSocket::connect(origin, options);
    ASSERT_FALSE(socket) << origin;
    EXPECT_EQ(socket.error().error.reason, k_untrusted_host_reason);
  }
  options.address_rule = std::make_shared<AddressRule>(AddressRule{{address_.authority()}});
  EXPECT_TRUE(RemoteSocket::connect(address_.origin, options));
}

TEST_F(GuardedClient, UsesOnlyATrustedProxy) {
  // The proxy is this server. The label is too long for DNS, so not even a fault can look it up.
  const std::string stranger = "https://" + std::string(64, 'x') + ".invalid";
  EXPECT_EQ(ask(stranger, {.proxy = server_.url()}), k_untrusted_host_reason);
  EXPECT_EQ(server_.requests(""), 0U);
  EXPECT_EQ(ask(stranger, {.trusted = {address_.authority()}, .proxy = server_.url()}), "network");
  EXPECT_EQ(server_.requests(""), 1U);
}

TEST_F(GuardedClient, EndsAnAnswerThatDrips) {
  server_.tamper([](const Asked&, Answer& answer) {
    answer.status = 200;
    answer.body.assign(1 << 20, ' ');
    answer.bytes_per_second = 1 << 16;
  });
  EXPECT_EQ(ask(server_.url(), {{address_.authority()}}, 100), "network");
}

}  // namespace
}  // namespace varve::serve::test
