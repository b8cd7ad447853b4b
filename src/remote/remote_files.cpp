// SPDX-License-Identifier: MIT OR Apache-2.0
#include "remote/remote_files.hpp"

#include <algorithm>
#include <cerrno>
#include <utility>

#include "base/pipeline.hpp"
#include "io/join.hpp"
#include "io/same_state.hpp"

namespace varve::serve {

namespace {

constexpr unsigned k_looks_at_once = 16;
constexpr unsigned k_fetch_threads = 4;
constexpr std::size_t k_max_noted_failures = 64;
// The header of a jss segment.
constexpr std::uint64_t k_first_look_bytes = 256;

std::unexpected<Error> read_only(const std::string& path) {
  Error error = fail_errno(EROFS, "write", path).error();
  error.message = "a remote store is read-only";
  return std::unexpected(std::move(error));
}

class RemoteFile final : public io::File {
 public:
  RemoteFile(RemoteFileSystem& files, std::string path, const io::FileIdentity& identity,
             std::shared_ptr<WindowCache> bytes)
      : files_(files), path_(std::move(path)), identity_(identity), bytes_(std::move(bytes)) {}
  RemoteFile(const RemoteFile&) = delete;
  RemoteFile& operator=(const RemoteFile&) = delete;
  ~RemoteFile() override { bytes_->close(); }

  const std::string& path() const override { return path_; }
  Result<std::size_t> read_at(std::span<std::byte> buffer, std::uint64_t offset) const override {
    return files_.noted(bytes_->read_at(buffer, offset));
  }
  Result<void> write_at(std::span<const std::byte>, std::uint64_t) override {
    return read_only(path_);
  }
  Result<void> truncate(std::uint64_t) override { return read_only(path_); }
  Result<void> allocate(std::uint64_t, std::uint64_t) override { return read_only(path_); }
  Result<void> punch_hole(std::uint64_t, std::uint64_t) override { return read_only(path_); }
  Result<std::optional<std::uint64_t>> next_data(std::uint64_t offset) const override {
    return offset < bytes_->generation().size_bytes ? std::optional(offset) : std::nullopt;
  }
  Result<std::uint64_t> next_hole(std::uint64_t) const override {
    return bytes_->generation().size_bytes;
  }
  Result<void> sync() override { return read_only(path_); }
  Result<void> data_sync() override { return read_only(path_); }
  Result<io::FileIdentity> identity() const override { return identity_; }
  Result<void> lock(io::LockKind) override { return read_only(path_); }
  Result<void> unlock() override { return {}; }
  bool poisoned() const override { return false; }
  void read_ahead(std::uint64_t offset, std::uint64_t length) const override {
    bytes_->expect_end(offset + length);
  }

 private:
  RemoteFileSystem& files_;
  std::string path_;
  io::FileIdentity identity_;
  std::shared_ptr<WindowCache> bytes_;
};

class RemoteDirectory final : public io::Directory {
 public:
  RemoteDirectory(RemoteFileSystem& files, std::string path, std::string name)
      : files_(files), path_(std::move(path)), name_(std::move(name)) {}

  const std::string& path() const override { return path_; }
  Result<std::vector<io::DirectoryEntry>> list() const override { return files_.list(name_); }
  Result<io::FileIdentity> identity() const override { return remote_directory_identity(name_); }
  Result<io::FileIdentity> identity_of(std::string_view name) const override {
    return files_.identity_of(io::join(path_, name));
  }
  Result<std::unique_ptr<io::File>> open_file(std::string_view name,
                                              io::OpenMode mode) const override {
    return files_.open_file(io::join(path_, name), mode);
  }
  Result<std::unique_ptr<io::Directory>> open_directory(std::string_view name) const override {
    return files_.open_directory(io::join(path_, name));
  }
  Result<void> make_directory(std::string_view, std::uint32_t) override { return read_only(path_); }
  Result<void> rename(std::string_view, io::Directory&, std::string_view) override {
    return read_only(path_);
  }
  Result<void> rename_no_replace(std::string_view, io::Directory&, std::string_view) override {
    return read_only(path_);
  }
  Result<void> remove_file(std::string_view) override { return read_only(path_); }
  Result<void> remove_directory(std::string_view) override { return read_only(path_); }
  Result<void> sync() override { return read_only(path_); }

