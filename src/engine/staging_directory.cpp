// SPDX-License-Identifier: MIT OR Apache-2.0
#include "engine/staging_directory.hpp"

#include <vector>

#include "engine/tree_walk.hpp"
#include "io/join.hpp"
#include "io/publish.hpp"

namespace varve::model {

namespace {

// Sorts last, so that an interrupted removal leaves it for the next run to find.
constexpr std::string_view k_staging_lock_name = "~lock";
constexpr std::size_t k_staging_random_bytes = 6;

StagingWatcher g_staging_watcher = nullptr;

void tell_watcher(const char* path) {
  if (g_staging_watcher != nullptr) {
    g_staging_watcher(path);
  }
}

// Without a lock file that can be taken, nothing shows that the directory's owner has ended.
bool is_abandoned(const io::Directory& parent, const std::string& name) {
  const auto lock =
      open_file_below(parent, io::join(name, k_staging_lock_name), io::OpenMode::read_write);
  return lock && (*lock)->lock(io::LockKind::exclusive);
}

void remove_abandoned(io::Directory& parent, const std::string& prefix) {
  for (const auto& entry : parent.list().value_or(std::vector<io::DirectoryEntry>())) {
    if (entry.name.starts_with(prefix) &&
        entry.name.size() == prefix.size() + 2 * k_staging_random_bytes &&
        is_abandoned(parent, entry.name)) {
      remove_tree(parent, entry.name);
    }
  }
}

}  // namespace

void watch_staging(StagingWatcher watcher) { g_staging_watcher = watcher; }

Result<std::unique_ptr<StagingDirectory>> StagingDirectory::create(io::FileSystem& files,
                                                                   io::Environment& environment,
                                                                   const std::string& target) {
  const io::SplitPath split = io::split_path(target);
  const std::string prefix = '.' + split.name + ".varve-partial-";
  std::unique_ptr<StagingDirectory> out(new StagingDirectory());
  out->target_name_ = split.name;
  VARVE_ASSIGN(out->parent_, files.open_directory(split.parent));
  remove_abandoned(*out->parent_, prefix);
  const std::string name = io::staging_name(environment, prefix, "", k_staging_random_bytes);
  out->path_ = io::join(split.parent, name);
  tell_watcher(out->path_.c_str());
  VARVE_TRY(out->parent_->make_directory(name, 0700));
  out->name_ = name;
  VARVE_ASSIGN(out->directory_, out->parent_->open_directory(name));
  VARVE_ASSIGN(out->lock_,
               out->directory_->open_file(k_staging_lock_name, io::OpenMode::create_exclusive));
  // A file system without locks is fine: no other run can take this one there either.
  if (const auto taken = out->lock_->lock(io::LockKind::exclusive);
      !taken && taken.error().code == ErrorCode::locked) {
    return std::unexpected(taken.error());
  }
  return out;
}

StagingDirectory::~StagingDirectory() {
  lock_.reset();  // NFS cannot remove a directory that contains an open file
  directory_.reset();
  // The second round catches what a transient error left.
  for (int round = 0; round < 2 && !name_.empty(); ++round) {
    remove_tree(*parent_, name_);
  }
  tell_watcher(nullptr);
}

Result<void> StagingDirectory::move_out(std::string_view name, std::string_view suffix) {
  return directory_->rename_no_replace(name, *parent_, target_name_ + std::string(suffix));
}

Result<void> StagingDirectory::publish(std::string_view name) {
  VARVE_TRY(move_out(name));
  return parent_->sync();
}

}  // namespace varve::model
