// SPDX-License-Identifier: MIT OR Apache-2.0
#include "store/repair/error_watch.hpp"

#include <algorithm>
#include <cerrno>
#include <utility>

#include "engine/backup/copy_catalogue.hpp"
#include "engine/fill/overlay.hpp"

namespace varve::store {

namespace {

// These say what is at a path, or what a file system offers, and would say so again.
constexpr int k_answering_errors[] = {0,      ENOENT, ENOTDIR, EISDIR, ELOOP,       EEXIST,
                                      EINVAL, ENXIO,  ENOTSUP, EROFS,  ENAMETOOLONG};

bool is_denial(const Error& error) {
  return error.system_errno == EACCES || error.system_errno == EPERM;
}

}  // namespace

template <class T>
Result<T> ErrorWatch::seen(Result<T> result) {
  if (!result) {
    remember(result.error());
  }
  return result;
}

class ErrorWatch::WatchedReads final : public io::ForwardingFile {
 public:
  WatchedReads(std::unique_ptr<io::File> file, ErrorWatch& watch)
      : ForwardingFile(std::move(file)), watch_(watch) {}

  Result<std::size_t> read_at(std::span<std::byte> buffer, std::uint64_t offset) const override {
    return watch_.seen(inner().read_at(buffer, offset));
  }
  Result<std::optional<std::uint64_t>> next_data(std::uint64_t offset) const override {
    return watch_.seen(inner().next_data(offset));
  }
  Result<std::uint64_t> next_hole(std::uint64_t offset) const override {
    return watch_.seen(inner().next_hole(offset));
  }
  Result<io::FileIdentity> identity() const override { return watch_.seen(inner().identity()); }
  Result<bool> is_at_path() const override { return watch_.seen(inner().is_at_path()); }

 private:
  ErrorWatch& watch_;
};

class ErrorWatch::WatchedDirectory final : public io::ForwardingDirectory {
 public:
  WatchedDirectory(std::unique_ptr<io::Directory> directory, ErrorWatch& watch)
      : ForwardingDirectory(std::move(directory)), watch_(watch) {}

  Result<std::vector<io::DirectoryEntry>> list() const override {
    return watch_.seen(inner().list());
  }
  Result<io::FileIdentity> identity() const override { return watch_.seen(inner().identity()); }
  Result<io::FileIdentity> identity_of(std::string_view name) const override {
    return watch_.seen(inner().identity_of(name));
  }
  Result<std::unique_ptr<io::File>> open_file(std::string_view name,
                                              io::OpenMode mode) const override {
    auto file = inner().open_file(name, mode);
    return mode == io::OpenMode::read ? watch_.watched(std::move(file)) : std::move(file);
  }
  Result<std::unique_ptr<io::Directory>> open_directory(std::string_view name) const override {
    return watch_.watched(inner().open_directory(name));
  }

 private:
  ErrorWatch& watch_;
};

Result<std::unique_ptr<io::File>> ErrorWatch::watched(Result<std::unique_ptr<io::File>> file) {
  VARVE_ASSIGN(auto opened, seen(std::move(file)));
  return std::make_unique<WatchedReads>(std::move(opened), *this);
}

Result<std::unique_ptr<io::Directory>> ErrorWatch::watched(
    Result<std::unique_ptr<io::Directory>> directory) {
  VARVE_ASSIGN(auto opened, seen(std::move(directory)));
  return std::make_unique<WatchedDirectory>(std::move(opened), *this);
}

Result<io::FileIdentity> ErrorWatch::identity_of(const std::string& path) {
  return seen(inner().identity_of(path));
}

Result<std::unique_ptr<io::Directory>> ErrorWatch::open_directory(const std::string& path) {
  return watched(inner().open_directory(path));
}

Result<std::unique_ptr<io::File>> ErrorWatch::open_file(const std::string& path,
                                                        io::OpenMode mode) {
  auto file = inner().open_file(path, mode);
  return mode == io::OpenMode::read ? watched(std::move(file)) : std::move(file);
}

void ErrorWatch::remember(const Error& error) {
  if (std::ranges::count(k_answering_errors, error.system_errno) != 0) {
    return;
  }
  const base::MutexLock lock(mutex_);
  if (std::ranges::none_of(errors_, [&error](const Error& known) {
        return known.path == error.path && known.system_errno == error.system_errno &&
               known.reason == error.reason;
      })) {
    errors_.push_back(error);
  }
}

Result<void> ErrorWatch::check() const {
  const base::MutexLock lock(mutex_);
  for (const Error& error : errors_) {
    if (!model::is_unreadable(error) && !is_denial(error)) {
      return std::unexpected(error);
    }
  }
  return {};
}

std::vector<std::string> ErrorWatch::unreadable_files() const {
  const base::MutexLock lock(mutex_);
  std::vector<std::string> files;
  for (const Error& error : errors_) {
    if (model::is_unreadable(error)) {
      files.push_back(error.path);
    }
  }
  std::ranges::sort(files);
  return files;
}

std::optional<Error> ErrorWatch::take_obstacle_in(const std::string& directory) {
  const auto is_inside = [&directory](const Error& error) {
    return (error.path + '/').starts_with(directory + '/');
  };
  const base::MutexLock lock(mutex_);
  // A lack of memory or of descriptors says nothing about that directory.
  const auto found = std::ranges::find_if(errors_, [&](const Error& error) {
    return is_inside(error) &&
           (model::is_unreadable(error) ? error.path.ends_with(model::k_backup_catalogue_name)
                                        : is_denial(error) || error.system_errno == EIO);
  });
  if (found == errors_.end()) {
    return std::nullopt;
  }
  Error obstacle = *found;
  std::erase_if(errors_, is_inside);
  return obstacle;
}

}  // namespace varve::store
