// SPDX-License-Identifier: MIT OR Apache-2.0
#include "remote/address_rule.hpp"

#include <arpa/inet.h>

#include <algorithm>
#include <array>
#include <cstdlib>
#include <cstring>
#include <optional>

#include "base/endian.hpp"
#include "base/format.hpp"

namespace varve::serve {

namespace {

// An IPv4 address has its mapped form, ::ffff:a.b.c.d.
using IpAddress = std::array<std::uint32_t, 4>;
constexpr std::uint32_t k_mapped_word = 0xFFFF;
constexpr std::uint32_t k_nat64_word = 0x0064'FF9B;  // 64:ff9b::/96

// A prefix of an IPv4 address, or of the first word of an IPv6 address.
struct IpPrefix {
  std::uint32_t first;
  int bits;

  bool includes(std::uint32_t word) const { return (word ^ first) >> (32 - bits) == 0; }
};

constexpr IpPrefix k_ipv4_loopback{0x7F00'0000, 8};
constexpr std::array k_special_ipv4{
    IpPrefix{0x0000'0000, 8},   // this network
    IpPrefix{0x0A00'0000, 8},   // 10, private
    IpPrefix{0x6440'0000, 10},  // 100.64, a carrier's NAT
    k_ipv4_loopback,            // 127
    IpPrefix{0xA9FE'0000, 16},  // 169.254, link-local
    IpPrefix{0xAC10'0000, 12},  // 172.16, private
    IpPrefix{0xC000'0000, 24},  // 192.0.0, protocols
    IpPrefix{0xC000'0200, 24},  // 192.0.2, documentation
    IpPrefix{0xC058'6300, 24},  // 192.88.99, relays of 6to4
    IpPrefix{0xC0A8'0000, 16},  // 192.168, private
    IpPrefix{0xC612'0000, 15},  // 198.18, benchmarks
    IpPrefix{0xC633'6400, 24},  // 198.51.100, documentation
    IpPrefix{0xCB00'7100, 24},  // 203.0.113, documentation
    IpPrefix{0xE000'0000, 3},   // multicast, reserved and broadcast
};
constexpr IpPrefix k_global_ipv6{0x2000'0000, 3};
constexpr std::array k_special_ipv6{
    IpPrefix{0x2001'0000, 23},  // protocols, including Teredo
    IpPrefix{0x2001'0DB8, 32},  // documentation
    IpPrefix{0x2002'0000, 16},  // 6to4
    IpPrefix{0x3FFF'0000, 20},  // documentation
};

IpAddress ip_of(const in_addr& address) { return {0, 0, k_mapped_word, base::u32be(&address)}; }

IpAddress ip_of(const in6_addr& address) {
  IpAddress words{};
  for (std::size_t at = 0; at < words.size(); ++at) {
    words[at] = base::u32be(&address.s6_addr[at * sizeof(std::uint32_t)]);
  }
  return words;
}

// Like a resolver, it also reads "127.1" and "0x7f000001".
std::optional<IpAddress> parse_ip(const std::string& host) {
  if (in_addr four{}; ::inet_aton(host.c_str(), &four) != 0) {
    return ip_of(four);
  }
  if (in6_addr six{}; ::inet_pton(AF_INET6, host.c_str(), &six) == 1) {
    return ip_of(six);
  }
  return std::nullopt;
}

bool is_ipv4(const IpAddress& ip) { return ip[0] == 0 && ip[1] == 0 && ip[2] == k_mapped_word; }

bool is_public_ip(const IpAddress& ip) {
  if (is_ipv4(ip) || (ip[0] == k_nat64_word && ip[1] == 0 && ip[2] == 0)) {
    return std::ranges::none_of(k_special_ipv4, [&](IpPrefix one) { return one.includes(ip[3]); });
  }
  return k_global_ipv6.includes(ip[0]) &&
         std::ranges::none_of(k_special_ipv6, [&](IpPrefix one) { return one.includes(ip[0]); });
}

// libcurl decodes escapes in a host, and would then connect to another one than was judged.
std::optional<RemoteAddress> parse_plain_origin(const std::string& origin) {
  const auto address = RemoteAddress::parse(origin);
  if (!address || address->origin != origin || origin.contains('%')) {
    return std::nullopt;
  }
  return *address;
}

std::optional<RemoteAddress> address_of_proxy(std::string_view proxy) {
  if (const std::size_t scheme = proxy.find("://"); scheme != proxy.npos) {
    proxy.remove_prefix(scheme + 3);
  }
  proxy.remove_prefix(proxy.rfind('@') + 1);
  return parse_plain_origin("http://" + std::string(proxy.substr(0, proxy.find('/'))));
}

std::unexpected<Error> distrust(const std::string& origin, std::string_view why) {
  return fail(ErrorCode::unsupported, k_untrusted_host_reason,
              base::format("{}; name it with --trust-host to allow that", why), origin);
}

}  // namespace

std::string canonical_host(std::string_view host) {
  std::string name(host.substr(0, host.find_last_not_of('.') + 1));
  std::ranges::transform(name, name.begin(), ascii_lower);
  return name;
}

bool is_host_pattern(const std::string& text) {
  return parse_plain_origin("http://" + text).has_value();
}

bool is_this_machine(std::string_view host) {
  const std::string name = canonical_host(host);
  const std::optional<IpAddress> ip = parse_ip(name);
  if (!ip) {
    return name == "localhost" || name.ends_with(".localhost");
  }
  if (is_ipv4(*ip)) {
    return ip->back() == 0 || k_ipv4_loopback.includes(ip->back());
  }
  return *ip == IpAddress{} || *ip == IpAddress{0, 0, 0, 1};
}

bool is_public(const sockaddr& address) {
  if (address.sa_family == AF_INET) {
    return is_public_ip(ip_of(reinterpret_cast<const sockaddr_in&>(address).sin_addr));
  }
  return address.sa_family == AF_INET6 &&
         is_public_ip(ip_of(reinterpret_cast<const sockaddr_in6&>(address).sin6_addr));
}

Error private_address_error(const std::string& origin) {
  return distrust(origin, "the host has no public address").error();
}

bool AddressRule::trusts(const RemoteAddress& address) const {
  return std::ranges::any_of(trusted, [&](const std::string& pattern) {
    const auto named = parse_plain_origin("http://" + pattern);
    const bool has_port = pattern.contains(':') && !pattern.ends_with(']');
    return named && canonical_host(named->host) == canonical_host(address.host) &&
           (!has_port || named->port == address.port);
  });
}

Result<AddressRule::Route> AddressRule::judge(const std::string& origin) const {
  const std::optional<RemoteAddress> address = parse_plain_origin(origin);
  if (!address) {
    return fail(ErrorCode::unsupported, k_untrusted_host_reason,
                "the server names an invalid address");
  }
  if (trusts(*address)) {
    return is_this_machine(address->host) ? Route::local : Route::as_usual;
  }
  if (only_trusted) {
    return distrust(origin, "the stream is on loopback, so this host is not asked");
  }
  if (!address->secure()) {
    return distrust(origin, "the host does not use https");
  }
  if (const auto ip = parse_ip(canonical_host(address->host)); ip && !is_public_ip(*ip)) {
    return std::unexpected(private_address_error(origin));
  }
  if (proxy.empty()) {
    return Route::checked;
  }
  if (is_this_machine(address->host)) {
    return std::unexpected(private_address_error(origin));
  }
  if (const auto gate = address_of_proxy(proxy); !gate || !trusts(*gate)) {
    return distrust(origin, "the proxy would connect to an address that Varve cannot check");
  }
  return Route::by_proxy;
}

std::string https_proxy() {
  for (const char* const name : {"https_proxy", "HTTPS_PROXY", "all_proxy", "ALL_PROXY"}) {
    if (const char* const value = std::getenv(name); value != nullptr && *value != '\0') {
      return value;
    }
  }
  return {};
}

}  // namespace varve::serve
