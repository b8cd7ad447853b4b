// SPDX-License-Identifier: MIT OR Apache-2.0
#include "remote/common/address.hpp"

#include <algorithm>
#include <cstdlib>

#include "io/secret.hpp"

namespace varve::serve {

namespace {

constexpr std::size_t k_most_key_bytes = 4096;

// What may stand in a header: a key with a line end in it would be a second header.
bool is_plain_key(const std::string& key) {
  return std::ranges::all_of(key, [](char c) { return c > 0x20 && c < 0x7F; });
}

}  // namespace

Result<std::string> read_api_key(const std::string& path) {
  std::string key;
  if (path.empty()) {
    const char* value = std::getenv("VARVE_API_KEY");
    key = value != nullptr ? value : "";
  } else {
    VARVE_ASSIGN(key, io::read_secret(io::posix_file_system(), path, k_most_key_bytes));
  }
  while (key.ends_with('\n') || key.ends_with('\r') || key.ends_with(' ')) {
    key.pop_back();
  }
  if (key.size() >= k_most_key_bytes || !is_plain_key(key) || (key.empty() && !path.empty())) {
    return fail(ErrorCode::invalid_argument, "usage",
                "the API key must be one line of printable ASCII without spaces",
                path.empty() ? "VARVE_API_KEY" : path);
  }
  return key;
}

bool is_remote(std::string_view store) {
  return store.starts_with("http://") || store.starts_with("https://") ||
         store.starts_with("s3://");
}

std::string shown_address(std::string_view url) {
  if (!is_remote(url)) {
    return std::string(url);
  }
  // The key of an object may contain any character.
  std::string out(url.starts_with("s3://") ? url : url.substr(0, url.find_first_of("?#")));
  const std::size_t host = out.find("://") + 3;
  const std::size_t user = out.rfind('@', out.find('/', host));
  return user == std::string::npos ? out : out.erase(host, user + 1 - host);
}

OpenOptions without_remote_options(OpenOptions options) {
  for (const char* const name : {k_api_key_file_option, k_ca_file_option, k_query_option}) {
    options.options.erase(name);
  }
  return options;
}

}  // namespace varve::serve
