// SPDX-License-Identifier: MIT OR Apache-2.0
// Which store of a backup a restore reads, and whether it may put that store at its target.
#pragma once

#include <span>
#include <string>

#include "engine/backup/catalogue_check.hpp"
#include "store/backup/restore.hpp"

namespace varve::store {

struct RestoreSource {
  std::string directory;           // of backup.json
  std::string store;               // in that directory; the tenant, if one was named
  model::Catalogue catalogue;      // as if `store` alone had been backed up
  const Format* format = nullptr;  // never null
};

// `backup` is as in RestoreRequest. ErrorCode::not_a_store if it has no catalogue.
Result<RestoreSource> find_restore_source(std::span<const Format* const> formats,
                                          io::FileSystem& files, const std::string& backup);

// Returns whether the target is a store that is to be replaced. `parent` is the directory above it.
// Except in a dry run, this first settles a swap that was killed there.
Result<bool> check_restore_target(std::span<const Format* const> formats, io::FileSystem& files,
                                  const RestoreSource& source, const io::Directory& parent,
                                  const RestoreRequest& request);

}  // namespace varve::store
