// SPDX-License-Identifier: MIT OR Apache-2.0
// The address of a stream, and the request that subscribes to it (section 19).
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "record/record.hpp"
#include "record/stream/web_socket_client.hpp"
#include "varve/jss_plan.hpp"

namespace varve::serve {

struct StreamAddress {
  RemoteAddress server;        // the base address, which also has the archive's endpoints
  bool legacy = false;         // v1
  bool version_given = false;  // the URL names a stream, not only a server

  // `url` is a base address or that of a stream, with the scheme http(s) or ws(s). The filters,
  // cursor and compression that its query asks for are added to `options`.
  static Result<StreamAddress> parse(const std::string& url, RecordOptions& options);
  static Result<std::vector<StreamAddress>> parse_all(const std::vector<std::string>& urls,
                                                      RecordOptions& options);

  // `dictionary_id` is 0 for an uncompressed stream.
  WebSocketClient::Request request(const jss::SnapshotRequest& filter,
                                   std::optional<std::uint64_t> cursor, std::uint32_t dictionary_id,
                                   std::chrono::milliseconds silence) const;
  // The target that returns the dictionary of this stream.
  std::string dictionary_target() const;
};

}  // namespace varve::serve
