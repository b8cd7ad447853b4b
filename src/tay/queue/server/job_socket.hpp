// SPDX-License-Identifier: MIT OR Apache-2.0
// The Unix socket of a store's owner, and how other processes find it.
//
// A store may not contain a socket, so the owner writes the socket's path into the regular file
// model::k_socket_note_name. The file may be stale or copied; a client therefore names the store in
// its `hello`, and the owner of any other store refuses it.
//
// Two further sockets serve the clients for which that is not enough:
//
//   client                          socket                     exists
//   cannot read the store           STORE.sock                 if the group is admitted
//   sees only the store's volume    epochs/.varve-socket       once a client has asked for it
//
// The second is made only on request, because some tools fail to copy a directory with a socket.
// The owner holds k_listening_signal. A client that sees it and cannot connect holds
// k_inner_socket_signal. varve/tasks/_address.py is the same search in Python.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "io/fork.hpp"
#include "io/posix_calls.hpp"
#include "varve/file_system.hpp"
#include "varve/tay_listen.hpp"

namespace varve::tay {

// On the store's directory; see io::RangeLocks.
inline constexpr std::uint64_t k_listening_signal = 32;
inline constexpr std::uint64_t k_inner_socket_signal = 34;

// A descriptor that a forked child does not keep, so that peers notice when the owner dies.
class OwnSocket {
 public:
  explicit OwnSocket(io::Descriptor descriptor)
      : descriptor_(std::move(descriptor)), owner_(descriptor_, io::fork_count()) {
    owner_.enlist();
  }
  int get() const { return descriptor_.get(); }

 private:
  io::Descriptor descriptor_;
  io::LockOwner owner_;
};

// A listening socket that does not block. Its file is removed with it.
class ListeningSocket {
 public:
  ListeningSocket() = default;
  ListeningSocket(const ListeningSocket&) = delete;
  ListeningSocket& operator=(const ListeningSocket&) = delete;
  ~ListeningSocket();

  // Replaces a socket on which nobody listens, and nothing else.
  Result<void> open(const ListenOptions& options, const io::FileIdentity& store);
  // Opens a further socket at `path`, which admits nobody whom `first` does not.
  Result<void> open_like(const ListeningSocket& first, std::string path);
  // False if the socket's file was removed or replaced.
  bool is_reachable() const { return is_at(path_); }
  bool is_at(const std::string& path) const;
  // Makes a new socket at the path, as open() did.
  Result<void> bind();
  int get() const { return socket_ ? socket_->get() : -1; }
  const std::string& path() const { return path_; }  // absolute

 private:
  std::optional<OwnSocket> socket_;
  std::string path_;
  std::uint32_t mode_ = 0;
  std::optional<std::uint32_t> group_;  // unset: the one that a new file gets
  bool owns_directory_ = false;         // the default one, which is created and must be private
  std::optional<io::FileIdentity> identity_;
};

// The socket's group, if its mode and the directories above it let that connect.
std::optional<std::uint32_t> admitted_group(const std::string& socket_path);

// A connection that does not block. ErrorCode::io with the reason `connect`.
Result<io::Descriptor> connect_socket(const std::string& path);

// A path to the socket in `epochs`, valid while `root` is open, and short whatever the store's path
// is. Empty if the directory is not the operating system's.
std::string inner_socket_path(const io::Directory& root);
// STORE.sock, next to the directory that `store_path` leads to.
std::string adjacent_socket_path(const std::string& store_path);
// Removes nothing but a socket on which nobody listens.
Result<void> remove_stale_socket(const std::string& path);

// Of the store's lock file or, for a client that cannot see that, of its directory.
std::string identity_token(std::uint64_t device, std::uint64_t inode);
// Distinguishes a store from all others on this machine, its copies included.
Result<std::string> store_token(const io::Directory& root);
// Writes nothing if the note is correct.
Result<void> write_socket_note(io::Directory& root, std::string_view socket_path);
Result<std::string> read_socket_note(const io::Directory& root);

}  // namespace varve::tay
