// SPDX-License-Identifier: MIT OR Apache-2.0
// The operating system's directories and file system. Together with posix_file.cpp and
// take_after.cpp the only code of the library that calls POSIX for files.
#include <dirent.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <array>
#include <atomic>
#include <cerrno>
#include <climits>
#include <cstdio>
#include <cstring>

#include "io/ability.hpp"
#include "io/fallbacks.hpp"
#include "io/hard_link.hpp"
#include "io/join.hpp"
#include "io/posix_calls.hpp"
#include "io/system_file.hpp"
#include "varve/file_system.hpp"

namespace varve::io {

namespace {

#ifndef RENAME_NOREPLACE  // musl 1.2.5 has no wrapper for this system call
constexpr unsigned RENAME_NOREPLACE = 1;
constexpr unsigned RENAME_EXCHANGE = 2;

int renameat2(int from_directory, const char* from, int to_directory, const char* to,
              unsigned flags) {
  return static_cast<int>(::syscall(SYS_renameat2, from_directory, from, to_directory, to, flags));
}
#endif

bool plain_name(std::string_view name) {
  return !name.empty() && name != "." && name != ".." && name.find('/') == std::string_view::npos &&
         name.find('\0') == std::string_view::npos;
}

Result<void> check_name(std::string_view name, const std::string& directory) {
  if (plain_name(name)) {
    return {};
  }
  return fail(ErrorCode::invalid_argument, "name", "not a plain file name", join(directory, name));
}

int open_directory_at(int directory, const char* name, int extra_flags) {
  return uninterrupted(
      [&] { return ::openat(directory, name, O_RDONLY | O_DIRECTORY | O_CLOEXEC | extra_flags); });
}

// A path that the system would read only up to its first NUL names another thing than was said.
Result<void> check_path(const std::string& path) {
  if (path.find('\0') == std::string::npos) {
    return {};
  }
  return fail(ErrorCode::invalid_argument, "path", "the path contains a NUL byte", path);
}

constexpr std::string_view k_address_reason = "address";

// To the system, "s3://bucket/log" is a relative path, and a writer would create it below the
// working directory. It is a path here only if such a directory exists already.
Result<void> refuse_address(const std::string& anchor, const std::string& path) {
  const std::string first = path.substr(0, path.find('/'));
  struct stat info{};
  if ((first != "s3:" && first != "http:" && first != "https:") ||
      ::stat((anchor + first).c_str(), &info) == 0) {
    return {};
  }
  Error error = fail_errno(ENOENT, std::string(k_address_reason), path).error();
  error.message = "a local path is needed here, not an address";
  return std::unexpected(std::move(error));
}

class PosixDirectory final : public SystemDirectory, public HardLinks {
 public:
  PosixDirectory(Descriptor descriptor, std::string path, std::string origin)
      : descriptor_(std::move(descriptor)), path_(std::move(path)), origin_(std::move(origin)) {}

  const std::string& path() const override { return path_; }

  Result<std::vector<DirectoryEntry>> list() const override {
    Descriptor copy(open_directory_at(fd(), ".", 0));
    if (!copy.valid()) {
      return fail_errno(errno, "open", path_);
    }
    const std::unique_ptr<DIR, int (*)(DIR*)> stream(::fdopendir(copy.get()), &::closedir);
    if (!stream) {
      return fail_errno(errno, "list", path_);
    }
    copy.release();  // the stream owns it now
    std::vector<DirectoryEntry> out;
    for (;;) {
      errno = 0;
      const dirent* entry = ::readdir(stream.get());
      if (entry == nullptr) {
        if (errno != 0) {
          return fail_errno(errno, "list", path_);
        }
        return out;
      }
      const std::string name = entry->d_name;
      if (name == "." || name == "..") {
        continue;
      }
      auto identity = identity_of(name);
      if (identity) {
        out.push_back({name, *identity});
      } else if (identity.error().system_errno != ENOENT) {  // gone meanwhile: not listed
        return std::unexpected(std::move(identity).error());
      }
    }
  }

  Result<FileIdentity> identity() const override {
    struct stat info{};
    if (::fstat(fd(), &info) != 0) {
      return fail_errno(errno, "stat", path_);
    }
    return identity_from(info);
  }
  Result<FileIdentity> identity_of(std::string_view name) const override {
    VARVE_TRY(check_name(name, path_));
    struct stat info{};
    if (::fstatat(fd(), std::string(name).c_str(), &info, AT_SYMLINK_NOFOLLOW) != 0) {
      return fail_errno(errno, "stat", join(path_, name));
    }
    return identity_from(info);
  }

