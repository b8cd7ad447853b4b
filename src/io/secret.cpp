// SPDX-License-Identifier: MIT OR Apache-2.0
#include "io/secret.hpp"

#include <fcntl.h>
#include <poll.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <map>
#include <mutex>
#include <optional>
#include <span>
#include <utility>

#include "base/whole_number.hpp"
#include "io/posix_calls.hpp"

namespace varve::io {

namespace {

// A socket cannot be opened through /dev/fd, so an inherited descriptor is used as it is.
std::optional<int> inherited_descriptor(std::string_view path) {
  for (const std::string_view prefix : {"/dev/fd/", "/proc/self/fd/"}) {
    if (path.starts_with(prefix)) {
      return base::whole_number<int>(path.substr(prefix.size()));
    }
  }
  return path == "/dev/stdin" ? std::optional(0) : std::nullopt;
}

Result<std::string> read_to_end(const std::string& path, std::size_t max_bytes) {
  const std::optional<int> inherited = inherited_descriptor(path);
  const Descriptor descriptor(uninterrupted([&] {
    return inherited ? ::fcntl(*inherited, F_DUPFD_CLOEXEC, 0)
                     : ::open(path.c_str(), O_RDONLY | O_CLOEXEC | O_NOCTTY);
  }));
  if (!descriptor.valid()) {
    return fail_errno(errno, "open", path);
  }
  std::string text(max_bytes, '\0');
  std::size_t size = 0;
  while (size < max_bytes) {
    const ssize_t got = uninterrupted(
        [&] { return ::read(descriptor.get(), text.data() + size, max_bytes - size); });
    if (got == 0) {
      break;
    }
    if (got > 0) {
      size += static_cast<std::size_t>(got);
    } else if (pollfd wait{descriptor.get(), POLLIN, 0}; errno == EAGAIN) {
      ::poll(&wait, 1, -1);
    } else {
      return fail_errno(errno, "read", path);
    }
  }
  text.resize(size);
  return text;
}

Result<std::string> read_pipe_once(const std::string& path, const struct stat& pipe,
                                   std::size_t max_bytes) {
  static std::mutex mutex;
  static std::map<std::pair<dev_t, ino_t>, std::string> remembered;  // guarded by `mutex`
  const std::lock_guard guard(mutex);
  const std::pair key(pipe.st_dev, pipe.st_ino);
  if (!remembered.contains(key)) {
    VARVE_ASSIGN(std::string text, read_to_end(path, max_bytes));
    remembered.emplace(key, std::move(text));
  }
  return remembered[key];
}

}  // namespace

Result<std::string> read_secret(FileSystem& files, const std::string& path, std::size_t max_bytes) {
  const auto file = files.open_file(path, OpenMode::read);
  if (struct stat info{}; !file && &files.anchored() == &posix_file_system().anchored() &&
                          ::stat(path.c_str(), &info) == 0 &&
                          (S_ISFIFO(info.st_mode) || S_ISSOCK(info.st_mode))) {
    return read_pipe_once(path, info, max_bytes);
  }
  if (!file) {
    return std::unexpected(file.error());
  }
  std::string text(max_bytes, '\0');
  VARVE_ASSIGN(const std::size_t size,
               (*file)->read_at(std::as_writable_bytes(std::span(text)), 0));
  text.resize(size);
  return text;
}

}  // namespace varve::io
