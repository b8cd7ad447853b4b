// SPDX-License-Identifier: MIT OR Apache-2.0
#include <algorithm>

#include "base/whole_number.hpp"
#include "jss/codec/names.hpp"
#include "remote/remote_http.hpp"

namespace varve::serve {

namespace {

constexpr std::size_t k_most_url_bytes = 2048;

bool is_plain(char c) {
  return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || c == '-' ||
         c == '.' || c == '_' || c == '~';
}

// What is wrong with it, or nullptr.
const char* read_authority(RemoteAddress& address) {
  const std::string text = address.authority();
  const bool numeric = text.starts_with('[');  // IPv6
  if (numeric && text.find(']') == std::string::npos) {
    return "the address has an unclosed bracket";
  }
  const std::size_t end = std::min(text.find(numeric ? ']' : ':'), text.size());
  address.host = numeric ? text.substr(1, end - 1) : text.substr(0, end);
  if (address.host.empty()) {
    return "the address names no host";
  }
  const std::string rest = text.substr(numeric ? end + 1 : end);
  if (rest.empty()) {
    address.port = address.secure() ? 443 : 80;
    return nullptr;
  }
  const auto port = base::whole_number<std::uint16_t>(std::string_view(rest).substr(1));
  if (!rest.starts_with(':') || !port || *port == 0) {
    return "the port must be a number from 1 to 65535";
  }
  address.port = *port;
  return nullptr;
}

}  // namespace

Result<RemoteAddress> RemoteAddress::parse(const std::string& url) {
  const auto refuse = [&](const char* why) {
    return fail(ErrorCode::invalid_argument, "usage",
                std::string(why) + "; a remote archive is http://HOST[:PORT][/PATH]",
                shown_address(url));
  };
  if (!is_remote(url) || url.starts_with("s3://") || url.size() > k_most_url_bytes) {
    return refuse("this is not an http(s) address");
  }
  if (!std::ranges::all_of(url, [](char c) {
        return is_plain(c) || std::string_view(":/[]%").find(c) != std::string_view::npos;
      })) {
    return refuse("an address has no user name, query, fragment or spaces");
  }
  const std::size_t host = url.find("://") + 3;
  const std::size_t path = std::min(url.find('/', host), url.size());
  RemoteAddress out;
  out.origin = url.substr(0, path);
  if (const char* const fault = read_authority(out)) {
    return refuse(fault);
  }
  out.base_path = url.substr(path);
  while (out.base_path.ends_with('/')) {
    out.base_path.pop_back();
  }
  const std::size_t last = out.base_path.rfind('/');
  if (last != std::string::npos && jss::segment_number(out.base_path.substr(last + 1))) {
    out.segment = out.base_path.substr(last + 1);
    out.base_path.resize(last);
  }
  return out;
}

std::string encode_in_query(std::string_view text) {
  constexpr std::string_view k_digits = "0123456789ABCDEF";
  std::string out;
  for (const char c : text) {
    if (is_plain(c)) {
      out += c;
    } else {
      const auto byte = static_cast<unsigned char>(c);
      out += {'%', k_digits[byte >> 4], k_digits[byte & 15]};
    }
  }
  return out;
}

}  // namespace varve::serve
