// SPDX-License-Identifier: MIT OR Apache-2.0
// What a client sends before its body: the head, and the headers that have a grammar of their own.
#include "fuzz/require.hpp"
#include "http/byte_answer.hpp"
#include "http/host_policy.hpp"
#include "http/http_date.hpp"
#include "http/http_head.hpp"

namespace {

using namespace varve;
using fuzz::require;

// The end is the same however the bytes arrive.
std::size_t head_end(std::string_view bytes) {
  const std::size_t whole = serve::find_head_end(bytes, 0);
  std::size_t piecewise = 0;
  for (std::size_t at = 0; at < bytes.size() && piecewise == 0; at += 7) {
    piecewise = serve::find_head_end(bytes.substr(0, at + 7), at);
  }
  require(piecewise == whole);
  return whole;
}

void check_ranges(std::string_view header, std::uint64_t size) {
  const auto ranges = serve::parse_ranges(header, size);
  if (!ranges) {
    return;
  }
  std::uint64_t bytes = 0;
  for (const serve::ByteRange& range : *ranges) {
    require(range.first <= range.last && range.last < size);
    bytes += range.last - range.first + 1;
  }
  require(bytes <= size);
}

void check_values(std::string_view value) {
  for (const std::uint64_t size : {std::uint64_t{0}, std::uint64_t{1000}, UINT64_MAX / 64}) {
    check_ranges(value, size);
  }
  if (const auto time = serve::parse_http_date(std::string(value))) {
    require(serve::http_date(*time) == value);
  }
  static const serve::HostPolicy k_policy("127.0.0.1", {"archive.example"});
  (void)k_policy.allows(value);
  require(serve::host_name(value).size() <= value.size());
  (void)serve::HostPolicy::same_origin(value, "archive.example:80");
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const std::string_view bytes = fuzz::text_of(data, size);
  check_values(bytes);
  const std::size_t end = head_end(bytes);
  if (end == 0 || end == std::string_view::npos) {
    return 0;
  }
  const auto head = serve::parse_head(bytes.substr(0, end));
  if (!head) {
    require(head.error().status >= 400 && !head.error().message.empty());
    return 0;
  }
  require(head->request.path.starts_with('/'));
  require(!head->chunked || head->content_length == 0);
  for (const auto& [name, value] : head->request.headers) {
    require(!name.empty() && value.find_first_of("\r\n") == std::string::npos);
    check_values(value);
  }
  return 0;
}
