// SPDX-License-Identifier: MIT OR Apache-2.0
#include "feed/app_defaults.hpp"

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "base/ensure.hpp"
#include "model/bluesky_types.hpp"
#include "record/stream/stream_address.hpp"
#include "remote/address_rule.hpp"

namespace varve::feed {

Result<void> apply_app_defaults(FeedOptions& options) {
  if (!options.is_app) {
    return {};
  }
  serve::RecordOptions& record = options.record;
  VARVE_ENSURE(record.accounts.has_value());
  serve::RecordOptions unused = record;
  VARVE_ASSIGN(const auto streams, serve::StreamAddress::parse_all(options.urls, unused));
  const bool is_on_loopback = std::ranges::any_of(streams, [](const serve::StreamAddress& stream) {
    return serve::is_this_machine(stream.server.host);
  });
  const bool lacks_directory = is_on_loopback && record.accounts->plc.empty();
  std::vector<std::string> own;
  for (const std::string& name : options.asked.collections.names) {
    // No relay lists the accounts of a prefix.
    if (!model::is_bluesky_type(name) && !name.ends_with('*')) {
      own.push_back(name);
    }
  }
  options.wants_authors = !lacks_directory && !own.empty();
  if (lacks_directory) {
    record.notify(std::string("the stream is on loopback, so --app skips ") +
                  (record.history ? "" : "the history and ") +
                  "the table authors; pass --plc to name a directory");
  }
  if (options.wants_authors && is_on_loopback && record.accounts->handle_resolver.empty()) {
    record.notify(
        "the stream is on loopback, so the authors get no handles; pass --handle-resolver");
  }
  if (!record.history && options.wants_authors) {
    record.history = true;
    record.listed_collections = std::move(own);
  } else if (!record.history) {
    record.accounts.reset();
  }
  return {};
}

}  // namespace varve::feed
