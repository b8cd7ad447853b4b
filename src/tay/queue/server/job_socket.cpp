// SPDX-License-Identifier: MIT OR Apache-2.0
// Other users get a second socket, so the server never changes the modes of the store's files.
// Containers get one inside the store, because an abstract socket does not cross network
// namespaces. It lies in `epochs`, the only directory whose entries Tay does not check.
#include "tay/queue/server/job_socket.hpp"

#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <sys/xattr.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdlib>
#include <filesystem>

#include "base/bytes.hpp"
#include "io/system_file.hpp"
#include "io/take_after.hpp"
#include "model/job_queue_format.hpp"
#include "tay/codec/layout.hpp"

namespace varve::tay {

namespace {

constexpr std::size_t k_max_socket_path_bytes = sizeof(sockaddr_un::sun_path) - 1;
// Tay's SDK passes over a longer default.
constexpr std::size_t k_max_default_path_bytes = 100;

std::unexpected<Error> bad_socket(const std::string& path, std::string message) {
  return fail(ErrorCode::invalid_argument, "socket_path", std::move(message), path);
}

std::unexpected<Error> socket_taken(const std::string& path, const std::string& by) {
  auto out = fail_errno(EEXIST, "bind", path);
  out.error().message = by + "; choose another socket path (--socket)";
  return out;
}

std::string variable(const char* name) {
  const char* const value = std::getenv(name);  // NOLINT(concurrency-mt-unsafe): never set here
  return value != nullptr ? value : "";
}

std::string default_socket_directory() {
  const std::string own = "/tay-" + std::to_string(::getuid());
  const auto usable = [](const std::string& parent, const std::string& name) {
    return !parent.empty() && ::access((parent + "/.").c_str(), W_OK | X_OK) == 0 &&
           (parent + name + "/tay.sock").size() <= k_max_default_path_bytes;
  };
  std::string directory = "/tmp" + own;
  if (const std::string runtime = variable("XDG_RUNTIME_DIR"); usable(runtime, "/tay")) {
    directory = runtime + "/tay";
  } else if (const std::string temporary = variable("TMPDIR"); usable(temporary, own)) {
    directory = temporary + own;
  }
  return directory;
}

Result<void> make_private_directory(const std::string& directory) {
  struct stat found{};
  if ((::mkdir(directory.c_str(), 0700) != 0 && errno != EEXIST) ||
      ::lstat(directory.c_str(), &found) != 0) {
    return fail_errno(errno, "mkdir", directory);
  }
  if (!S_ISDIR(found.st_mode) || found.st_uid != ::geteuid() || (found.st_mode & 022U) != 0) {
    return socket_taken(directory, "this is not a directory that only this user can change");
  }
  return {};
}

// Calls bind or connect on a new socket.
Result<io::Descriptor> addressed_socket(const std::string& path, const char* name,
                                        int (*call)(int, const sockaddr*, socklen_t)) {
  if (path.size() > k_max_socket_path_bytes || path.contains('\0')) {
    return bad_socket(path, "a socket's absolute path must not exceed 107 bytes");
  }
  sockaddr_un address{};
  address.sun_family = AF_UNIX;
  std::ranges::copy(path, std::begin(address.sun_path));
  io::Descriptor socket(::socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));
  if (!socket.valid() ||
      call(socket.get(), reinterpret_cast<const sockaddr*>(&address), sizeof address) != 0) {
    return fail_errno(errno, name, path);
  }
  return socket;
}

bool is_below(const std::filesystem::path& path, const io::FileIdentity& directory) {
  std::error_code ignored;
  for (auto above = std::filesystem::weakly_canonical(path, ignored); above.has_relative_path();
       above = above.parent_path()) {
    const auto identity = io::posix_file_system().identity_of(above.string());
    if (identity && identity->same_object(directory)) {
      return true;
    }
  }
  return false;
}

}  // namespace

Result<void> remove_stale_socket(const std::string& path) {
  struct stat found{};
  if (::lstat(path.c_str(), &found) != 0) {
    return {};
  }
  if (!S_ISSOCK(found.st_mode)) {
    return socket_taken(path, "the path exists and is not a socket");
  }
  const auto answered = connect_socket(path);
  if (answered || answered.error().system_errno == EAGAIN) {
    return socket_taken(path, "another process listens on this socket");
  }
  if (answered.error().system_errno != ECONNREFUSED) {
    return std::unexpected(answered.error());
  }
  return ::unlink(path.c_str()) == 0 ? Result<void>() : fail_errno(errno, "unlink", path);
}

Result<io::Descriptor> connect_socket(const std::string& path) {
  return addressed_socket(path, "connect", ::connect);
}

