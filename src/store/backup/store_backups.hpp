// SPDX-License-Identifier: MIT OR Apache-2.0
// The backups that a repair can use, and what each has to do with the store as it is now.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "engine/backup/shared_history.hpp"
#include "engine/replace/store_history.hpp"
#include "varve/store.hpp"

namespace varve::store {

// A store's file or directory, as a backup has seen it.
struct SeenFiles {
  std::uint64_t birth = 0;  // see io::birth_of()
  std::uint64_t seen_us = 0;

  // Whether they are different files, and each existed when the other was seen. Neither can then
  // have replaced the other, so they are two stores, such as those of two hosts.
  bool coexisted_with(const SeenFiles& other) const;
};

// The warning for a backup whose files coexisted with those of the backup `other`.
std::string two_stores_warning(const std::string& other);

struct StoreBackup {
  std::string path;              // of the copied store; also what RestoreRequest::backup takes
  bool verified = true;          // false if `backup --into` found it damaged
  std::uint64_t created_us = 0;  // 0 for a plain copy, which has no catalogue
  model::BackupId id = 0;
  model::Changes changes = {};   // of the store, since this backup
  bool is_of_this_path = false;  // its catalogue says that it was made from the store's path
  // Set by a repair: what the store lacks of it now, the operator has given up.
  bool is_given_up = false;
  std::optional<std::string> origin = {};  // see Catalogue; unset for a tenant or a plain copy
  SeenFiles seen = {};
  std::string place = {};  // the directory with its catalogue; empty for a plain copy

  bool can_be_restored() const { return verified && created_us != 0; }
  // Whether a repair may restore it although the operator has not named it.
  bool may_be_chosen() const { return can_be_restored() && !changes.is_abandoned; }
};

// The copies of `store` at `place`, the newest first. `place` is a directory of backups, one backup
// or a plain copy. Reads only catalogues and the store's journal, and leaves out a backup whose
// catalogue it cannot read. ErrorCode::not_a_store if there is none of this store.
Result<std::vector<StoreBackup>> backups_of(const Format& format, io::FileSystem& files,
                                            const std::string& store, const std::string& place);

// The same facts for the one copied store at `copy`.
Result<StoreBackup> backup_at(const Format& format, io::FileSystem& files, const std::string& store,
                              const std::string& copy);

// See model::kinship_of(); a document is compared by its pages. The answer is `unknown` if damage
// keeps either from opening.
Result<model::Kinship> kinship_of(const Format& format, io::FileSystem& files,
                                  const std::string& store, const StoreBackup& backup,
                                  const OpenOptions& options);

// Whether a store that verifies is known to lack records of the backup, which no drop, truncation,
// retention or compaction explains. Fails if damage to either leaves the answer open.
Result<bool> has_lost_records(const Format& format, io::FileSystem& files, const std::string& store,
                              const StoreBackup& backup, const OpenOptions& options);

}  // namespace varve::store
