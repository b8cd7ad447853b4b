// SPDX-License-Identifier: MIT OR Apache-2.0
#include "store/backup/opaque_copies.hpp"

#include <algorithm>
#include <iterator>
#include <map>

#include "engine/files/tree_walk.hpp"
#include "engine/other_reading.hpp"
#include "model/descriptor.hpp"

namespace varve::store {

namespace {

using LogLengths = std::map<std::string, std::uint64_t>;  // by the file's path in the store

// Empty for a document, whose writer may shorten its file.
Result<LogLengths> log_lengths(const Format& format, io::FileSystem& files,
                               const std::string& store) {
  LogLengths out;
  if (format.descriptor().entries.empty()) {
    return out;
  }
  VARVE_ASSIGN(const io::FileIdentity identity, files.identity_of(store));
  if (identity.type != io::FileType::directory) {
    return LogLengths{{"", identity.size_bytes}};
  }
  VARVE_ASSIGN(const auto root, files.open_directory(store));
  const auto all = [](const model::TreeEntry&) { return model::Treatment(); };
  VARVE_ASSIGN(const model::TreeSurvey survey,
               model::survey_tree(*root, all, model::Unreadable::leave));
  for (const model::TreeSurvey::Item& item : survey.items) {
    if (item.entry.is_file() &&
        model::kind_of(format.descriptor().entries, item.entry.path) == model::EntryKind::log) {
      out.emplace(item.entry.path, item.entry.identity.size_bytes);
    }
  }
  return out;
}

}  // namespace

Result<model::Succession> compare_opaque_copies(const Format& format, io::FileSystem& files,
                                                const std::string& earlier,
                                                const std::string& later,
                                                Result<model::Succession> by_records) {
  if (!by_records && model::is_inconclusive(by_records.error())) {
    return by_records;
  }
  VARVE_ASSIGN(LogLengths then, log_lengths(format, files, earlier));
  VARVE_ASSIGN(const LogLengths now, log_lengths(format, files, later));
  const bool has_new_file =
      std::ranges::any_of(now, [&then](const auto& file) { return !then.contains(file.first); });
  // An archive's retention and compaction remove and shorten the segments before its last.
  if (format.descriptor().repair.lists_gaps && !then.empty()) {
    then.erase(then.begin(), std::prev(then.end()));
  }
  const bool has_shrunk = std::ranges::any_of(then, [&now](const auto& file) {
    const auto same = now.find(file.first);
    return same == now.end() || same->second < file.second;
  });
  const model::Succession found = by_records ? *by_records : model::Succession::undecided;
  return has_shrunk && !has_new_file ? std::max(found, model::Succession::unexplained) : found;
}

}  // namespace varve::store