Result<void> ListeningSocket::open(const ListenOptions& options, const io::FileIdentity& store) {
  if (options.socket_mode != 0600 && options.socket_mode != 0660) {
    return fail(ErrorCode::invalid_argument, "socket_mode", "the socket's mode must be 600 or 660");
  }
  mode_ = options.socket_mode;
  group_ = options.socket_group;
  path_ = options.socket_path.empty() ? variable("TAY_SOCKET_PATH") : options.socket_path;
  owns_directory_ = path_.empty();
  if (owns_directory_) {
    path_ = default_socket_directory() + "/tay.sock";
  }
  std::error_code failure;
  path_ = std::filesystem::absolute(path_, failure).string();
  if (failure) {
    return fail_errno(failure.value(), "getcwd", options.socket_path);
  }
  if (is_below(path_, store)) {
    return bad_socket(path_, "the format allows no socket inside a store; put it elsewhere");
  }
  return bind();
}

Result<void> ListeningSocket::open_like(const ListeningSocket& first, std::string path) {
  path_ = std::move(path);
  mode_ = 0600;
  group_ = admitted_group(first.path_);
  if (group_) {
    mode_ = first.mode_;
  }
  return bind();
}

std::optional<std::uint32_t> admitted_group(const std::string& socket_path) {
  struct stat own{};
  std::error_code failure;
  auto above = std::filesystem::canonical(socket_path, failure);
  bool admits = !failure && ::lstat(socket_path.c_str(), &own) == 0 && (own.st_mode & S_IWGRP) != 0;
  while (admits && above.has_relative_path()) {
    above = above.parent_path();
    struct stat found{};
    admits = ::stat(above.c_str(), &found) == 0 &&
             (found.st_mode & (found.st_gid == own.st_gid ? S_IXGRP : S_IXOTH)) != 0;
  }
  return admits ? std::optional(own.st_gid) : std::nullopt;
}

Result<void> ListeningSocket::bind() {
  if (owns_directory_) {
    VARVE_TRY(make_private_directory(std::filesystem::path(path_).parent_path().string()));
  }
  VARVE_TRY(remove_stale_socket(path_));
  VARVE_ASSIGN(io::Descriptor bound, addressed_socket(path_, "bind", ::bind));
  const int descriptor = socket_.emplace(std::move(bound)).get();
  VARVE_ASSIGN(identity_, io::posix_file_system().identity_of(path_));
  if (group_) {
    // The directory's default ACL could admit further users. Most sockets have none to remove.
    ::lremovexattr(path_.c_str(), "system.posix_acl_access");
    if (::lchown(path_.c_str(), static_cast<uid_t>(-1), *group_) != 0) {
      return fail_errno(errno, "chown", path_);
    }
  }
  // Nobody can connect before listen(), so the mode applies to every connection.
  if (::chmod(path_.c_str(), mode_) != 0 || ::listen(descriptor, SOMAXCONN) != 0) {
    return fail_errno(errno, "listen", path_);
  }
  return {};
}

bool ListeningSocket::is_at(const std::string& path) const {
  struct stat found{};
  return identity_ && ::lstat(path.c_str(), &found) == 0 && found.st_dev == identity_->device &&
         found.st_ino == identity_->inode;
}

ListeningSocket::~ListeningSocket() {
  if (is_reachable()) {
    ::unlink(path_.c_str());
  }
}

std::string inner_socket_path(const io::Directory& root) {
  const auto descriptor = io::descriptor_of(root);
  return descriptor ? "/proc/self/fd/" + std::to_string(*descriptor) + '/' +
                          std::string(k_epochs_name) + '/' + std::string(model::k_socket_note_name)
                    : "";
}

std::string adjacent_socket_path(const std::string& store_path) {
  std::error_code failure;
  const std::string real = std::filesystem::canonical(store_path, failure).string();
  return (failure ? store_path : real) + ".sock";
}

std::string identity_token(std::uint64_t device, std::uint64_t inode) {
  return std::to_string(device) + ':' + std::to_string(inode);
}

Result<std::string> store_token(const io::Directory& root) {
  VARVE_ASSIGN(const io::FileIdentity lock, root.identity_of(k_lock_name));
  return identity_token(lock.device, lock.inode);
}

Result<void> write_socket_note(io::Directory& root, std::string_view socket_path) {
  if (read_socket_note(root) == socket_path) {
    return {};
  }
  VARVE_ASSIGN(const auto file, root.open_file(model::k_socket_note_name, io::OpenMode::create));
  VARVE_TRY(io::take_after(*file, root, std::string(k_lock_name), io::MadeFor::reading));
  VARVE_TRY(file->write_at(base::as_bytes(socket_path), 0));
  return file->truncate(socket_path.size());
}

Result<std::string> read_socket_note(const io::Directory& root) {
  VARVE_ASSIGN(const auto file, root.open_file(model::k_socket_note_name, io::OpenMode::read));
  std::string path(k_max_socket_path_bytes, '\0');
  VARVE_ASSIGN(const std::size_t size, file->read_at(std::as_writable_bytes(std::span(path)), 0));
  path.resize(size);
  return path;
}

}  // namespace varve::tay
