// SPDX-License-Identifier: MIT OR Apache-2.0
#include "cli/store_entries.hpp"

#include <algorithm>

#include "base/format.hpp"
#include "model/descriptor.hpp"
#include "remote/common/address.hpp"
#include "terminal/style.hpp"

namespace varve::cli {

namespace {

template <class Wanted>
std::vector<std::string> entries_where(const Session& session, const Target& target,
                                       Wanted wanted) {
  const model::FormatDescriptor& format = target.format->descriptor();
  // A format that owns its directory reports every other entry as damage.
  if (format.entries.empty() || format.owns_directory || serve::is_remote(target.path)) {
    return {};
  }
  const auto root = session.context().files.open_directory(target.path);
  const auto entries =
      root ? model::list_store_entries(**root, format.entries) : std::unexpected(root.error());
  std::vector<std::string> paths;
  for (const model::StoreEntry& entry : entries.value_or(std::vector<model::StoreEntry>())) {
    if (wanted(entry)) {
      paths.push_back(entry.path);
    }
  }
  return paths;
}

}  // namespace

std::vector<std::string> unchecked_entries(const Session& session, const Target& target) {
  return entries_where(session, target,
                       [](const model::StoreEntry& entry) { return !entry.checked; });
}

std::vector<std::string> unknown_entries(const Session& session, const Target& target) {
  return entries_where(session, target, [](const model::StoreEntry& entry) {
    return entry.kind == model::EntryKind::unknown;
  });
}

std::string entries_text(const std::vector<std::string>& paths) {
  constexpr std::size_t k_max_named = 8;
  std::string out;
  for (std::size_t i = 0; i < std::min(paths.size(), k_max_named); ++i) {
    out += (i == 0 ? "" : ", ") + terminal::printable(paths[i]);
  }
  return paths.size() > k_max_named
             ? base::format("{} and {} more", out, paths.size() - k_max_named)
             : out;
}

}  // namespace varve::cli
