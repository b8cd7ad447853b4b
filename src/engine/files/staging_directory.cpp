// SPDX-License-Identifier: MIT OR Apache-2.0
#include "engine/files/staging_directory.hpp"

#include <algorithm>
#include <cerrno>
#include <cstdint>
#include <utility>
#include <vector>

#include "base/interrupt.hpp"
#include "engine/files/tree_walk.hpp"
#include "io/join.hpp"
#include "io/publish.hpp"

namespace varve::model {

namespace {

// Sorts last, so that an interrupted removal leaves it for the next run to find.
constexpr std::string_view k_staging_lock_name = "~lock";
constexpr std::size_t k_staging_random_bytes = 6;

constexpr std::string_view k_staging_infix = ".varve-partial-";

StagingWatcher g_staging_watcher = nullptr;
bool g_staging_is_watched = false;  // only used with a watcher

// The lock file is created if it is missing, which stops an owner that has not got that far.
bool release_if_abandoned(io::Directory& parent, const std::string& name,
                          const std::string& target) {
  const auto staging = parent.open_directory(name);
  if (!staging) {
    return false;
  }
  const auto lock = (*staging)->open_file(k_staging_lock_name, io::OpenMode::create);
  if (!lock || !(*lock)->lock(io::LockKind::exclusive)) {
    return false;
  }
  const auto note = SwapNote::read(**staging);
  return !note || note->settle(parent, target);
}

void remove_abandoned(io::Directory& parent, const std::string& target) {
  for (const auto& entry : parent.list().value_or(std::vector<io::DirectoryEntry>())) {
    if (!is_staging_directory_name(entry.name)) {
      continue;
    }
    const std::string owner = entry.name.substr(1, entry.name.rfind(k_staging_infix) - 1);
    // Earlier releases staged a `salvage --replace` under the name of the kept original.
    if ((owner == target || owner.starts_with(target + ".before-salvage-")) &&
        release_if_abandoned(parent, entry.name, owner)) {
      remove_tree(parent, entry.name);
    }
  }
}

// A run that was killed before it had staged anything, or after it had published that, leaves at
// most the lock. A run that is starting looks the same until it has the lock, so only a directory
// that is much older than the last change to its parent counts.
bool is_empty_leftover(const io::Directory& parent, const io::Directory& staging) {
  constexpr std::int64_t k_min_age_ns = 60'000'000'000;
  const auto entries = staging.list();
  const auto is_lock = [](const auto& entry) { return entry.name == k_staging_lock_name; };
  if (!entries || !std::ranges::all_of(*entries, is_lock)) {
    return false;
  }
  const auto own = staging.identity();
  const auto around = parent.identity();
  return own && around && own->modified_ns < around->modified_ns - k_min_age_ns;
}

void stop_watching(bool& watched) {
  if (std::exchange(watched, false)) {
    g_staging_watcher(nullptr);
    g_staging_is_watched = false;
  }
}

}  // namespace

void watch_staging(StagingWatcher watcher) { g_staging_watcher = watcher; }

bool is_staging_directory_name(std::string_view name) {
  const std::size_t suffix_bytes = k_staging_infix.size() + 2 * k_staging_random_bytes;
  return name.size() > suffix_bytes && name.starts_with('.') &&
         name.substr(name.size() - suffix_bytes).starts_with(k_staging_infix);
}

void StagingDirectory::clear_abandoned(io::FileSystem& files, const std::string& target) {
  const io::SplitPath split = io::split_path(target);
  if (const auto parent = files.open_directory(split.parent)) {
    remove_abandoned(**parent, split.name);
  }
}

std::vector<std::string> StagingDirectory::clear_abandoned_with(io::FileSystem& files,
                                                                const std::string& parent,
                                                                std::string_view content) {
  std::vector<std::string> stuck;
  const auto home = files.open_directory(parent);
  if (!home) {
    return stuck;
  }
  for (const auto& entry : (*home)->list().value_or(std::vector<io::DirectoryEntry>())) {
    if (!is_staging_directory_name(entry.name)) {
      continue;
    }
    if (const auto staging = (*home)->open_directory(entry.name)) {
      const bool is_wanted =
          (*staging)->identity_of(content).has_value() || is_empty_leftover(**home, **staging);
      if (!is_wanted || !release_if_abandoned(**home, entry.name, {})) {
        continue;
      }
      remove_tree(**home, entry.name);
    }
    if ((*home)->identity_of(entry.name)) {
      stuck.push_back(entry.name);
    }
  }
  return stuck;
}

Result<std::unique_ptr<StagingDirectory>> StagingDirectory::create(io::FileSystem& files,
                                                                   io::Environment& environment,
                                                                   const std::string& target) {
  const io::SplitPath split = io::split_path(target);
  const std::string prefix = '.' + split.name + std::string(k_staging_infix);
  std::unique_ptr<StagingDirectory> out(new StagingDirectory());
  out->target_name_ = split.name;
  VARVE_ASSIGN(out->parent_, files.open_directory(split.parent));
  remove_abandoned(*out->parent_, split.name);
  const std::string name = io::staging_name(environment, prefix, "", k_staging_random_bytes);
  out->path_ = io::join(split.parent, name);
  if (g_staging_watcher != nullptr && !g_staging_is_watched) {
    out->watched_ = g_staging_is_watched = true;
    g_staging_watcher(out->path_.c_str());
  }
  auto made = out->parent_->make_directory(name, 0700);
  if (!made && made.error().system_errno == EACCES) {
    made.error().message += "; run as a user who may write to " + split.parent;
  }
  VARVE_TRY(made);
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
  base::best_effort([this] {
    if (!settle()) {
      return;  // the next run needs the note
    }
    lock_.reset();  // NFS cannot remove a directory that contains an open file
    directory_.reset();
    // The second round catches what a transient error left.
    for (int round = 0; round < 2 && !name_.empty(); ++round) {
      remove_tree(*parent_, name_);
    }
  });
  stop_watching(watched_);
}

Result<void> StagingDirectory::move_out(std::string_view name, std::string_view suffix) {
  return directory_->rename_no_replace(name, *parent_, target_name_ + std::string(suffix));
}

Result<void> StagingDirectory::publish(std::string_view name) {
  VARVE_TRY(move_out(name));
  return parent_->sync();
}

Result<void> StagingDirectory::swap_in(const std::string& name, const std::string& aside,
                                       bool keep_old) {
  VARVE_ASSIGN(const io::FileIdentity old, parent_->identity_of(target_name_));
  VARVE_ASSIGN(const io::FileIdentity made, directory_->identity_of(name));
  const SwapNote note{old.inode, made.inode, keep_old, aside};
  VARVE_TRY(note.write(*directory_, *parent_));
  stop_watching(watched_);  // a signal must not remove the note
  swap_ = note;
  auto swapped = note.swap(*directory_, name, *parent_, target_name_);
  if (!swapped) {
    if (!settle()) {
      swapped.error().message += "; run the command again, which completes the clean-up";
    }
    return swapped;
  }
  if (swapped = parent_->sync(); !swapped) {
    swap_.reset();
    swapped.error().message +=
        "; it was replaced, but a crash may undo that, so the old content is kept as " + aside;
  }
  return swapped;
}

Result<void> StagingDirectory::settle() {
  if (swap_) {
    VARVE_TRY(swap_->settle(*parent_, target_name_));
    swap_.reset();
  }
  return {};
}

}  // namespace varve::model
