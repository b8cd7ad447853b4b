// SPDX-License-Identifier: MIT OR Apache-2.0
// Where `record` and `mirror` must not put segments.
#pragma once

#include <cerrno>
#include <string>

#include "cli/open.hpp"
#include "store/backup/backup_directory.hpp"
#include "store/open.hpp"

namespace varve::cli {

// Fails with EEXIST if `path` is inside a store, or stands for the store in a backup. Segments next
// to a backup's catalogue would hide that store from every command. `found` is what `path` names.
inline Result<void> keep_segments_apart(const Session& session, const std::string& path,
                                        const Result<store::Located>& found) {
  if (found && found->path == store::store_in_backup(session.context().files, path)) {
    Error error = fail_errno(EEXIST, "create", path).error();
    error.message = "this is a backup; restore it first, or name another directory";
    return std::unexpected(std::move(error));
  }
  return keep_out_of_stores(session, path);
}

}  // namespace varve::cli
