// SPDX-License-Identifier: MIT OR Apache-2.0
// Bases for wrappers of files, directories and file systems. They pass every call on, so a wrapper
// overrides only what it changes, and keeps the abilities of what it wraps (io/ability.hpp).
#pragma once

#include <memory>
#include <utility>

#include "io/ability.hpp"
#include "varve/file_system.hpp"

namespace varve::io {

class ForwardingFile : public File, public Wrapper<File> {
 public:
  explicit ForwardingFile(std::shared_ptr<File> file) : inner_(std::move(file)) {}
  File& inner() const final { return *inner_; }

  const std::string& path() const override { return inner_->path(); }
  Result<std::size_t> read_at(std::span<std::byte> buffer, std::uint64_t offset) const override {
    return inner_->read_at(buffer, offset);
  }
  Result<void> write_at(std::span<const std::byte> bytes, std::uint64_t offset) override {
    return inner_->write_at(bytes, offset);
  }
  Result<void> truncate(std::uint64_t size_bytes) override { return inner_->truncate(size_bytes); }
  Result<void> allocate(std::uint64_t offset, std::uint64_t length) override {
    return inner_->allocate(offset, length);
  }
  Result<void> punch_hole(std::uint64_t offset, std::uint64_t length) override {
    return inner_->punch_hole(offset, length);
  }
  Result<std::optional<std::uint64_t>> next_data(std::uint64_t offset) const override {
    return inner_->next_data(offset);
  }
  Result<std::uint64_t> next_hole(std::uint64_t offset) const override {
    return inner_->next_hole(offset);
  }
  Result<void> sync() override { return inner_->sync(); }
  Result<void> data_sync() override { return inner_->data_sync(); }
  Result<FileIdentity> identity() const override { return inner_->identity(); }
  Result<void> lock(LockKind kind) override { return inner_->lock(kind); }
  Result<void> unlock() override { return inner_->unlock(); }
  bool locked_elsewhere() const override { return inner_->locked_elsewhere(); }
  bool poisoned() const override { return inner_->poisoned(); }
  void read_ahead(std::uint64_t offset, std::uint64_t length) const override {
    inner_->read_ahead(offset, length);
  }
  Result<void> reserve(std::uint64_t offset, std::uint64_t length) override {
    return inner_->reserve(offset, length);
  }
  Result<bool> is_at_path() const override { return inner_->is_at_path(); }

 private:
  std::shared_ptr<File> inner_;
};

// What it opens is not wrapped, unless the wrapper overrides those calls.
class ForwardingDirectory : public Directory, public Wrapper<Directory> {
 public:
  explicit ForwardingDirectory(std::unique_ptr<Directory> directory)
      : inner_(std::move(directory)) {}
  Directory& inner() const final { return *inner_; }

  const std::string& path() const override { return inner_->path(); }
  Result<std::vector<DirectoryEntry>> list() const override { return inner_->list(); }
  Result<FileIdentity> identity() const override { return inner_->identity(); }
  Result<FileIdentity> identity_of(std::string_view name) const override {
    return inner_->identity_of(name);
  }
  Result<std::unique_ptr<File>> open_file(std::string_view name, OpenMode mode) const override {
    return inner_->open_file(name, mode);
  }
  Result<std::unique_ptr<Directory>> open_directory(std::string_view name) const override {
    return inner_->open_directory(name);
  }
  Result<void> make_directory(std::string_view name, std::uint32_t mode) override {
    return inner_->make_directory(name, mode);
  }
  Result<void> rename(std::string_view from, Directory& to_directory,
                      std::string_view to) override {
    return inner_->rename(from, to_directory, to);
  }
  Result<void> rename_no_replace(std::string_view from, Directory& to_directory,
                                 std::string_view to) override {
    return inner_->rename_no_replace(from, to_directory, to);
  }
  Result<void> remove_file(std::string_view name) override { return inner_->remove_file(name); }
  Result<void> remove_directory(std::string_view name) override {
    return inner_->remove_directory(name);
  }
  Result<void> sync() override { return inner_->sync(); }
  Result<void> rename_under_lock(std::string_view from, std::string_view to) override {
    return inner_->rename_under_lock(from, to);
  }
  Result<void> exchange(std::string_view name, std::string_view other) override {
    return inner_->exchange(name, other);
  }

 private:
  std::unique_ptr<Directory> inner_;
};

// `files` must outlive it. anchored() is not passed on, because its result would bypass the
// wrapper: wrap an anchored file system instead.
class ForwardingFileSystem : public FileSystem, public Wrapper<FileSystem> {
 public:
  explicit ForwardingFileSystem(FileSystem& files) : inner_(files) {}
  FileSystem& inner() const final { return inner_; }

  Result<FileIdentity> identity_of(const std::string& path) override {
    return inner_.identity_of(path);
  }
  Result<std::unique_ptr<Directory>> open_directory(const std::string& path) override {
    return inner_.open_directory(path);
  }
  Result<std::unique_ptr<File>> open_file(const std::string& path, OpenMode mode) override {
    return inner_.open_file(path, mode);
  }
  Result<std::unique_ptr<Directory>> make_directories(const std::string& path) override {
    return inner_.make_directories(path);
  }

 private:
  FileSystem& inner_;
};

}  // namespace varve::io