 private:
  RemoteFileSystem& files_;
  std::string path_;
  std::string name_;
};

std::string member_name(const std::string& directory, std::string_view name) {
  return directory.empty() ? std::string(name) : io::join(directory, name);
}

}  // namespace

RemoteFileSystem::RemoteFileSystem(std::shared_ptr<RemoteSource> source,
                                   std::uint64_t max_whole_bytes, Prefetch prefetch)
    : source_(std::move(source)),
      max_whole_bytes_(max_whole_bytes),
      prefetch_(prefetch),
      pool_(k_fetch_threads) {}

Result<std::string> RemoteFileSystem::name_of(const std::string& path) const {
  const std::string& url = source_->url();
  if (path != url && !path.starts_with(io::join(url, ""))) {
    return fail_errno(ENOENT, "open", path);
  }
  std::string name;
  for (std::size_t at = url.size(); at < path.size();) {
    const std::size_t end = std::min(path.find('/', at), path.size());
    const std::string_view part = std::string_view(path).substr(at, end - at);
    if (part == "..") {
      return fail_errno(ENOENT, "open", path);
    }
    if (!part.empty() && part != ".") {
      name = member_name(name, part);
    }
    at = end + 1;
  }
  return name;
}

void RemoteFileSystem::note(const Error& error) {
  if (is_changed_generation(error)) {
    source_->forget();
  }
  const std::lock_guard lock(mutex_);
  if (is_changed_generation(error)) {
    looks_.clear();
  }
  if (error.system_errno != ENOENT && failures_.size() < k_max_noted_failures) {
    failures_.push_back(error);
  }
}

std::optional<Error> RemoteFileSystem::take_failure(const std::string& store) {
  const std::lock_guard lock(mutex_);
  for (Error& error : std::exchange(failures_, {})) {
    if (error.system_errno != EACCES || error.path.starts_with(io::join(store, ""))) {
      return std::move(error);
    }
  }
  return std::nullopt;
}

bool RemoteFileSystem::is_below_file(const std::string& name) {
  const std::lock_guard lock(mutex_);
  return first_file_ && name.starts_with(*first_file_ + "/");
}

bool RemoteFileSystem::may_be_cut() {
  const std::lock_guard lock(mutex_);
  return only_file_ != nullptr && only_file_->ends_by_close;
}

Result<io::FileIdentity> RemoteFileSystem::identity_of(const std::string& path) {
  VARVE_ASSIGN(const std::string name, name_of(path));
  if (is_below_file(name)) {
    return fail_errno(ENOENT, "open", path);
  }
  auto directory = source_->is_directory(name);
  if (directory && *directory) {
    return remote_directory_identity(name);
  }
  // A key may allow reading an object but not listing the bucket.
  if (!directory && (directory.error().system_errno != EACCES || !source_->may_be_file(name))) {
    return std::unexpected(noted(std::move(directory)).error());
  }
  const auto file = open_member(name, io::OpenMode::read);
  if (!file) {
    // Without the right to list, an absent key is refused too; the listing's error says so.
    return std::unexpected(!directory && file.error().system_errno == EACCES ? directory.error()
                                                                             : file.error());
  }
  return (*file)->identity();
}

Result<std::unique_ptr<io::Directory>> RemoteFileSystem::open_directory(const std::string& path) {
  VARVE_ASSIGN(std::string name, name_of(path));
  VARVE_ASSIGN(const bool directory, noted(source_->is_directory(name)));
  if (!directory) {
    return fail_errno(ENOENT, "open", path);
  }
  return std::make_unique<RemoteDirectory>(*this, path, std::move(name));
}

Result<std::unique_ptr<io::File>> RemoteFileSystem::open_file(const std::string& path,
                                                              io::OpenMode mode) {
  VARVE_ASSIGN(const std::string name, name_of(path));
  return open_member(name, mode);
}

Result<std::unique_ptr<io::Directory>> RemoteFileSystem::make_directories(const std::string& path) {
  return read_only(path);
}

Result<std::vector<io::DirectoryEntry>> RemoteFileSystem::list(const std::string& directory) {
  VARVE_ASSIGN(auto entries, noted(source_->entries(directory)));
  if (prefetch_ == Prefetch::headers) {
    look_at_all(directory, entries);
  }
  return entries;
}

// A reader that lists a store opens each of its files next, one after the other.
void RemoteFileSystem::look_at_all(const std::string& directory,
                                   const std::vector<io::DirectoryEntry>& entries) {
  struct Probe {
    std::string name;
    io::FileIdentity listed;
    Result<RangeAnswer> answer;
  };
  std::vector<Probe> probes;
  {
    const std::lock_guard lock(mutex_);
    for (const io::DirectoryEntry& entry : entries) {
      std::string name = member_name(directory, entry.name);
      const auto known = looks_.find(name);
      if (entry.identity.type == io::FileType::regular &&
          (known == looks_.end() || !io::same_state(known->second.listed, entry.identity))) {
        looks_.erase(name);
        probes.push_back({std::move(name), entry.identity, {}});
      }
    }
  }
  std::size_t next = 0;
  const auto threads =
      static_cast<unsigned>(std::clamp<std::size_t>(probes.size(), 1, k_looks_at_once));
  base::run_ordered_pipeline<Probe*>(
      threads, threads,
      [&] { return next < probes.size() ? std::optional(&probes[next++]) : std::nullopt; },
      [&](Probe* probe, unsigned) {
        probe->answer = source_->probe(probe->name, k_first_look_bytes, 0);
      },
      [&](Probe* probe) {
        if (probe->answer && !probe->answer->generation.etag.empty()) {
          const std::lock_guard lock(mutex_);
          looks_[probe->name] = {probe->listed, *std::move(probe->answer)};
        }
        // A probe that failed is repeated, and reported, when the file is opened.
        return probe->answer.has_value();
      });
}

Result<std::shared_ptr<const RangeAnswer>> RemoteFileSystem::first_look(const std::string& name) {
  {
    const std::lock_guard lock(mutex_);
    if (only_file_ != nullptr) {
      return only_file_;
    }
    if (auto look = looks_.extract(name)) {
      return std::make_shared<const RangeAnswer>(std::move(look.mapped().start));
    }
  }
  VARVE_ASSIGN(RangeAnswer start, source_->probe(name, k_first_look_bytes, max_whole_bytes_));
  if (start.bytes.size() < start.generation.size_bytes && start.generation.etag.empty()) {
    VARVE_ASSIGN(start, source_->whole(name, max_whole_bytes_));
  }
  auto shared = std::make_shared<const RangeAnswer>(std::move(start));
  if (name.empty() && shared->whole) {
    const std::lock_guard lock(mutex_);
    only_file_ = shared;
  }
  return shared;
}

Result<std::unique_ptr<io::File>> RemoteFileSystem::open_member(const std::string& name,
                                                                io::OpenMode mode) {
  std::string path = name.empty() ? source_->url() : io::join(source_->url(), name);
  if (mode != io::OpenMode::read) {
    return read_only(path);
  }
  if (!source_->may_be_file(name) || is_below_file(name)) {
    return fail_errno(ENOENT, "open", std::move(path));
  }
  VARVE_ASSIGN(const auto start, noted(first_look(name)));
  if (const std::lock_guard lock(mutex_); !first_file_) {
    first_file_ = name;
  }
  return std::make_unique<RemoteFile>(*this, std::move(path), source_->identify(name, *start),
                                      std::make_shared<WindowCache>(source_, pool_, name, start));
}

}  // namespace varve::serve
