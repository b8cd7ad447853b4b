// SPDX-License-Identifier: MIT OR Apache-2.0
#include <algorithm>
#include <cstdlib>
#include <filesystem>

#include "io/secret.hpp"
#include "model/options.hpp"
#include "remote/remote_view.hpp"
#include "varve/file_system.hpp"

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

Result<RemoteOptions> remote_options(const std::map<std::string, std::string>& options) {
  const auto value = [&](const char* name) {
    const auto found = options.find(name);
    return found == options.end() ? std::string() : found->second;
  };
  RemoteOptions remote;
  VARVE_ASSIGN(remote.api_key, read_api_key(value(k_api_key_file_option)));
  remote.ca_file = value(k_ca_file_option);
  if (!remote.ca_file.empty()) {
    // Said now, and not as a failure of the network.
    VARVE_TRY(io::posix_file_system().open_file(remote.ca_file, io::OpenMode::read));
    // libcurl reads it for each connection, perhaps after a chdir.
    std::error_code failure;
    const std::filesystem::path absolute = std::filesystem::absolute(remote.ca_file, failure);
    remote.ca_file = failure ? remote.ca_file : absolute.string();
  }
  if (const char* const text = std::getenv("VARVE_MAX_WAIT"); text != nullptr && *text != '\0') {
    const auto wait_ms = model::parse_duration_ms("max-wait", text, std::chrono::seconds(1));
    if (!wait_ms || *wait_ms / 1000 > UINT32_MAX) {
      return fail(ErrorCode::invalid_argument, "usage",
                  "the value must be a number of seconds, or a duration such as 10m",
                  "VARVE_MAX_WAIT");
    }
    remote.max_wait = std::chrono::seconds(*wait_ms / 1000);
  }
  return remote;
}

OpenOptions without_remote_options(OpenOptions options) {
  for (const char* const name : {k_api_key_file_option, k_ca_file_option, k_query_option}) {
    options.options.erase(name);
  }
  return options;
}

}  // namespace varve::serve
