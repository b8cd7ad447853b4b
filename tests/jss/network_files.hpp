// SPDX-License-Identifier: MIT OR Apache-2.0
// Files as a network file system gives them: an exclusive lock only for a handle that may write,
// and reasons of its own for what a user may not do.
#pragma once

#include <cerrno>
#include <memory>
#include <string>
#include <utility>

#include "io/forwarding.hpp"

namespace varve::jss::test {

class NetworkFile final : public io::ForwardingFile {
 public:
  NetworkFile(std::unique_ptr<io::File> file, bool writes)
      : ForwardingFile(std::move(file)), writes_(writes) {}
  Result<void> lock(io::LockKind kind) override {
    return kind == io::LockKind::exclusive && !writes_ ? fail_errno(EBADF, "lock", path())
                                                       : inner().lock(kind);
  }

 private:
  bool writes_;
};

class NetworkDirectory final : public io::ForwardingDirectory {
 public:
  NetworkDirectory(std::unique_ptr<io::Directory> directory, int mkdir_errno)
      : ForwardingDirectory(std::move(directory)), mkdir_errno_(mkdir_errno) {}
  Result<std::unique_ptr<io::File>> open_file(std::string_view name,
                                              io::OpenMode mode) const override {
    VARVE_ASSIGN(auto file, inner().open_file(name, mode));
    return std::make_unique<NetworkFile>(std::move(file), mode != io::OpenMode::read);
  }
  Result<std::unique_ptr<io::Directory>> open_directory(std::string_view name) const override {
    VARVE_ASSIGN(auto directory, inner().open_directory(name));
    return std::make_unique<NetworkDirectory>(std::move(directory), mkdir_errno_);
  }
  Result<void> make_directory(std::string_view name, std::uint32_t mode) override {
    return mkdir_errno_ != 0 ? fail_errno(mkdir_errno_, "mkdir", path())
                             : inner().make_directory(name, mode);
  }

 private:
  int mkdir_errno_;
};

class NetworkFiles final : public io::ForwardingFileSystem {
 public:
  // `mkdir_errno`: why no directory may be made; 0 if it may.
  explicit NetworkFiles(io::FileSystem& files, int mkdir_errno = 0)
      : ForwardingFileSystem(files), mkdir_errno_(mkdir_errno) {}
  Result<std::unique_ptr<io::Directory>> open_directory(const std::string& path) override {
    VARVE_ASSIGN(auto directory, inner().open_directory(path));
    return std::make_unique<NetworkDirectory>(std::move(directory), mkdir_errno_);
  }
  Result<std::unique_ptr<io::File>> open_file(const std::string& path, io::OpenMode mode) override {
    VARVE_ASSIGN(auto file, inner().open_file(path, mode));
    return std::make_unique<NetworkFile>(std::move(file), mode != io::OpenMode::read);
  }
  Result<std::unique_ptr<io::Directory>> make_directories(const std::string& path) override {
    VARVE_ASSIGN(auto directory, inner().make_directories(path));
    return std::make_unique<NetworkDirectory>(std::move(directory), mkdir_errno_);
  }

 private:
  int mkdir_errno_;
};

}  // namespace varve::jss::test
