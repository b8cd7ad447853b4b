// SPDX-License-Identifier: MIT OR Apache-2.0
// The operating system's files.
#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#include <cerrno>
#include <chrono>
#include <limits>

#include "base/interrupt.hpp"
#include "base/reasons.hpp"
#include "io/concurrent_sync.hpp"
#include "io/fallbacks.hpp"
#include "io/fork.hpp"
#include "io/modified_time.hpp"
#include "io/posix_calls.hpp"
#include "io/read_meter.hpp"
#include "io/system_file.hpp"
#include "varve/file_system.hpp"

namespace varve::io {

namespace {

// Since 1970; a time that 64 bits cannot hold (file systems know years far beyond 2262) becomes the
// nearest one that they can.
std::int64_t nanoseconds(const timespec& time) {
  constexpr std::int64_t k_second = 1'000'000'000;
  constexpr std::int64_t k_most = std::numeric_limits<std::int64_t>::max();
  if (time.tv_sec > k_most / k_second - 1) {
    return k_most;
  }
  if (time.tv_sec < -(k_most / k_second - 1)) {
    return -k_most;
  }
  return time.tv_sec * k_second + time.tv_nsec;
}

// Whether the system's calls can say such an offset at all.
bool is_offset(std::uint64_t offset) {
  return offset <= static_cast<std::uint64_t>(std::numeric_limits<off_t>::max());
}

// As fstatat, but sets only the type, device and inode. Since Linux 6.13, asking for a file's times
// makes its next write change them, and a data sync may then have to write the inode too.
int stat_object(int directory, const char* name, struct stat& info, int flags) {
  struct statx found{};
  if (::statx(directory, name, flags, STATX_TYPE | STATX_INO, &found) != 0) {
    return ::fstatat(directory, name, &info, flags);  // a sandbox may refuse statx
  }
  info.st_mode = found.stx_mode;
  info.st_dev = makedev(found.stx_dev_major, found.stx_dev_minor);
  info.st_ino = found.stx_ino;
  return 0;
}

}  // namespace

FileIdentity identity_from(const struct stat& info) {
  FileIdentity out;
  out.device = info.st_dev;
  out.inode = info.st_ino;
  out.links = info.st_nlink;
  out.size_bytes = static_cast<std::uint64_t>(info.st_size);
  out.allocated_bytes = static_cast<std::uint64_t>(info.st_blocks) * 512;
  out.type = S_ISREG(info.st_mode)   ? FileType::regular
             : S_ISDIR(info.st_mode) ? FileType::directory
             : S_ISLNK(info.st_mode) ? FileType::symlink
                                     : FileType::other;
  out.mode = info.st_mode & 07777;
  out.modified_ns = nanoseconds(info.st_mtim);
  out.changed_ns = nanoseconds(info.st_ctim);
  return out;
}

namespace {

class PosixFile final : public SystemFile, public SettableTime, public ConcurrentSync {
 public:
  PosixFile(Descriptor descriptor, std::string path, const std::string& origin,
            const FileIdentity& opened, std::uint64_t forks)
      : descriptor_(std::move(descriptor)),
        lock_owner_(descriptor_, forks),
        path_(std::move(path)),
        absolute_path_(origin + path_),
        opened_(opened) {}

  const std::string& path() const override { return path_; }

  Result<std::size_t> read_at(std::span<std::byte> buffer, std::uint64_t offset) const override {
    base::interruption_point();
    std::size_t done = 0;
    while (done < buffer.size() && is_offset(offset + done)) {
      const ssize_t n = ::pread(descriptor_.get(), buffer.data() + done, buffer.size() - done,
                                static_cast<off_t>(offset + done));
      if (n < 0) {
        if (errno == EINTR) continue;
        auto failed = fail_errno(errno, "read", path_);
        failed.error().offset = offset + done;
        return failed;
      }
      if (n == 0) {
        break;
      }
      done += static_cast<std::size_t>(n);
    }
    read_meter().count(done);
    return done;
  }

  Result<void> write_at(std::span<const std::byte> bytes, std::uint64_t offset) override {
    VARVE_TRY(usable());
    unsynced_ = true;
    std::size_t done = 0;
    while (done < bytes.size()) {
      const ssize_t n = ::pwrite(descriptor_.get(), bytes.data() + done, bytes.size() - done,
                                 static_cast<off_t>(offset + done));
      if (n < 0 && errno == EINTR) {
        continue;
      }
      if (n <= 0) {
        poisoned_ = true;
        return fail_errno(n < 0 ? errno : ENOSPC, "write", path_);
      }
      done += static_cast<std::size_t>(n);
    }
    return {};
  }

