// SPDX-License-Identifier: MIT OR Apache-2.0
#include "serve/stream_service.hpp"

#include <algorithm>
#include <limits>
#include <utility>

#include "base/whole_number.hpp"
#include "http/answers.hpp"
#include "serve/stream_options.hpp"

namespace varve::serve {

namespace {

// A v2 client may send nothing; a little of what it does send is read to refuse it by name.
constexpr std::size_t k_max_v2_message_bytes = 64 * 1024;

// The bounds of the moment; without look-back everything below the tip is out of reach.
StreamBounds stream_bounds(const StreamTail::View& view, std::chrono::seconds look_back,
                           std::int64_t now_us) {
  StreamBounds out;
  out.next_seq = view.next_seq;
  if (look_back.count() == 0) {
    out.floor = StreamFloor{view.next_seq, std::numeric_limits<std::int64_t>::max()};
  } else {
    const auto back = std::chrono::duration_cast<std::chrono::microseconds>(look_back);
    out.floor = floor_of(view.segments->members(), now_us - back.count());
  }
  return out;
}

}  // namespace

Result<std::unique_ptr<StreamService>> StreamService::open(io::FileSystem& files,
                                                           const std::string& path,
                                                           StreamServiceOptions options) {
  VARVE_ASSIGN(StreamArchive archive, StreamArchive::open(files, path));
  std::unique_ptr<StreamService> out(new StreamService(std::move(archive), std::move(options)));
  VARVE_TRY(out->tail_.start());
  return out;
}

std::vector<WebSocketRoute> StreamService::routes() {
  return {route(StreamVersion::v2, k_stream_v2_path), route(StreamVersion::v1, k_stream_v1_path)};
}

WebSocketRoute StreamService::route(StreamVersion version, std::string path) {
  const bool v2 = version == StreamVersion::v2;
  WebSocketRoute out;
  out.path = std::move(path);
  out.max_message_bytes = v2 ? k_max_v2_message_bytes : k_max_options_bytes;
  out.subprotocol = v2 ? "xrpc.v1.json" : "";
  out.accept = [this, version](const HttpRequest& request) { return accept(version, request); };
  out.add_headers = [this](HttpResponse& answer) {
    answer.headers.emplace_back(k_next_seq_header, std::to_string(tail_.next_seq()));
  };
  return out;
}

std::variant<HttpResponse, WebSocketSession> StreamService::accept(StreamVersion version,
                                                                   const HttpRequest& request) {
  StreamCounters& counters = counters_[static_cast<std::size_t>(version)];
  const auto refuse = [&](int status, const std::string& error, const std::string& message) {
    ++counters.refused;
    return error_answer(status, error, message);
  };
  auto wanted = parse_stream_request(version, request, options_.dictionaries);
  if (!wanted) {
    return refuse(400, wanted.error().error, wanted.error().message);
  }
  // Looked at once, so that the tip is that of the moment when the client came.
  const auto view = tail_.look_now();
  if (!view) {
    return refuse(500, "InternalServerError", "the archive cannot be read");
  }
  const std::int64_t now_us = options_.environment->now_us();
  StreamBounds bounds = stream_bounds(*view, options_.look_back, now_us);
  // In a filtered feed, the numbers between a removed segment and the first row were never used.
  if (bounds.floor && wanted->cursor && std::cmp_less(*wanted->cursor, bounds.floor->seq)) {
    const auto extent = stream_extent(*view->segments->copy());
    if (extent && extent->first != 0 && !extent->segments.empty() &&
        extent->segments.front().first == bounds.floor->seq) {
      bounds.floor->seq = std::min(bounds.floor->seq, extent->first);
    }
  }
  const auto start = start_of(version, wanted->cursor, bounds, now_us);
  if (!start) {
    return refuse(400, start.error().error, start.error().message);
  }
  return WebSocketSession([this, &counters, wanted = *std::move(wanted), start = *start,
                           lineage = view->lineage](WebSocket& socket) {
    StreamSession(tail_, options_.dictionaries, options_.limits, counters, wanted, start, lineage)
        .run(socket);
  });
}

HttpResponse StreamService::dictionary(const HttpRequest& request) const {
  int index = options_.dictionaries.current();
  if (const std::string* text = request.parameter("id")) {
    const auto id = base::whole_number<std::uint64_t>(*text);
    if (!id || *id == 0) {
      return error_answer(400, "InvalidRequest", "id is not a positive integer");
    }
    index = options_.dictionaries.find(*id);
  }
  if (index < 0) {
    return error_answer(404, "DictionaryNotFound",
                        "available dictionaries: " + options_.dictionaries.ids_text());
  }
  const base::ZstdDictionary& found = options_.dictionaries.at(static_cast<std::size_t>(index));
  const std::string id = std::to_string(found.id());
  HttpResponse out;
  out.headers = {{"Content-Type", "application/octet-stream"},
                 {"ETag", "\"zstd-dict-" + id + "\""},
                 {"Cache-Control", "public, max-age=31536000, immutable"},
                 {"X-Zstd-Dictionary-Id", id}};
  out.body.emplace_back(std::string(base::as_text(found.bytes())));
  return out;
}

}  // namespace varve::serve
