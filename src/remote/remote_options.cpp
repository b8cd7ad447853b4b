// SPDX-License-Identifier: MIT OR Apache-2.0
#include <cstdlib>
#include <filesystem>

#include "model/options.hpp"
#include "remote/remote_view.hpp"
#include "varve/file_system.hpp"

namespace varve::serve {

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

}  // namespace varve::serve
