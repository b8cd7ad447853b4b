// SPDX-License-Identifier: MIT OR Apache-2.0
#pragma once

#include <string>
#include <string_view>

#include "cli/arguments.hpp"
#include "http/http_server.hpp"

namespace varve::cli {

// Reads the value of an option that says where to listen: "8480", "127.0.0.1:8480" or "[::1]:0".
inline Result<void> read_listen_address(const std::string& option, std::string_view text,
                                        serve::HttpServerOptions& out) {
  const std::size_t colon = text.rfind(':');
  const std::string_view port = colon == std::string_view::npos ? text : text.substr(colon + 1);
  std::string_view host = colon == std::string_view::npos ? "" : text.substr(0, colon);
  if (host.starts_with('[') && host.ends_with(']')) {
    host = host.substr(1, host.size() - 2);
  }
  const auto parsed = parse_count(option, port);
  if (!parsed) {
    return fail(ErrorCode::invalid_argument, option,
                "--" + option + " '" + std::string(text) + "': expected PORT or ADDR:PORT");
  }
  const std::uint64_t number = *parsed;
  if (number > 65535) {
    return fail(ErrorCode::invalid_argument, option,
                "--" + option + ": the port must be at most 65535");
  }
  out.port = static_cast<std::uint16_t>(number);
  if (!host.empty()) {
    out.address = host;
  }
  return {};
}

}  // namespace varve::cli
