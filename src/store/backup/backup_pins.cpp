// SPDX-License-Identifier: MIT OR Apache-2.0
#include "store/backup/backup_pins.hpp"

#include <cerrno>
#include <utility>

#include "engine/backup/copy_catalogue.hpp"
#include "io/join.hpp"

namespace varve::store {

bool BackupPins::pin(const std::string& place) {
  if (place.empty() || catalogues_.contains(place)) {
    return true;
  }
  auto file = files_.open_file(io::join(place, model::k_backup_catalogue_name), io::OpenMode::read);
  if (!file) {
    return file.error().system_errno != ENOENT;
  }
  if (const auto locked = (*file)->lock(io::LockKind::shared); !locked) {
    return locked.error().code != ErrorCode::locked;
  }
  if ((*file)->is_at_path() == false) {
    return false;
  }
  catalogues_.emplace(place, *std::move(file));
  return true;
}

bool is_pinned(io::FileSystem& files, const std::string& place) {
  // NFS grants an exclusive lock only to a writer.
  const auto file =
      files.open_file(io::join(place, model::k_backup_catalogue_name), io::OpenMode::read_write);
  if (!file) {
    return false;
  }
  const auto locked = (*file)->lock(io::LockKind::exclusive);
  return !locked && locked.error().code == ErrorCode::locked;
}

}  // namespace varve::store
