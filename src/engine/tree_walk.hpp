// SPDX-License-Identifier: MIT OR Apache-2.0
// Walks the directory tree of a store.
#pragma once

#include <functional>
#include <string>

#include "varve/file_system.hpp"

namespace varve::model {

// One name below the root of a walk. A link is not followed.
struct TreeEntry {
  std::string path;  // relative to the root, components separated by '/'
  std::string name;  // the last component
  io::FileIdentity identity;
  int depth = 0;  // 0 for an entry of the root
};

// Returns whether to descend into the entry; ignored unless it is a directory.
using TreeVisitor = std::function<Result<bool>(const TreeEntry&)>;

// Visits each entry below `root` in name order, a directory before its contents.
Result<void> walk_tree(const io::Directory& root, const TreeVisitor& visit);

}  // namespace varve::model
