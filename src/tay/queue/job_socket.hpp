// SPDX-License-Identifier: MIT OR Apache-2.0
// The Unix socket of a store's owner, and how other processes find it.
//
// A store may not contain a socket, so the owner writes the socket's path into the regular file
// model::k_socket_note_name. The file may be stale or copied; a client therefore names the store in
// its `hello`, and the owner of any other store refuses it.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "io/fork.hpp"
#include "io/posix_calls.hpp"
#include "varve/file_system.hpp"
#include "varve/tay_listen.hpp"

namespace varve::tay {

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
  // False if the socket's file was removed or replaced.
  bool is_reachable() const;
  // Makes a new socket at the path, as open() did.
  Result<void> bind();
  int get() const { return socket_ ? socket_->get() : -1; }
  const std::string& path() const { return path_; }  // absolute

 private:
  std::optional<OwnSocket> socket_;
  std::string path_;
  std::uint32_t mode_ = 0;
  bool owns_directory_ = false;  // the default one, which is created and must be private
  std::optional<io::FileIdentity> identity_;
};

// A connection that does not block. ErrorCode::io with the reason `connect`.
Result<io::Descriptor> connect_socket(const std::string& path);

// Distinguishes a store from all others on this machine, its copies included.
Result<std::string> store_token(const io::Directory& root);
// Writes nothing if the note is correct.
Result<void> write_socket_note(io::Directory& root, std::string_view socket_path);
Result<std::string> read_socket_note(const io::Directory& root);

}  // namespace varve::tay
