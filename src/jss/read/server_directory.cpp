// SPDX-License-Identifier: MIT OR Apache-2.0
#include "jss/read/server_directory.hpp"

#include <algorithm>
#include <cerrno>
#include <optional>
#include <utility>

#include "engine/files/inner_swap.hpp"
#include "io/join.hpp"
#include "io/record_lock.hpp"
#include "jss/codec/names.hpp"

namespace varve::jss {

namespace {

constexpr std::string_view k_server_lock = "meta.pebble/LOCK";
// A server's deepest folder is two levels down; the rest is for folders that users add there.
constexpr int k_max_levels_to_server = 8;

// Whether a server writes below an entry of this name in its data directory.
bool is_server_folder(const std::string& name) {
  const model::EntryKind kind = model::kind_of(k_entries, name);
  return kind == model::EntryKind::log || kind == model::EntryKind::metadata;
}

// Follows the text of the path, which finds a server whose `segments` is a link to another disk.
std::optional<std::string> server_by_name(io::FileSystem& files, std::string path) {
  for (int level = 0; level < k_max_levels_to_server; ++level) {
    io::SplitPath split = io::split_path(path);
    if (is_server_folder(split.name) && has_server_database(files, split.parent)) {
      return std::move(split.parent);
    }
    if (split.parent == path || split.name == "..") {
      break;
    }
    path = std::move(split.parent);
  }
  return std::nullopt;
}

// Follows "..", which finds the server of a folder that was named as "." or through a link.
std::optional<std::string> server_by_identity(io::FileSystem& files, std::string path) {
  for (int level = 0; level < k_max_levels_to_server; ++level) {
    const auto here = files.identity_of(path);
    if (!here && level == 0) {
      path = io::split_path(path).parent;  // the folder is about to be created
      continue;
    }
    if (!here) {
      break;
    }
    path = io::join(path, "..");
    if (!has_server_database(files, path)) {
      continue;
    }
    for (const model::EntryRule& rule : k_entries) {
      const auto folder = files.identity_of(io::join(path, rule.pattern));
      if (folder && folder->same_object(*here) && is_server_folder(rule.pattern)) {
        return path;
      }
    }
  }
  return std::nullopt;
}

}  // namespace

bool has_server_database(io::FileSystem& files, const std::string& directory) {
  return files.identity_of(io::join(directory, k_server_database)).has_value();
}

std::optional<std::string> server_of_archive(io::FileSystem& files, const io::Directory& archive) {
  for (std::string data : {io::split_path(archive.path()).parent, io::join(archive.path(), "..")}) {
    if (!has_server_database(files, data)) {
      continue;
    }
    const auto served = files.identity_of(io::join(data, "segments"));
    const auto own = archive.identity();
    if (served && own && served->same_object(*own)) {
      return data;
    }
  }
  return std::nullopt;
}

Result<std::vector<std::string>> find_log_folders(const io::Directory& root) {
  VARVE_ASSIGN(const auto entries, model::list_store_entries(root, k_entries));
  std::vector<std::string> folders;
  for (const model::StoreEntry& entry : entries) {
    const io::SplitPath split = io::split_path(entry.path);
    const std::string folder = split.name == entry.path ? "" : split.parent;
    if (entry.kind == model::EntryKind::log && segment_number(split.name) &&
        std::ranges::find(folders, folder) == folders.end()) {
      folders.push_back(folder);
    }
  }
  std::ranges::stable_sort(folders, {}, &std::string::size);
  return folders;
}

Result<std::unique_ptr<io::File>> lock_out_server(io::FileSystem& files,
                                                  const std::string& directory) {
  VARVE_TRY(model::refuse_inner_swap(files, directory));
  std::optional<std::string> data =
      has_server_database(files, directory) ? directory : server_by_name(files, directory);
  if (!data) {
    data = server_by_identity(files, directory);
  }
  if (!data) {
    return nullptr;
  }
  const std::string lock_path = io::join(*data, k_server_lock);
  auto file = files.open_file(lock_path, io::OpenMode::read);
  if (!file && (file.error().system_errno == ENOENT || file.error().system_errno == ENOTDIR)) {
    return nullptr;
  }
  const Result<void> locked =
      file ? io::lock_records_shared(**file) : std::unexpected(file.error());
  if (!locked) {
    return fail(ErrorCode::locked, "server-running",
                locked.error().code == ErrorCode::locked
                    ? "a Jetstream server is running on this archive; stop it, or work on a copy"
                    : "cannot determine whether a Jetstream server is running on this archive (" +
                          locked.error().message + "); work on a copy of the segments",
                lock_path);
  }
  return file;
}

Result<std::unique_ptr<io::File>> lock_for_new_segments(io::FileSystem& files,
                                                        const std::string& directory) {
  VARVE_ASSIGN(auto lock, lock_out_server(files, directory));
  const auto root = files.open_directory(directory);
  if (!root) {
    return lock;  // the caller creates it, or reports why it cannot
  }
  VARVE_ASSIGN(const auto folders, find_log_folders(**root));
  if (folders.empty() ? has_server_database(files, directory) : !folders.front().empty()) {
    Error error = fail_errno(EEXIST, "create segments", directory).error();
    error.message =
        "this is a Jetstream server's data directory, and segments placed here would hide those "
        "in its segments/; choose another directory";
    return std::unexpected(std::move(error));
  }
  return lock;
}

}  // namespace varve::jss
