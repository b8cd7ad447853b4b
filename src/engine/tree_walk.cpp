// SPDX-License-Identifier: MIT OR Apache-2.0
#include "engine/tree_walk.hpp"

#include <algorithm>

namespace varve::model {

namespace {

Result<void> walk_below(const io::Directory& directory, const std::string& prefix, int depth,
                        const TreeVisitor& visit) {
  VARVE_ASSIGN(auto entries, directory.list());
  std::ranges::sort(entries, {}, &io::DirectoryEntry::name);
  for (const auto& [name, identity] : entries) {
    VARVE_ASSIGN(const bool descend, visit({prefix + name, name, identity, depth}));
    if (descend && identity.type == io::FileType::directory) {
      VARVE_ASSIGN(const auto below, directory.open_directory(name));
      VARVE_TRY(walk_below(*below, prefix + name + '/', depth + 1, visit));
    }
  }
  return {};
}

}  // namespace

Result<void> walk_tree(const io::Directory& root, const TreeVisitor& visit) {
  return walk_below(root, "", 0, visit);
}

}  // namespace varve::model
