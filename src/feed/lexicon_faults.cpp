// SPDX-License-Identifier: MIT OR Apache-2.0
#include "feed/lexicon_faults.hpp"

#include <algorithm>
#include <set>
#include <string>
#include <string_view>

#include "base/format.hpp"
#include "jss/lexicon/table_versions.hpp"
#include "jss/lexicon/validator.hpp"
#include "model/bluesky_types.hpp"

namespace varve::feed {

namespace {

std::string lexicon_id_of(const std::string& definition) {
  return definition.substr(0, definition.find('#'));
}

// "org.example" for "org.example.feed.post".
std::string_view namespace_of(std::string_view id) {
  return id.substr(0, id.find('.', id.find('.') + 1));
}

std::optional<Error> find_second_version(const jss::TableCatalog& catalog, const std::string& type,
                                         const std::string& id) {
  const jss::LexiconDocument* const first = catalog.rules->document(id);
  for (const jss::LexiconDocument& other : catalog.documents) {
    if (first == nullptr || other.id != id || other.json == first->json) {
      continue;
    }
    jss::LexiconDocuments swapped = catalog.documents;
    swapped.insert(swapped.begin(), other);
    if (jss::rules_effects(jss::Rules(swapped), type) != jss::rules_effects(*catalog.rules, type)) {
      return jss::bad_lexicon(
                 base::format("{} and {} define {} differently; remove one of them, or name the "
                              "earlier version with --also-valid",
                              first->path, other.path, id),
                 "")
          .error();
    }
  }
  return std::nullopt;
}

}  // namespace

std::optional<Error> find_lexicon_fault(const jss::TableCatalog& catalog,
                                        const serve::NameSet& types) {
  for (const std::string& type : types.names) {
    // Any other type has the rules of an earlier version, which cannot be corrected.
    if (catalog.find(type)->rules != catalog.rules) {
      continue;
    }
    for (const std::string& name : catalog.rules->closure(type)) {
      const std::string id = lexicon_id_of(name);
      if (auto fault = find_second_version(catalog, type, id)) {
        return fault;
      }
      if (catalog.rules->find(name) == nullptr && !model::is_bluesky_type(id) &&
          namespace_of(id) == namespace_of(type)) {
        return jss::bad_lexicon(
                   base::format("no lexicon defines {}, so that part of {} cannot be "
                                "checked; add the lexicon {}, or correct the reference",
                                name, type, id),
                   "")
            .error();
      }
    }
  }
  return std::nullopt;
}

jss::LexiconPath stored_lexicons(const jss::TableCatalog& catalog,
                                 const database::TypeDefinitions& stored) {
  jss::LexiconPath path{"the stored lexicons"};
  std::set<std::string> ids;
  for (const auto& [type, text] : stored) {
    const jss::RuleVersions versions = jss::parse_versions(type, text);
    if (versions.empty() || catalog.rules->document(type) == nullptr) {
      continue;
    }
    for (const std::string& name : versions.front()->closure(type)) {
      const jss::LexiconDocument* const document = versions.front()->document(lexicon_id_of(name));
      if (document != nullptr && ids.insert(document->id).second) {
        path.files.push_back({"the stored lexicon " + document->id, document->json});
      }
    }
  }
  return path;
}

}  // namespace varve::feed
