// SPDX-License-Identifier: MIT OR Apache-2.0
#include "store/output_file.hpp"

#include <algorithm>
#include <cerrno>
#include <tuple>

#include "base/bytes.hpp"
#include "base/text_coding.hpp"
#include "engine/files/replace_file.hpp"
#include "io/disk_reserve.hpp"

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

// Removes the staging files of killed runs. A live run holds the lock of its own.
void remove_abandoned_outputs(io::Directory& directory, const std::string& prefix) {
  constexpr std::string_view k_suffix = ".tmp";
  constexpr std::size_t k_random_digits = 16;
  for (const auto& entry : directory.list().value_or(std::vector<io::DirectoryEntry>())) {
    const std::string_view name = entry.name;
    if (name.size() != prefix.size() + k_random_digits + k_suffix.size() ||
        !name.starts_with(prefix) || !name.ends_with(k_suffix) ||
        !base::from_hex(name.substr(prefix.size(), k_random_digits))) {
      continue;
    }
    const auto file = directory.open_file(name, io::OpenMode::read_write);
    if (file && (*file)->lock(io::LockKind::exclusive)) {
      std::ignore = directory.remove_file(name);
    }
  }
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
  auto staged = stage_output(**directory, environment, split.name);
  if (!staged) {
    return cannot_create(staged.error());
  }
  model::CheckedWriter writer;
  const auto published = model::replace_file(
      *staged, split.name, force ? io::Replace::yes : io::Replace::no,
      [&] { return writer.append(staged->file(), base::as_bytes(bytes)); },
      [&] { return writer.read_back(staged->file()); });
  if (!published) {
    return cannot_create(
        explain_full_output(published.error(), **directory, staged->file(), path, bytes.size()));
  }
  return {};
}

Result<io::StagedFile> stage_output(io::Directory& directory, io::Environment& environment,
                                    const std::string& name) {
  const std::string prefix = "." + name + ".";
  remove_abandoned_outputs(directory, prefix);
  VARVE_ASSIGN(auto staged,
               io::StagedFile::create(directory, io::staging_name(environment, prefix)));
  // Where locks do not work, no other run can take this one either.
  std::ignore = staged.file().lock(io::LockKind::exclusive);
  return staged;
}

Error explain_full_output(Error error, const io::Directory& directory, const io::File& staged,
                          const std::string& path, std::uint64_t total_bytes) {
  if (!io::is_out_of_space(error)) {
    return error;
  }
  const std::uint64_t written = staged.identity().value_or(io::FileIdentity()).size_bytes;
  const std::uint64_t missing = total_bytes - std::min(total_bytes, written);
  error.path = path;
  return io::explain_full_disk(std::move(error), directory, std::max<std::uint64_t>(missing, 1));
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
