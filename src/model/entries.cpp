// SPDX-License-Identifier: MIT OR Apache-2.0
#include "model/entries.hpp"

#include <fnmatch.h>

#include <algorithm>

namespace varve::model {

namespace {

// A nested store may contain one of its own, so the rules alone do not bound the depth.
constexpr int k_max_entry_depth = 8;

bool has_listed_entries(const EntryRule& rule) {
  return rule.scope == EntryRule::folder || rule.scope == EntryRule::store;
}

Result<void> add_entries(const io::Directory& directory, const std::string& prefix, int depth,
                         EntryRules rules, std::vector<StoreEntry>& out) {
  VARVE_ASSIGN(auto entries, directory.list());
  std::ranges::sort(entries, {}, &io::DirectoryEntry::name);
  for (const auto& [name, identity] : entries) {
    const std::string path = prefix + name;
    const EntryRule* rule = rule_for(rules, path);
    const bool is_directory = identity.type == io::FileType::directory;
    if (rule != nullptr && has_listed_entries(*rule) && is_directory && depth < k_max_entry_depth) {
      const auto below = directory.open_directory(name);
      if (below && add_entries(**below, path + '/', depth + 1, rules, out)) {
        continue;
      }
    }
    out.push_back({path, rule != nullptr ? rule->kind : EntryKind::unknown,
                   rule != nullptr && rule->scope == EntryRule::checked, is_directory});
  }
  return {};
}

}  // namespace

const EntryRule* rule_for(EntryRules rules, const std::string& path) {
  for (const EntryRule& rule : rules) {
    const auto depth = std::ranges::count(std::string_view(rule.pattern), '/');
    std::size_t end = path.find('/');
    for (auto level = depth; level > 0 && end != std::string::npos; --level) {
      end = path.find('/', end + 1);
    }
    if (::fnmatch(rule.pattern, path.substr(0, end).c_str(), FNM_PATHNAME) != 0) {
      continue;
    }
    if (end == std::string::npos || !has_listed_entries(rule)) {
      return &rule;
    }
    if (rule.scope == EntryRule::store) {
      return rule_for(rules, path.substr(end + 1));
    }
  }
  return nullptr;
}

EntryKind kind_of(EntryRules rules, const std::string& path) {
  const EntryRule* rule = rule_for(rules, path);
  return rule != nullptr ? rule->kind : EntryKind::unknown;
}

Result<std::vector<StoreEntry>> list_store_entries(const io::Directory& root, EntryRules rules) {
  std::vector<StoreEntry> out;
  VARVE_TRY(add_entries(root, "", 0, rules, out));
  return out;
}

}  // namespace varve::model