  Result<std::unique_ptr<File>> open_file(std::string_view name, OpenMode mode) const override {
    VARVE_TRY(check_name(name, path_));
    return open_regular(fd(), std::string(name).c_str(), mode, O_NOFOLLOW, join(path_, name),
                        origin_);
  }
  Result<std::unique_ptr<Directory>> open_directory(std::string_view name) const override {
    VARVE_TRY(check_name(name, path_));
    Descriptor descriptor(open_directory_at(fd(), std::string(name).c_str(), O_NOFOLLOW));
    if (!descriptor.valid()) {
      return fail_errno(errno, "open", join(path_, name));
    }
    return std::make_unique<PosixDirectory>(std::move(descriptor), join(path_, name), origin_);
  }

  Result<void> make_directory(std::string_view name, std::uint32_t mode) override {
    return change(name, "mkdir", [&](const char* n) { return ::mkdirat(fd(), n, mode); });
  }
  Result<void> rename(std::string_view from, Directory& to_directory,
                      std::string_view to) override {
    return rename_with(from, to_directory, to, 0);
  }
  Result<void> rename_no_replace(std::string_view from, Directory& to_directory,
                                 std::string_view to) override {
    auto renamed = rename_with(from, to_directory, to, RENAME_NOREPLACE);
    if (!is_unsupported(renamed)) {
      return renamed;
    }
    return rename_without_flag(*this, from, to_directory, to,
                               [&] { return link(from, to_directory, to); });
  }
  Result<void> link(std::string_view from, Directory& to_directory, std::string_view to) override {
    VARVE_TRY(check_name(to, to_directory.path()));
    const int target = descriptor_of(to_directory).value_or(-1);
    return change(from, "link", [&](const char* n) {
      return ::linkat(fd(), n, target, std::string(to).c_str(), 0);
    });
  }
  Result<void> rename_under_lock(std::string_view from, std::string_view to) override {
    auto renamed = rename_with(from, *this, to, RENAME_NOREPLACE);
    if (!is_unsupported(renamed)) {
      return renamed;
    }
    return rename_without_flag(*this, from, *this, to, nullptr);
  }
  Result<void> exchange(std::string_view name, std::string_view other) override {
    auto exchanged = rename_with(name, *this, other, RENAME_EXCHANGE);
    if (!is_unsupported(exchanged)) {
      return exchanged;
    }
    return fail_errno(ENOTSUP, "exchange", join(path_, name));
  }
  Result<void> remove_file(std::string_view name) override {
    return change(name, "unlink", [&](const char* n) { return ::unlinkat(fd(), n, 0); });
  }
  Result<void> remove_directory(std::string_view name) override {
    return change(name, "rmdir", [&](const char* n) { return ::unlinkat(fd(), n, AT_REMOVEDIR); });
  }
  Result<void> sync() override {
    if (::fsync(fd()) != 0) {
      return fail_errno(errno, "sync", path_);
    }
    return {};
  }

  int descriptor() const override { return fd(); }

 private:
  int fd() const { return descriptor_.get(); }
  template <class Call>
  Result<void> change(std::string_view name, const char* call_name, Call call) {
    VARVE_TRY(check_name(name, path_));
    if (call(std::string(name).c_str()) != 0) {
      return fail_errno(errno, call_name, join(path_, name));
    }
    return {};
  }
  Result<void> rename_with(std::string_view from, Directory& to_directory, std::string_view to,
                           unsigned flags) {
    VARVE_TRY(check_name(to, to_directory.path()));
    const auto* target = ability<PosixDirectory>(to_directory);
    if (target == nullptr) {
      return fail(ErrorCode::invalid_argument, "rename",
                  "the directories are on different file systems", path_);
    }
    const std::string to_name(to);
    return change(from, "rename", [&](const char* n) {
      return renameat2(fd(), n, target->fd(), to_name.c_str(), flags);
    });
  }

