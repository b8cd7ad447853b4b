// SPDX-License-Identifier: MIT OR Apache-2.0
#include "explorer/reading_files.hpp"

#include <utility>

#include "io/hard_link.hpp"

namespace varve::serve {

namespace {

std::unexpected<Error> only_reads(const std::string& path) {
  return fail(ErrorCode::unsupported, "read_only", "the explorer has read-only access to files",
              path);
}

std::unexpected<Error> stopped(const std::string& path) {
  return fail(ErrorCode::io, "stopped", "the request was cancelled", path);
}

class ReadingFile final : public io::ForwardingFile {
 public:
  ReadingFile(std::unique_ptr<io::File> file, std::shared_ptr<const StopSign> sign)
      : ForwardingFile(std::move(file)), sign_(std::move(sign)) {}

  Result<std::size_t> read_at(std::span<std::byte> buffer, std::uint64_t offset) const override {
    if (sign_->raised()) {
      return stopped(path());
    }
    return inner().read_at(buffer, offset);
  }

  Result<void> write_at(std::span<const std::byte>, std::uint64_t) override {
    return only_reads(path());
  }
  Result<void> truncate(std::uint64_t) override { return only_reads(path()); }
  Result<void> allocate(std::uint64_t, std::uint64_t) override { return only_reads(path()); }
  Result<void> reserve(std::uint64_t, std::uint64_t) override { return only_reads(path()); }
  Result<void> punch_hole(std::uint64_t, std::uint64_t) override { return only_reads(path()); }
  Result<void> sync() override { return only_reads(path()); }
  Result<void> data_sync() override { return only_reads(path()); }
  Result<void> lock(io::LockKind) override { return only_reads(path()); }
  Result<void> unlock() override { return only_reads(path()); }

 private:
  std::shared_ptr<const StopSign> sign_;
};

class ReadingDirectory final : public io::ForwardingDirectory, public io::HardLinks {
 public:
  ReadingDirectory(std::unique_ptr<io::Directory> directory, std::shared_ptr<const StopSign> sign)
      : ForwardingDirectory(std::move(directory)), sign_(std::move(sign)) {}

  Result<std::vector<io::DirectoryEntry>> list() const override {
    if (sign_->raised()) {
      return stopped(path());
    }
    return inner().list();
  }
  Result<std::unique_ptr<io::File>> open_file(std::string_view name,
                                              io::OpenMode mode) const override {
    if (mode != io::OpenMode::read) {
      return only_reads(path());
    }
    VARVE_ASSIGN(auto file, inner().open_file(name, mode));
    return std::make_unique<ReadingFile>(std::move(file), sign_);
  }
  Result<std::unique_ptr<io::Directory>> open_directory(std::string_view name) const override {
    VARVE_ASSIGN(auto directory, inner().open_directory(name));
    return std::make_unique<ReadingDirectory>(std::move(directory), sign_);
  }

  Result<void> make_directory(std::string_view, std::uint32_t) override {
    return only_reads(path());
  }
  Result<void> rename(std::string_view, io::Directory&, std::string_view) override {
    return only_reads(path());
  }
  Result<void> rename_no_replace(std::string_view, io::Directory&, std::string_view) override {
    return only_reads(path());
  }
  Result<void> rename_under_lock(std::string_view, std::string_view) override {
    return only_reads(path());
  }
  Result<void> exchange(std::string_view, std::string_view) override { return only_reads(path()); }
  Result<void> link(std::string_view, io::Directory&, std::string_view) override {
    return only_reads(path());
  }
  Result<void> remove_file(std::string_view) override { return only_reads(path()); }
  Result<void> remove_directory(std::string_view) override { return only_reads(path()); }
  Result<void> sync() override { return only_reads(path()); }

 private:
  std::shared_ptr<const StopSign> sign_;
};

}  // namespace

Result<std::unique_ptr<io::Directory>> ReadingFiles::open_directory(const std::string& path) {
  VARVE_ASSIGN(auto directory, inner().open_directory(path));
  return std::make_unique<ReadingDirectory>(std::move(directory), sign_);
}

Result<std::unique_ptr<io::File>> ReadingFiles::open_file(const std::string& path,
                                                          io::OpenMode mode) {
  if (mode != io::OpenMode::read) {
    return only_reads(path);
  }
  VARVE_ASSIGN(auto file, inner().open_file(path, mode));
  return std::make_unique<ReadingFile>(std::move(file), sign_);
}

Result<std::unique_ptr<io::Directory>> ReadingFiles::make_directories(const std::string& path) {
  return only_reads(path);
}

}  // namespace varve::serve
