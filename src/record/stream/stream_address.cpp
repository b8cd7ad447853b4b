// SPDX-License-Identifier: MIT OR Apache-2.0
#include "record/stream/stream_address.hpp"

#include <algorithm>
#include <utility>

#include "base/whole_number.hpp"

namespace varve::serve {

namespace {

constexpr std::string_view k_v2_stream_path = "/xrpc/network.bsky.jetstream.subscribeEvents";
constexpr std::string_view k_v1_stream_path = "/subscribe";

std::string percent_decoded(std::string_view text) {
  std::string out;
  for (std::size_t at = 0; at < text.size(); ++at) {
    const auto byte = text[at] == '%' && at + 2 < text.size()
                          ? base::whole_number<std::uint8_t>(text.substr(at + 1, 2), 16)
                          : std::nullopt;
    out += byte ? static_cast<char>(*byte) : text[at];
    at += byte ? 2 : 0;
  }
  return out;
}

Result<void> take_url_parameter(std::string_view name, std::string value, RecordOptions& options) {
  const auto cursor = base::whole_number<std::int64_t>(value);
  if (name == "dids" || name == "wantedDids") {
    options.filters.push_back({"did", std::move(value)});
  } else if (name == "collections" || name == "wantedCollections") {
    options.filters.push_back({"collection", std::move(value)});
  } else if (name == "kinds") {
    options.filters.push_back({"kind", std::move(value)});
  } else if (name == "cursor" && cursor && *cursor >= 0 && options.from.empty()) {
    options.from = RecordStart::of_cursor(static_cast<std::uint64_t>(*cursor));
  } else if (name == "compress" || name == "zstdDictionary") {
    options.compress = value != "false";
  } else {
    return fail(ErrorCode::invalid_argument, "usage",
                "cannot use the parameter \"" + std::string(name) +
                    "\" of the URL; remove it, and use --from, --did or --collection");
  }
  return {};
}

}  // namespace

Result<StreamAddress> StreamAddress::parse(const std::string& url, RecordOptions& options) {
  const std::size_t question = std::min(url.find('?'), url.size());
  std::string server = url.substr(0, question);
  if (server.starts_with("ws://") || server.starts_with("wss://")) {
    server.replace(0, 2, "http");
  }
  if (!server.starts_with("http://") && !server.starts_with("https://")) {
    return fail(ErrorCode::invalid_argument, "usage",
                "the first operand must be a server, http(s)://HOST[:PORT], or a stream, "
                "ws(s)://HOST[:PORT]/subscribe",
                shown_address(url));
  }
  StreamAddress out;
  VARVE_ASSIGN(out.server, RemoteAddress::parse(server));
  if (!out.server.segment.empty()) {
    return fail(ErrorCode::invalid_argument, "usage",
                "the URL names a segment; use the server's base address", server);
  }
  std::string& path = out.server.base_path;
  out.legacy = path.ends_with(k_v1_stream_path);
  out.version_given = out.legacy || path.ends_with(k_v2_stream_path);
  if (out.version_given) {
    path.resize(path.size() - (out.legacy ? k_v1_stream_path : k_v2_stream_path).size());
  }
  for (std::size_t at = question + 1; at < url.size();) {
    const std::string_view pair = std::string_view(url).substr(at, url.find('&', at) - at);
    at += pair.size() + 1;
    const std::string_view name = pair.substr(0, pair.find('='));
    if (name.size() + 1 < pair.size()) {
      VARVE_TRY(take_url_parameter(name, percent_decoded(pair.substr(name.size() + 1)), options));
    }
  }
  return out;
}

Result<std::vector<StreamAddress>> StreamAddress::parse_all(const std::vector<std::string>& urls,
                                                            RecordOptions& options) {
  std::vector<StreamAddress> addresses;
  for (const std::string& url : urls) {
    VARVE_ASSIGN(StreamAddress address, parse(url, options));
    addresses.push_back(std::move(address));
  }
  return addresses;
}

WebSocketClient::Request StreamAddress::request(const jss::SnapshotRequest& filter,
                                                std::optional<std::uint64_t> cursor,
                                                std::uint32_t dictionary_id,
                                                std::chrono::milliseconds silence) const {
  std::string target = server.base_path + std::string(legacy ? k_v1_stream_path : k_v2_stream_path);
  char separator = '?';
  const auto add = [&](std::string_view name, const std::vector<std::string>& values) {
    for (const std::string& value : values) {
      target += std::exchange(separator, '&');
      target.append(name).append("=").append(encode_in_query(value));
    }
  };
  if (cursor) {
    add("cursor", {std::to_string(*cursor)});
  }
  add(legacy ? "wantedDids" : "dids", filter.dids);
  add(legacy ? "wantedCollections" : "collections", filter.collections);
  if (!legacy) {
    add("kinds", filter.kinds);
  }
  if (dictionary_id != 0) {
    add(legacy ? "compress" : "zstdDictionary", {legacy ? "true" : std::to_string(dictionary_id)});
  }
  return {std::move(target), legacy ? "" : "xrpc.v1.json", silence, !legacy};
}

std::string StreamAddress::dictionary_target() const {
  // The legacy stream has one fixed dictionary (section 19.3).
  return server.base_path + "/xrpc/network.bsky.jetstream.getZstdDictionary" +
         (legacy ? "?id=1612007021" : "");
}

}  // namespace varve::serve
