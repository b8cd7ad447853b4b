// SPDX-License-Identifier: MIT OR Apache-2.0
#include "output/output_file.hpp"

#include <cerrno>

#include "base/bytes.hpp"
#include "io/publish.hpp"

namespace varve::output {

namespace {

// Permission stays 77 and a full disk 74; every other reason why there is no new file is 73.
std::unexpected<OutputError> cannot_create(const Error& error) {
  const int code = error.system_errno == ENOENT || error.system_errno == ENOTDIR ||
                           error.system_errno == EISDIR || error.system_errno == EEXIST
                       ? k_cannot_create
                       : exit_code(error);
  return std::unexpected(OutputError{error, code});
}

Error already_there(const std::string& path) {
  Error error = fail_errno(EEXIST, "create", path).error();
  error.message = "already exists; pass --force to replace it";
  return error;
}

}  // namespace

std::expected<void, OutputError> write_output_file(io::FileSystem& files,
                                                   io::Environment& environment,
                                                   const std::string& path, std::string_view bytes,
                                                   bool force) {
  if (!force && files.identity_of(path)) {
    return cannot_create(already_there(path));
  }
  const io::SplitPath split = io::split_path(path);
  auto directory = files.open_directory(split.parent);
  if (!directory) {
    return cannot_create(directory.error());
  }
  if (const auto replaceable = check_replaceable(**directory, path); !replaceable) {
    return replaceable;
  }
  const auto published = io::publish_bytes(**directory, split.name, base::as_bytes(bytes),
                                           force ? io::Replace::yes : io::Replace::no, environment);
  if (!published) {
    return cannot_create(published.error());
  }
  return {};
}

std::expected<void, OutputError> check_replaceable(const io::Directory& directory,
                                                   const std::string& path) {
  const auto there = directory.identity_of(io::split_path(path).name);
  if (!there || there->type == io::FileType::regular) {
    return {};
  }
  Error error = already_there(path);
  error.message = there->type == io::FileType::directory ? "is a directory"
                  : there->type == io::FileType::symlink
                      ? "is a symbolic link, which --force does not replace; name the file itself"
                      : "is not a regular file; --force replaces only regular files";
  return cannot_create(error);
}

std::expected<void, OutputError> check_new_path(io::FileSystem& files, const std::string& path) {
  if (files.identity_of(path)) {
    Error error = already_there(path);
    error.message = "already exists; choose a new name";
    return cannot_create(error);
  }
  return check_parent(files, path);
}

std::expected<void, OutputError> check_parent(io::FileSystem& files, const std::string& path) {
  if (const auto parent = files.open_directory(io::split_path(path).parent); !parent) {
    return cannot_create(parent.error());
  }
  return {};
}

}  // namespace varve::output