  Descriptor descriptor_;
  std::string path_;
  std::string origin_;
};

// With a final slash; empty if it has no path.
std::string working_directory() {
  std::array<char, PATH_MAX> buffer;
  return ::getcwd(buffer.data(), buffer.size()) == nullptr ? "" : join(buffer.data(), "");
}

bool leads_to(const char* path, const FileIdentity& identity) {
  struct stat info{};
  return ::stat(path, &info) == 0 && identity_from(info).same_object(identity);
}

class PosixFileSystem final : public FileSystem {
 public:
  PosixFileSystem() = default;
  PosixFileSystem(std::string anchor, const FileIdentity& identity)
      : anchor_(std::move(anchor)), anchor_identity_(identity) {}

  Result<FileIdentity> identity_of(const std::string& path) override {
    return resolved(path, [&](const char* name) -> Result<FileIdentity> {
      struct stat info{};
      if (::stat(name, &info) != 0) {
        return fail_errno(errno, "stat", path);
      }
      return identity_from(info);
    });
  }
  Result<std::unique_ptr<Directory>> open_directory(const std::string& path) override {
    return resolved(path, [&](const char* name) -> Result<std::unique_ptr<Directory>> {
      Descriptor descriptor(open_directory_at(AT_FDCWD, name, 0));
      if (!descriptor.valid()) {
        return fail_errno(errno, "open", path);
      }
      return std::make_unique<PosixDirectory>(std::move(descriptor), path, origin_of(path));
    });
  }
  Result<std::unique_ptr<File>> open_file(const std::string& path, OpenMode mode) override {
    return resolved(path, [&](const char* name) {
      return open_regular(AT_FDCWD, name, mode, 0, path, origin_of(path));
    });
  }
  Result<std::unique_ptr<Directory>> make_directories(const std::string& path) override {
    auto existing = open_directory(path);
    if (existing || existing.error().system_errno != ENOENT ||
        existing.error().reason == k_address_reason) {
      return existing;
    }
    const SplitPath split = split_path(path);
    VARVE_ASSIGN(auto parent, make_directories(split.parent));
    if (split.name == "." || split.name == "..") {
      return open_directory(path);  // the parent had to be there for it to mean something
    }
    auto made = parent->make_directory(split.name, 0700);
    if (!made && made.error().system_errno != EEXIST) {
      return std::unexpected(std::move(made).error());
    }
    VARVE_TRY(parent->sync());
    return open_directory(path);
  }

  // One object per working directory, never freed. The list takes no lock, which a fork could leave
  // held; two threads may add the same directory, which is harmless.
  FileSystem& anchored() override {
    static std::atomic<PosixFileSystem*> all = nullptr;
    if (!anchor_.empty()) {
      return *this;
    }
    std::string here = working_directory();
    struct stat info{};
    if (here.empty() || ::stat(".", &info) != 0) {
      return *this;
    }
    const FileIdentity identity = identity_from(info);
    for (PosixFileSystem* known = all; known != nullptr; known = known->next_) {
      if (known->anchor_identity_.same_object(identity) && known->anchor_ == here) {
        return *known;
      }
    }
    auto* added = new PosixFileSystem(std::move(here), identity);
    added->next_ = all;
    while (!all.compare_exchange_weak(added->next_, added)) {
    }
    return *added;
  }

 private:
  std::string origin_of(const std::string& path) const {
    if (path.starts_with('/')) {
      return {};
    }
    return anchor_.empty() ? working_directory() : anchor_;
  }

  // Calls with the name that `path` has for the system.
  template <class Call>
  auto resolved(const std::string& path, Call call) const -> decltype(call("")) {
    VARVE_TRY(check_path(path));
    VARVE_TRY(refuse_address(anchor_, path));
    if (anchor_.empty() || path.empty() || path.starts_with('/')) {
      return call(path.c_str());
    }
    auto result = call((anchor_ + path).c_str());
    // A process can work in a directory that it cannot reach from the root, as under `sudo -u`.
    if (!result && !leads_to(anchor_.c_str(), anchor_identity_) &&
        leads_to(".", anchor_identity_)) {
      return call(path.c_str());
    }
    return result;
  }

  std::string anchor_;  // empty: relative paths follow the working directory
  FileIdentity anchor_identity_;
  PosixFileSystem* next_ = nullptr;
};

}  // namespace

FileSystem& posix_file_system() {
  // Never destroyed: other threads may use it while the process exits.
  static auto* const file_system = new PosixFileSystem;
  return *file_system;
}

}  // namespace varve::io
