// SPDX-License-Identifier: MIT OR Apache-2.0
// A file system that counts the bytes that are read and written through it.
#pragma once

#include <atomic>
#include <functional>
#include <memory>
#include <string>
#include <utility>

#include "io/forwarding.hpp"

namespace varve::test {

class CountingFileSystem final : public io::ForwardingFileSystem {
 public:
  explicit CountingFileSystem(io::FileSystem& files) : ForwardingFileSystem(files) {}
  std::uint64_t take_count() { return count_.exchange(0); }
  std::uint64_t written_bytes() const { return written_; }
  // If set, runs after each read, on the reading thread, with the number of bytes read.
  std::function<void(std::size_t)> after_read;

  Result<std::unique_ptr<io::Directory>> open_directory(const std::string& path) override {
    return wrap(inner().open_directory(path));
  }
  Result<std::unique_ptr<io::File>> open_file(const std::string& path, io::OpenMode mode) override {
    return wrap(inner().open_file(path, mode));
  }
  Result<std::unique_ptr<io::Directory>> make_directories(const std::string& path) override {
    return wrap(inner().make_directories(path));
  }

 private:
  class CountingFile final : public io::ForwardingFile {
   public:
    CountingFile(std::unique_ptr<io::File> file, CountingFileSystem& files)
        : ForwardingFile(std::move(file)), files_(files) {}
    Result<std::size_t> read_at(std::span<std::byte> buffer, std::uint64_t offset) const override {
      auto got = inner().read_at(buffer, offset);
      files_.count_ += got.value_or(0);
      if (files_.after_read) {
        files_.after_read(got.value_or(0));
      }
      return got;
    }
    Result<void> write_at(std::span<const std::byte> bytes, std::uint64_t offset) override {
      files_.written_ += bytes.size();
      return inner().write_at(bytes, offset);
    }

   private:
    CountingFileSystem& files_;
  };

  class CountingDirectory final : public io::ForwardingDirectory {
   public:
    CountingDirectory(std::unique_ptr<io::Directory> directory, CountingFileSystem& files)
        : ForwardingDirectory(std::move(directory)), files_(files) {}
    Result<std::unique_ptr<io::File>> open_file(std::string_view name,
                                                io::OpenMode mode) const override {
      return files_.wrap(inner().open_file(name, mode));
    }
    Result<std::unique_ptr<io::Directory>> open_directory(std::string_view name) const override {
      return files_.wrap(inner().open_directory(name));
    }

   private:
    CountingFileSystem& files_;
  };

  Result<std::unique_ptr<io::File>> wrap(Result<std::unique_ptr<io::File>> file) {
    if (!file) {
      return file;
    }
    return std::unique_ptr<io::File>(new CountingFile(*std::move(file), *this));
  }
  Result<std::unique_ptr<io::Directory>> wrap(Result<std::unique_ptr<io::Directory>> directory) {
    if (!directory) {
      return directory;
    }
    return std::unique_ptr<io::Directory>(new CountingDirectory(*std::move(directory), *this));
  }

  std::atomic<std::uint64_t> count_{0};
  std::atomic<std::uint64_t> written_{0};
};

}  // namespace varve::test
