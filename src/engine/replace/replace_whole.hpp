// SPDX-License-Identifier: MIT OR Apache-2.0
// A SafeChange that puts a new file or directory at a path. It is built in a StagingDirectory next
// to the target and swapped in by StagingDirectory::swap_in(). After a crash the path has the old
// content or the complete new one, and the next run removes everything else.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "engine/files/safe_change.hpp"
#include "engine/replace/store_history.hpp"

namespace varve::model {

class StoreGuard;

// What happens to something that is at the target already.
enum class OldTarget : std::uint8_t {
  refuse,  // EEXIST, unless it is an empty directory
  keep,    // renamed to TARGET.before-VERB-TIME
  remove,  // deleted with everything in it, once the new target is durable
};

struct Replacement {
  // Receives the path of the new content, where nothing exists before `build`.
  using Step = std::function<Result<void>(const std::string& staged)>;

  std::string target;  // its parent must exist; a link to a directory stands for that directory
  OldTarget old = OldTarget::refuse;
  std::string_view verb = "replace";  // one word
  Step build = {};                    // must make everything below `staged` durable
  Step verify = {};                   // may be empty
  // The last step that may change the new content; may be empty. `kept` is as in Replaced.
  std::function<Result<void>(const std::string& staged, const std::string& kept)> confirm = {};
  bool dry_run = false;  // only checks the target
  // Set for a store. If its directory cannot be renamed, its contents are replaced
  // (inner_swap.hpp).
  const FormatDescriptor* format = nullptr;
  // If not null, the journal of the new store, which the swap publishes. Its last event is this
  // replacement, which the steps may still describe; it then gets its time, birth and id.
  const std::vector<StoreEvent>* journal = nullptr;
  // If not null, it confirms just before the swap that no writer has changed the old store.
  StoreGuard* guard = nullptr;
};

struct Replaced {
  std::string kept;      // the path of the old content; empty if none was kept
  ChangeOutcome change;  // with OldTarget::remove: every old file, relative to the target
};

// The new target gets the owner and mode of an old directory. Errors besides those of the steps:
// ErrorCode::invalid_argument, reason "replace", before `build`, if the target is a mount point
// and there is no `format`.
Result<Replaced> replace_whole(io::FileSystem& files, io::Environment& environment,
                               const Replacement& replacement);

}  // namespace varve::model
