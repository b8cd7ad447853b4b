// SPDX-License-Identifier: MIT OR Apache-2.0
#include "jss/lexicon/other_versions.hpp"

#include <algorithm>
#include <set>
#include <string_view>
#include <utility>

#include "jss/lexicon/rules.hpp"

namespace varve::jss {

namespace {

bool has_several_versions(const LexiconDocuments& documents) {
  std::map<std::string_view, std::string_view> texts;
  return std::ranges::any_of(documents, [&](const LexiconDocument& document) {
    return texts.emplace(document.id, document.json).first->second != document.json;
  });
}

}  // namespace

Result<VersionsByType> read_other_versions(std::span<const LexiconPath> paths,
                                           const LexiconDocuments& current) {
  VersionsByType versions;
  for (const LexiconPath& given : paths) {
    LexiconDocuments all;
    VARVE_TRY(parse_lexicon_path(given, all));
    if (all.empty()) {
      return bad_lexicon("--also-valid: this directory has no lexicon", given.path);
    }
    const bool splits = has_several_versions(all);
    std::map<std::string, LexiconDocuments> entries;
    for (const LexiconDocument& document : all) {
      const std::size_t end = splits ? document.path.find('/', given.path.size() + 1) : 0;
      entries[document.path.substr(0, end)].push_back(document);
    }
    for (auto& [entry, documents] : entries) {
      std::set<std::string> own;
      for (const LexiconDocument& document : documents) {
        own.insert(document.id);
      }
      documents.insert(documents.end(), all.begin(), all.end());
      documents.insert(documents.end(), current.begin(), current.end());
      const auto rules = std::make_shared<const Rules>(documents);
      // An earlier shared definition is also a version of each record type that refers to it.
      const auto is_own = [&](const std::string& name) {
        return own.contains(name.substr(0, name.find('#')));
      };
      std::set<std::string_view> seen;
      for (const LexiconDocument& document : documents) {
        if (seen.insert(document.id).second && document.defines_record &&
            std::ranges::any_of(rules->closure(document.id), is_own)) {
          versions[document.id].push_back(rules);
        }
      }
    }
  }
  return versions;
}

}  // namespace varve::jss
