// SPDX-License-Identifier: MIT OR Apache-2.0
#include "arena/read/store_around.hpp"

#include <algorithm>
#include <cerrno>
#include <filesystem>
#include <system_error>
#include <utility>

#include "arena/codec/codec.hpp"
#include "arena/read/store_map.hpp"

namespace varve::arena {

namespace {

// Whether a directory whose surroundings cannot be looked at may be part of a store, by its name.
// A path of dots leads there from the working directory, whose name the system tells all the same.
bool may_be_in_a_store(const std::string& path) {
  std::error_code failed;
  const std::filesystem::path working = std::filesystem::current_path(failed);
  if (failed || path.find_first_not_of("./") != std::string::npos) {
    return true;
  }
  const std::string name = io::split_path((working / path).lexically_normal().string()).name;
  return name == k_arena_directory || name.starts_with(k_generation_prefix);
}

// The store in `above` if its vectors_data.bin is the directory `here`, which was opened by `path`.
// By a link it is only where there is a schema: any directory may hold a link to an arena.
Result<std::unique_ptr<io::Directory>> store_in(io::FileSystem& files, const std::string& above,
                                                const std::string& path,
                                                const io::FileIdentity& here) {
  const auto there = files.identity_of(above + "/" + std::string(k_arena_directory));
  if (!there && !is_missing(there.error()) &&
      (there.error().system_errno != EACCES || may_be_in_a_store(path))) {
    return std::unexpected(there.error());
  }
  if (!there || !there->same_object(here)) {
    return nullptr;
  }
  VARVE_ASSIGN(auto store, files.open_directory(above));
  VARVE_ASSIGN(const io::FileIdentity entry, store->identity_of(k_arena_directory));
  if (entry.type == io::FileType::symlink) {
    const auto schema = store->identity_of(k_schema_name);
    if (!schema || schema->type != io::FileType::regular) {
      return nullptr;
    }
  }
  return store;
}

// The directory in which the text of `path` names its last component.
std::string parent_by_text(const std::string& path) {
  io::SplitPath split = io::split_path(path);
  while (split.name == "." && split.parent != ".") {
    split = io::split_path(split.parent);
  }
  return split.parent;
}

}  // namespace

Result<StoreAround> find_store_around(io::FileSystem& files, const std::string& path,
                                      const io::Directory& directory) {
  VARVE_ASSIGN(const io::FileIdentity here, directory.identity());
  StoreAround out;
  // By its text first: a link may lead out of the store whose lock everybody else takes.
  for (const std::string& above : {parent_by_text(path), path + "/.."}) {
    auto store = store_in(files, above, path, here);
    if (!store) {
      out.unlockable = std::move(store).error();
      out.unlockable->message =
          "the parent directory may contain the store's lock, and cannot be read (" +
          out.unlockable->message + ")";
      return out;
    }
    if (*store) {
      out.store = *std::move(store);
      return out;
    }
  }
  return out;
}

Result<std::optional<Error>> refusal_of_generation(io::FileSystem& files, const std::string& path,
                                                   const io::Directory& directory) {
  const std::string above = path + "/..";
  const std::string names[] = {std::string(k_pointer_name), std::string(k_manifest_name),
                               segment_name(0)};
  if (std::ranges::none_of(names, [&](const std::string& name) {
        return files.identity_of(above + "/" + name).has_value();
      })) {
    return std::optional<Error>();
  }
  VARVE_ASSIGN(const io::FileIdentity here, directory.identity());
  const auto arena = files.open_directory(above);
  const auto entries = arena ? (*arena)->list() : std::unexpected(arena.error());
  if (!entries) {
    return entries.error();
  }
  for (const io::DirectoryEntry& entry : *entries) {
    if (entry.identity.same_object(here) && entry.name.starts_with(k_generation_prefix)) {
      return fail(ErrorCode::not_a_store, "generation",
                  "a generation can only be read by its own path; name the store to write to it",
                  path)
          .error();
    }
  }
  return std::optional<Error>();
}

}  // namespace varve::arena
