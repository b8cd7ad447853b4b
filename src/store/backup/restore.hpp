// SPDX-License-Identifier: MIT OR Apache-2.0
// Makes a store from a backup directory.
//
//   1. Check the target (restore_places.hpp), and the length of every file in the catalogue.
//   2. Copy the store next to the target.
//   3. Read the copy back and compare its SHA-256 sums with the catalogue. Add omitted holes.
//   4. A queue holds the jobs that could run again, and keeps the settings of one that it replaces.
//   5. Swap it in (engine/replace/replace_whole.hpp). A store that returns to its place, or
//      replaces another, gets the journal of its backup with one more event.
#pragma once

#include <functional>
#include <span>
#include <string>
#include <vector>

#include "varve/consequence.hpp"
#include "varve/store.hpp"

namespace varve::model {
class StoreGuard;     // engine/replace/store_guard.hpp
struct StoreEvent;    // engine/replace/store_history.hpp
struct SalvageTrial;  // engine/replace/salvage_trial.hpp
}  // namespace varve::model

namespace varve::store {

struct RestoreRequest {
  std::string backup;  // the directory with backup.json, the store in it, or one of its tenants
  std::string target;  // absent or an empty directory, unless `replace` is set
  bool replace = false;
  WriteRequest write = {};
  // Sees the consequences (model/consequences.hpp) before anything is written. May be empty.
  std::function<void(const Json& detail)> announce = {};
  model::StoreGuard* guard = nullptr;  // of the store to be replaced, if the caller holds it
  // If set, the store is made by this salvage of a damaged backup, whose consequences the caller
  // states. The catalogue's lengths must still match, but a verification replaces its hashes.
  const model::SalvageTrial* salvage = nullptr;
  // As model::DescribeEvent. If it is set, the store gets a journal wherever it is restored.
  std::function<Result<void>(const std::string& staged, model::StoreEvent& event)> describe = {};
};

struct Restored {
  const Format* format = nullptr;
  WriteReport report;  // the detail "original" names a store that was replaced and kept
  std::vector<Consequence> consequences = {};  // as in the detail
  std::string original = {};                   // likewise
  // Why the backup may not belong in the place of the replaced store; empty if nothing shows that.
  std::string doubt = {};
};

// The backup is only read. Errors: ErrorCode::damaged if it differs from its catalogue; EEXIST if
// the target is in the way; ErrorCode::locked if a writer has the store to be replaced.
Result<Restored> restore(std::span<const Format* const> formats, io::FileSystem& files,
                         const RestoreRequest& request);

// As restore(), where `request.backup` is a directory of `backup --into`. Takes the newest backup
// there that was verified and still matches its catalogue; the detail "backup" names it, and
// "warning" the newer ones that were passed over. If the directory has backups of several stores,
// the target's path or name selects one.
Result<Restored> restore_latest(std::span<const Format* const> formats, io::FileSystem& files,
                                RestoreRequest request);

}  // namespace varve::store
