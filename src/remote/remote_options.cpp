// SPDX-License-Identifier: MIT OR Apache-2.0
#include <algorithm>
#include <cstdlib>
#include <filesystem>

#include "base/words.hpp"
#include "model/options.hpp"
#include "remote/address_rule.hpp"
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

bool takes_default_key(const std::string& url, std::string hosts) {
  const auto address =
      RemoteAddress::parse(url.substr(0, url.find_first_of("/?#", url.find("://") + 3)));
  if (!address) {
    return false;
  }
  std::ranges::replace(hosts, ',', ' ');
  // The accounts' servers are below host.bsky.network.
  const std::string host = canonical_host(address->host);
  return is_this_machine(host) || AddressRule{base::split_words(hosts)}.trusts(*address) ||
         (address->secure() && host.starts_with("jetstream") && host.ends_with(".bsky.network") &&
          !host.ends_with(".host.bsky.network"));
}

Result<RemoteOptions> store_options(const std::string& url,
                                    const std::map<std::string, std::string>& options) {
  VARVE_ASSIGN(RemoteOptions remote, remote_options(options));
  const auto file = options.find(k_api_key_file_option);
  const char* const hosts = std::getenv("VARVE_API_KEY_HOSTS");
  if ((file == options.end() || file->second.empty()) &&
      !takes_default_key(url, hosts != nullptr ? hosts : "")) {
    remote.withholds_api_key = !remote.api_key.empty() && !url.starts_with("s3://");
    remote.api_key.clear();
  }
  return remote;
}

}  // namespace varve::serve
