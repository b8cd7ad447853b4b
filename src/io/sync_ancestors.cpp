// SPDX-License-Identifier: MIT OR Apache-2.0
#include "io/sync_ancestors.hpp"

#include <cerrno>
#include <utility>

namespace varve::io {

Result<void> sync_parent(FileSystem& files, const std::string& path) {
  const auto directory = files.open_directory(split_path(path).parent);
  if (!directory) {
    if (directory.error().system_errno == EACCES || directory.error().system_errno == EPERM) {
      return {};  // not ours to read, so not ours to have made
    }
    return std::unexpected(directory.error());
  }
  // The store's disk may be mounted on a read-only image, which refuses and has nothing to lose.
  auto synced = (*directory)->sync();
  if (!synced && synced.error().system_errno != EINVAL && synced.error().system_errno != EROFS) {
    return synced;
  }
  return {};
}

Result<void> sync_ancestors(FileSystem& files, const std::string& path) {
  std::string at = path;
  while (at != "/" && at != ".") {
    SplitPath split = split_path(at);
    if (split.name == ".." || split.parent == at) {
      break;  // where that leads is not written in the path
    }
    VARVE_TRY(sync_parent(files, at));
    at = std::move(split.parent);
  }
  return {};
}

}  // namespace varve::io
