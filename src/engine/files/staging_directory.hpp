// SPDX-License-Identifier: MIT OR Apache-2.0
// The hidden directory ".TARGET.varve-partial-HEX" in which a backup or a salvaged store is built.
// An unfinished one is removed in three ways:
//
//   after an error                  by the destructor
//   after SIGINT, SIGTERM, SIGHUP   by the program's signal handler, see watch_staging()
//   after SIGKILL or a power cut    by the next run with the same target, if its lock is free
//
// So nothing that must survive may ever be moved into it.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "engine/files/swap_note.hpp"
#include "varve/file_system.hpp"

namespace varve::model {

// Receives the path of a staging directory before it is created, and null once it is gone; the path
// is valid until then. One that is nested in another is not reported. For programs that make one
// copy at a time. Set it before starting threads.
using StagingWatcher = void (*)(const char* path);
void watch_staging(StagingWatcher watcher);

bool is_staging_directory_name(std::string_view name);

class StagingDirectory {
 public:
  // Removes what killed runs for `target` left, and settles their swaps. Best effort.
  static void clear_abandoned(io::FileSystem& files, const std::string& target);
  // Removes the abandoned staging directories in `parent` that have the entry `content`, whatever
  // their targets. Returns the names of those that it may not open or cannot remove.
  static std::vector<std::string> clear_abandoned_with(io::FileSystem& files,
                                                       const std::string& parent,
                                                       std::string_view content);
  // The parent of `target` must exist.
  static Result<std::unique_ptr<StagingDirectory>> create(io::FileSystem& files,
                                                          io::Environment& environment,
                                                          const std::string& target);
  StagingDirectory(const StagingDirectory&) = delete;
  StagingDirectory& operator=(const StagingDirectory&) = delete;
  // Removes the directory with everything that was not moved out. Best effort.
  ~StagingDirectory();

  io::Directory& directory() { return *directory_; }
  const std::string& path() const { return path_; }

  // Renames the entry `name` to the target's name followed by `suffix`; EEXIST if that exists.
  Result<void> move_out(std::string_view name, std::string_view suffix = {});
  // Moves `name` out as the target itself and makes all moves durable.
  Result<void> publish(std::string_view name);
  // Durably puts `name` in the place of the existing target, which is renamed to `aside`. A failed
  // swap is undone, unless the message says otherwise.
  Result<void> swap_in(const std::string& name, const std::string& aside, bool keep_old);
  // After swap_in(): removes the old content unless it is kept. The destructor does so too.
  Result<void> settle();

 private:
  StagingDirectory() = default;

  std::string target_name_;
  std::string name_;  // empty until the directory exists
  std::string path_;
  std::unique_ptr<io::Directory> parent_;
  std::unique_ptr<io::Directory> directory_;
  std::unique_ptr<io::File> lock_;
  std::optional<SwapNote> swap_;  // until it is settled
  bool watched_ = false;
};

}  // namespace varve::model
