// SPDX-License-Identifier: MIT OR Apache-2.0
// Keeps pruning away from the backups that a repair or a restore has chosen. A pin is a shared lock
// on the backup's catalogue, so it changes no file, and ends with its process.
#pragma once

#include <map>
#include <memory>
#include <string>

#include "varve/file_system.hpp"

namespace varve::store {

// Its pins end with the object. `files` outlives it.
class BackupPins {
 public:
  explicit BackupPins(io::FileSystem& files) : files_(files) {}

  // `place` is the directory with the catalogue. False if pruning is removing that backup, or has
  // removed it. Any other failure only leaves it without a pin, as on a file system without locks.
  bool pin(const std::string& place);

 private:
  io::FileSystem& files_;
  std::map<std::string, std::unique_ptr<io::File>> catalogues_;  // by place
};

// Whether any process has pinned the backup at `place`. The caller's lock ends before it returns,
// since SMB cannot rename a directory with an open file.
bool is_pinned(io::FileSystem& files, const std::string& place);

}  // namespace varve::store
