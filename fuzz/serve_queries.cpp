// SPDX-License-Identifier: MIT OR Apache-2.0
// The query of a request, as the streams and the explorer read it; and the messages by which a
// client of the legacy stream changes its filter. The first byte says which.
#include "explorer/record_pages.hpp"
#include "fuzz/require.hpp"
#include "http/http_head.hpp"
#include "serve/stream_cursor.hpp"
#include "serve/stream_options.hpp"

namespace {

using namespace varve;
using fuzz::require;

constexpr std::int64_t k_now_us = 1'700'000'000'000'000;

void check_stream(serve::StreamVersion version, const serve::HttpRequest& request) {
  static const serve::StreamDictionaries k_none;
  const auto wanted = serve::parse_stream_request(version, request, k_none);
  if (!wanted) {
    require(!wanted.error().error.empty() && !wanted.error().message.empty());
    return;
  }
  (void)wanted->filter.rows.wants(1, "did:plc:a", "app.bsky.feed.post");
  serve::StreamBounds bounds;
  bounds.next_seq = 1000;
  bounds.floor = {500, k_now_us - 1'000'000};
  const auto start = serve::start_of(version, wanted->cursor, bounds, k_now_us);
  require(!start || start->seq >= 1);
}

void check_records(const serve::HttpRequest& request) {
  for (const Format* format : formats()) {
    const auto query = serve::parse_record_query(*format, request);
    require(query ? !query->list_key().empty() : query.error().code == ErrorCode::invalid_argument);
  }
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  if (size == 0) {
    return 0;
  }
  const std::string_view text = fuzz::text_of(data + 1, size - 1);
  if ((data[0] & 1) != 0) {
    const auto update = serve::parse_options_update(text);
    require(update || !update.error().empty());
    return 0;
  }
  const auto head =
      serve::parse_head("GET /?" + std::string(text) + " HTTP/1.1\r\nHost: a\r\n\r\n");
  if (head) {
    check_stream(serve::StreamVersion::v1, head->request);
    check_stream(serve::StreamVersion::v2, head->request);
    check_records(head->request);
  }
  return 0;
}