  Result<void> truncate(std::uint64_t size_bytes) override {
    return change("truncate", [&] {
      return uninterrupted([&] { return ::ftruncate(fd(), static_cast<off_t>(size_bytes)); });
    });
  }
  Result<void> allocate(std::uint64_t offset, std::uint64_t length) override {
    auto allocated = reserve_or_free("allocate", 0, offset, length);
    if (length == 0 || !is_offset(offset) || !is_offset(length) || !is_unsupported(allocated)) {
      return allocated;
    }
    // On NFS a failed write can report the loss of an earlier one. With none outstanding, only the
    // zeros were lost and the handle stays usable.
    const bool earlier_writes = unsynced_;
    auto extended = extend_with_zeros(*this, offset + length);
    poisoned_ = poisoned_ && earlier_writes;
    return extended;
  }
  Result<void> reserve(std::uint64_t offset, std::uint64_t length) override {
    auto reserved = reserve_or_free("reserve", FALLOC_FL_KEEP_SIZE, offset, length);
    // A log has finished the bytes before its reservation. Writing them back now shortens the sync
    // at the end of its segment, which still reports any error.
    constexpr std::uint64_t k_write_back_bytes = std::uint64_t{1} << 20;
    if (const std::uint64_t finished = offset - offset % k_write_back_bytes; finished != 0) {
      ::sync_file_range(fd(), 0, static_cast<off_t>(finished), SYNC_FILE_RANGE_WRITE);
    }
    if (!is_unsupported(reserved)) {
      return reserved;
    }
    struct statvfs space{};
    if (::fstatvfs(fd(), &space) != 0 || space.f_blocks == 0 || space.f_frsize == 0) {
      return {};  // the file system does not report its free space
    }
    const std::uint64_t free_blocks = ::geteuid() == 0 ? space.f_bfree : space.f_bavail;
    const std::uint64_t block = space.f_frsize;
    const std::uint64_t new_blocks =
        (offset + length + block - 1) / block - (offset + block - 1) / block;
    return new_blocks <= free_blocks ? Result<void>() : fail_errno(ENOSPC, "reserve", path_);
  }
  Result<void> punch_hole(std::uint64_t offset, std::uint64_t length) override {
    auto punched =
        reserve_or_free("punch_hole", FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, offset, length);
    if (length != 0 && is_unsupported(punched)) {
      return fail_errno(ENOTSUP, "punch_hole", path_);
    }
    return punched;
  }

  Result<void> set_modified_time(std::int64_t time_ns) override {
    VARVE_TRY(usable());
    const std::chrono::nanoseconds time(time_ns);
    const auto seconds = std::chrono::floor<std::chrono::seconds>(time);
    const timespec times[] = {{0, UTIME_OMIT}, {seconds.count(), (time - seconds).count()}};
    return ::futimens(fd(), times) == 0 ? Result<void>() : fail_errno(errno, "set_time", path_);
  }

  Result<std::optional<std::uint64_t>> next_data(std::uint64_t offset) const override {
    if (!is_offset(offset)) {
      return std::optional<std::uint64_t>();
    }
    const off_t at = ::lseek(fd(), static_cast<off_t>(offset), SEEK_DATA);
    if (at >= 0) {
      return static_cast<std::uint64_t>(at);
    }
    if (errno == ENXIO) {
      return std::optional<std::uint64_t>();
    }
    if (errno == EINVAL) {
      return offset;
    }
    return fail_errno(errno, "seek", path_);
  }
  Result<std::uint64_t> next_hole(std::uint64_t offset) const override {
    const off_t at = ::lseek(fd(), static_cast<off_t>(offset), SEEK_HOLE);
    if (at >= 0) {
      return static_cast<std::uint64_t>(at);
    }
    if (errno == ENXIO || errno == EINVAL) {
      VARVE_ASSIGN(const FileIdentity info, identity());
      return info.size_bytes;
    }
    return fail_errno(errno, "seek", path_);
  }

  Result<void> sync() override {
    unsynced_ = false;
    return change("sync", [&] { return ::fsync(fd()); });
  }
  Result<void> data_sync() override {
    unsynced_ = false;
    return change("sync", [&] { return ::fdatasync(fd()); });
  }
  Result<void> data_sync_concurrently() const override {
    if (::fdatasync(fd()) != 0) {
      return fail_errno(errno, "sync", path_);
    }
    return {};
  }

  Result<FileIdentity> identity() const override {
    struct stat info{};
    if (::fstat(fd(), &info) != 0) {
      return fail_errno(errno, "stat", path_);
    }
    return identity_from(info);
  }

  Result<bool> is_at_path() const override {
    struct stat info{};
    if (stat_object(AT_FDCWD, absolute_path_.c_str(), info, 0) == 0) {
      return identity_from(info).same_object(opened_);
    }
    if (errno == ENOENT || errno == ENOTDIR || errno == ESTALE) {
      return false;
    }
    // The path cannot be followed (the process dropped privileges, say); a deletion still shows.
    VARVE_ASSIGN(const FileIdentity now, identity());
    return now.links != 0;
  }

