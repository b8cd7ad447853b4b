// SPDX-License-Identifier: MIT OR Apache-2.0
#include "engine/files/inner_swap.hpp"

#include <algorithm>
#include <cerrno>
#include <tuple>

#include "base/bytes.hpp"
#include "base/ensure.hpp"
#include "engine/files/aside.hpp"
#include "engine/files/staging_directory.hpp"
#include "io/access.hpp"
#include "io/create_or_undo.hpp"
#include "io/join.hpp"
#include "io/take_after.hpp"

namespace varve::model {

namespace {

constexpr std::string_view k_inner_plan_name = "plan";
constexpr std::string_view k_inner_old_name = "old";
constexpr std::string_view k_inner_ready_name = "ready";
constexpr std::size_t k_max_inner_plan_bytes = 512;

bool is_lock_file(const io::DirectoryEntry& entry) {
  return entry.identity.type == io::FileType::regular && entry.name.ends_with(".lock");
}

bool stays_in_store(const io::DirectoryEntry& entry) {
  return io::is_lost_and_found(entry) || is_lock_file(entry) || entry.name == k_inner_swap_name ||
         is_inner_staging(entry.name) || is_inner_original(entry.name);
}

Result<bool> has_name(const io::Directory& directory, std::string_view name) {
  const auto found = directory.identity_of(name);
  if (!found && found.error().system_errno != ENOENT) {
    return std::unexpected(found.error());
  }
  return found.has_value();
}

// Overwrites nothing: an engine that was started after a crash may have made the same name again.
Result<void> move_to_free_name(io::Directory& from, std::string_view name, io::Directory& to,
                               std::string to_name) {
  for (;; to_name += '~') {
    VARVE_ASSIGN(const bool taken, has_name(to, to_name));
    if (!taken) {
      return from.rename(name, to, to_name);
    }
  }
}

Result<void> sync_move(io::Directory& from, io::Directory& to) {
  VARVE_TRY(to.sync());
  return from.sync();
}

Result<void> give_to_store(io::Directory& saved, const io::Directory& store) {
  VARVE_ASSIGN(const auto entries, saved.list());
  for (const io::DirectoryEntry& entry : entries) {
    if (entry.identity.type == io::FileType::directory) {
      VARVE_ASSIGN(const auto below, saved.open_directory(entry.name));
      VARVE_TRY(give_to_store(*below, store));
    } else {
      VARVE_ASSIGN(const auto file, saved.open_file(entry.name, io::OpenMode::read));
      VARVE_TRY(io::take_after(*file, store, {}, io::MadeFor::reading));
    }
  }
  return io::take_after(saved, store);
}

Result<void> move_old_out(io::Directory& store, io::Directory& work) {
  VARVE_ASSIGN(const auto old, work.open_directory(k_inner_old_name));
  VARVE_ASSIGN(const auto entries, store.list());
  for (const io::DirectoryEntry& entry : entries) {
    if (!stays_in_store(entry)) {
      VARVE_TRY(move_to_free_name(store, entry.name, *old, entry.name));
    } else if (is_lock_file(entry) &&
               !old->identity_of(entry.name)) {  // the original needs one too
      VARVE_ASSIGN(const auto lock, old->open_file(entry.name, io::OpenMode::create));
      VARVE_TRY(io::take_after(*lock, store, entry.name, io::MadeFor::writing));
    }
  }
  VARVE_TRY(sync_move(store, *old));
  VARVE_TRY(work.rename_under_lock(k_inner_new_name, k_inner_ready_name));
  return work.sync();
}

std::string saved_bytes_name() {
  return std::string(k_inner_new_name).append(k_lost_and_found_suffix);
}

Result<void> move_new_in(io::Directory& store, io::Directory& work) {
  VARVE_ASSIGN(const auto old, work.open_directory(k_inner_old_name));
  VARVE_ASSIGN(const auto ready, work.open_directory(k_inner_ready_name));
  VARVE_ASSIGN(const auto entries, ready->list());
  for (const io::DirectoryEntry& entry : entries) {
    VARVE_ASSIGN(const bool taken, has_name(store, entry.name));
    if (io::is_lost_and_found(entry)) {
      VARVE_TRY(ready->rename(entry.name, work, saved_bytes_name()));
    } else if (taken && is_lock_file(entry)) {
      VARVE_TRY(ready->remove_file(entry.name));
    } else {
      if (taken) {
        VARVE_TRY(move_to_free_name(store, entry.name, *old, entry.name));
        VARVE_TRY(sync_move(store, *old));
      }
      VARVE_TRY(ready->rename(entry.name, store, entry.name));
    }
  }
  VARVE_TRY(work.sync());
  VARVE_TRY(sync_move(*ready, store));
  VARVE_TRY(work.remove_directory(k_inner_ready_name));
  return work.sync();
}

// Earlier originals in `folder` have moved out with it. They return, so that originals never nest.
Result<void> return_earlier_originals(const io::Directory& work, const std::string& folder,
                                      io::Directory& shelf) {
  const auto earlier = open_directory_below(work, io::join(std::string(k_inner_old_name), folder));
  if (!earlier) {
    return {};
  }
  VARVE_ASSIGN(const auto entries, (*earlier)->list());
  for (const io::DirectoryEntry& entry : entries) {
    if (is_inner_original(entry.name)) {
      std::ignore = move_to_free_name(**earlier, entry.name, shelf, entry.name);  // else it nests
    }
  }
  return sync_move(**earlier, shelf);
}

Result<void> shelve_original(io::Directory& store, io::Directory& work, const std::string& kept) {
  std::ignore = work.remove_directory(k_inner_old_name);  // if the directory was vacant
  VARVE_ASSIGN(const bool has_old, has_name(work, k_inner_old_name));
  VARVE_ASSIGN(const bool has_saved, has_name(work, saved_bytes_name()));
  const io::SplitPath place = io::split_path(kept);
  std::unique_ptr<io::Directory> folder;
  if (place.name != kept && (has_old || has_saved)) {
    VARVE_ASSIGN(folder, open_aside(store, place.parent));
    VARVE_TRY(return_earlier_originals(work, place.parent, *folder));
  }
  io::Directory& shelf = folder ? *folder : store;
  if (has_saved) {
    VARVE_TRY(move_to_free_name(work, saved_bytes_name(), shelf,
                                place.name + std::string(k_lost_and_found_suffix)));
  }
  if (has_old) {
    VARVE_TRY(move_to_free_name(work, k_inner_old_name, shelf, place.name));
  }
  return sync_move(work, shelf);
}

Result<void> follow_plan(io::Directory& store, io::Directory& work) {
  VARVE_ASSIGN(const auto plan, work.open_file(k_inner_plan_name, io::OpenMode::read_write));
  if (const auto taken = plan->lock(io::LockKind::exclusive);
      !taken && taken.error().code == ErrorCode::locked) {
    return taken;
  }
  std::string kept(k_max_inner_plan_bytes, '\0');
  VARVE_ASSIGN(const std::size_t size, plan->read_at(std::as_writable_bytes(std::span(kept)), 0));
  kept.resize(size);
  VARVE_TRY(sync_move(work, store));  // a killed run's last rename may not be durable yet
  VARVE_ASSIGN(const bool has_new, has_name(work, k_inner_new_name));
  if (has_new) {
    VARVE_TRY(move_old_out(store, work));
  }
  VARVE_ASSIGN(const bool has_ready, has_name(work, k_inner_ready_name));
  if (has_ready) {
    VARVE_TRY(move_new_in(store, work));
  }
  VARVE_TRY(shelve_original(store, work, kept));
  VARVE_TRY(work.remove_file(k_inner_plan_name));
  return work.sync();
}

}  // namespace

bool is_inner_staging(std::string_view name) {
  return is_staging_directory_name(name) && name.substr(1).starts_with(k_inner_swap_name);
}

bool is_inner_original(std::string_view name) {
  return name.starts_with(k_inner_original_stem) &&
         name.substr(k_inner_original_stem.size()).starts_with(".before-");
}

std::string shelf_of(EntryRules rules) {
  for (const EntryRule& rule : rules) {
    if (const io::SplitPath place = io::split_path(rule.pattern); is_inner_original(place.name)) {
      return place.parent + '/';
    }
  }
  return {};
}

Result<bool> is_vacant(const io::Directory& directory) {
  VARVE_ASSIGN(const auto entries, directory.list());
  return std::ranges::all_of(entries, [](const io::DirectoryEntry& entry) {
    return stays_in_store(entry) && !is_lock_file(entry);
  });
}

Result<void> plan_inner_swap(io::Directory& work, const io::Directory& store,
                             const std::string& kept) {
  VARVE_ENSURE(is_inner_original(io::split_path(kept).name) &&
               kept.size() < k_max_inner_plan_bytes);
  // After step 2 there is no way back, so what cannot be moved is found now.
  VARVE_ASSIGN(const auto entries, store.list());
  for (const io::DirectoryEntry& entry : entries) {
    if (entry.identity.type == io::FileType::directory && !stays_in_store(entry)) {
      VARVE_ASSIGN(const auto directory, store.open_directory(entry.name));
      if (!io::can_rename(store, *directory) || !io::is_writable(*directory)) {
        return fail(ErrorCode::invalid_argument, "replace",
                    "nothing was replaced, because this directory is a mount point or is not "
                    "writable, or belongs to a container's image; write the store to another place",
                    directory->path());
      }
    }
  }
  VARVE_TRY(io::take_after(work, store));
  VARVE_TRY(open_aside(work, k_inner_old_name));
  if (const auto saved = work.open_directory(saved_bytes_name())) {
    VARVE_TRY(give_to_store(**saved, store));
  }
  VARVE_ASSIGN(const auto plan, work.open_file(k_inner_plan_name, io::OpenMode::create_exclusive));
  VARVE_TRY(io::take_after(*plan, work, {}, io::MadeFor::writing));
  VARVE_TRY(plan->write_at(base::as_bytes(kept), 0));
  VARVE_TRY(plan->sync());
  return work.sync();
}

Result<bool> finish_inner_swap(io::FileSystem& files, const std::string& store) {
  const std::string path = io::join(store, k_inner_swap_name);
  StagingDirectory::clear_abandoned(files, path);
  if (const auto found = files.identity_of(path);
      !found || found->type != io::FileType::directory) {
    return false;
  }
  VARVE_ASSIGN(const auto root, files.open_directory(store));
  VARVE_ASSIGN(const auto work, root->open_directory(k_inner_swap_name));
  VARVE_ASSIGN(const bool due, has_name(*work, k_inner_plan_name));
  if (due) {
    VARVE_TRY(follow_plan(*root, *work));
  }
  std::ignore = root->remove_directory(k_inner_swap_name);  // one with other contents is not ours
  VARVE_TRY(root->sync());
  return due;
}

Result<void> refuse_inner_swap(io::FileSystem& files, const std::string& store) {
  if (!files.identity_of(io::join(io::join(store, k_inner_swap_name), k_inner_plan_name))) {
    return {};
  }
  return fail(
      ErrorCode::damaged, "replace",
      "a replacement of this store has not finished; `varve recover " + store + "` completes it",
      store);
}

}  // namespace varve::model