  Result<void> lock(LockKind kind) override {
    const int operation = (kind == LockKind::exclusive ? LOCK_EX : LOCK_SH) | LOCK_NB;
    while (::flock(descriptor_to_lock(), operation) != 0) {
      if (errno == EINTR) continue;
      if (errno == EWOULDBLOCK) {
        return fail(ErrorCode::locked, "locked", "another process holds the lock", path_);
      }
      return fail_errno(errno, "lock", path_);
    }
    locked_ = true;
    return {};
  }
  Result<void> unlock() override {
    if (::flock(fd(), LOCK_UN) != 0) {
      return fail_errno(errno, "unlock", path_);
    }
    locked_ = false;
    return {};
  }

  bool locked_elsewhere() const override {
    struct stat info{};
    return !locked_ && ::fstat(fd(), &info) == 0 && flock_is_held(fd(), info.st_dev, info.st_ino);
  }

  int descriptor() const override { return fd(); }
  int descriptor_to_lock() const override {
    lock_owner_.enlist();
    return fd();
  }
  bool poisoned() const override { return poisoned_; }
  void read_ahead(std::uint64_t offset, std::uint64_t length) const override {
    ::posix_fadvise(fd(), static_cast<off_t>(offset), static_cast<off_t>(length),
                    POSIX_FADV_WILLNEED);
  }

 private:
  int fd() const { return descriptor_.get(); }
  Result<void> usable() const {
    if (poisoned_) {
      return fail(ErrorCode::poisoned, "poisoned",
                  "an earlier write or sync of this file failed; reopen and recover", path_);
    }
    return {};
  }
  // A failure leaves the handle good: no byte that a reader sees has changed.
  Result<void> reserve_or_free(const char* name, int mode, std::uint64_t offset,
                               std::uint64_t length) {
    VARVE_TRY(usable());
    const int result = uninterrupted([&] {
      return ::fallocate(fd(), mode, static_cast<off_t>(offset), static_cast<off_t>(length));
    });
    return result == 0 ? Result<void>() : fail_errno(errno, name, path_);
  }
  template <class Call>
  Result<void> change(const char* name, Call call) {
    VARVE_TRY(usable());
    if (call() != 0) {
      const int error = errno;
      poisoned_ = true;
      return fail_errno(error, name, path_);
    }
    return {};
  }

  Descriptor descriptor_;
  mutable LockOwner lock_owner_;
  std::string path_;
  std::string absolute_path_;
  FileIdentity opened_;  // only for same_object()
  bool poisoned_ = false;
  bool unsynced_ = false;
  bool locked_ = false;
};

int flags_of(OpenMode mode) {
  switch (mode) {
    case OpenMode::read:
      return O_RDONLY;
    case OpenMode::read_write:
      return O_RDWR;
    case OpenMode::create:
      return O_RDWR | O_CREAT;
    case OpenMode::create_exclusive:
      return O_RDWR | O_CREAT | O_EXCL;
  }
  return O_RDONLY;
}

}  // namespace

Result<std::unique_ptr<File>> open_regular(int directory, const char* name, OpenMode mode,
                                           int extra_flags, std::string path,
                                           const std::string& origin) {
  const auto refuse = [&] {
    return fail(ErrorCode::invalid_argument, reasons::k_file_type, "not a regular file", path);
  };
  // Opening a device can do things (rewind a tape, start a watchdog): look before.
  struct stat before{};
  const int stat_flags = (extra_flags & O_NOFOLLOW) != 0 ? AT_SYMLINK_NOFOLLOW : 0;
  if (stat_object(directory, name, before, stat_flags) == 0 &&
      identity_from(before).type == FileType::other) {
    return refuse();
  }
  // O_NONBLOCK: should a FIFO have taken the name meanwhile, opening it must not wait.
  const int flags = flags_of(mode) | O_CLOEXEC | O_NONBLOCK | O_NOCTTY | extra_flags;
  const auto open_with = [&](int more_flags) {
    return Descriptor(
        uninterrupted([&] { return ::openat(directory, name, flags | more_flags, 0600); }));
  };
  const std::uint64_t forks = fork_count();
  Descriptor descriptor;
  if (mode == OpenMode::read) {
    // Reading leaves the access time alone where the system permits that (to the owner or root).
    descriptor = open_with(O_NOATIME);
  }
  if (!descriptor.valid() && (mode != OpenMode::read || errno == EPERM)) {
    descriptor = open_with(0);
  }
  if (!descriptor.valid()) {
    return fail_errno(errno, "open", std::move(path));
  }
  struct stat info{};
  if (stat_object(descriptor.get(), "", info, AT_EMPTY_PATH) != 0) {
    return fail_errno(errno, "stat", std::move(path));
  }
  if (!S_ISREG(info.st_mode)) {
    return refuse();
  }
  return std::make_unique<PosixFile>(std::move(descriptor), std::move(path), origin,
                                     identity_from(info), forks);
}

}  // namespace varve::io
