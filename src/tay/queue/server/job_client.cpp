// SPDX-License-Identifier: MIT OR Apache-2.0
#include "tay/queue/server/job_client.hpp"

#include <poll.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <limits>
#include <thread>
#include <tuple>
#include <utility>

#include "base/interrupt.hpp"
#include "base/reasons.hpp"
#include "io/range_lock.hpp"
#include "model/job_queue_format.hpp"
#include "tay/queue/server/job_socket.hpp"
#include "tay/queue/server/job_wire.hpp"
#include "tay/queue/server/owner_connection.hpp"

namespace varve::tay {

namespace {

// An owner looks for k_inner_socket_signal at least once a second.
constexpr std::chrono::seconds k_inner_socket_wait(4);
constexpr std::chrono::milliseconds k_inner_socket_poll(20);

std::unexpected<Error> no_listener(const std::string& store_path, const std::string& detail) {
  return fail(ErrorCode::locked, reasons::k_no_listener,
              "no process serves this store" + detail +
                  "; run `varve job serve`, or call listen() in the process that has it open",
              store_path);
}

// Of a reply to `hello`. Tay's own engine would ignore `store`, and release 0.9 has no `protocol`.
bool is_from_varve(const MapFields& reply) {
  return reply.has("protocol") || reply.has("supervises");
}

// Finds the socket of a store's owner, as job_socket.hpp describes.
class OwnerSearch {
 public:
  using Found = Result<std::unique_ptr<OwnerConnection>>;

  OwnerSearch(io::FileSystem& files, std::string store_path, std::chrono::milliseconds timeout)
      : files_(files), store_path_(std::move(store_path)), timeout_(timeout) {}

  Found run() {
    const auto root = files_.open_directory(store_path_);
    if (!root && root.error().system_errno != EACCES) {
      return std::unexpected(root.error());
    }
    const io::RangeLocks signals = root ? io::RangeLocks(**root) : io::RangeLocks();
    const auto listens = [&signals] {
      return signals.held_elsewhere(k_listening_signal, k_listening_signal + 1);
    };
    const bool listened = listens();  // before the attempt, or an owner may just have started
    const auto noted = root ? read_socket_note(**root) : std::unexpected(root.error());
    const bool is_private = !noted && noted.error().system_errno == EACCES;
    if (!noted && !is_private && !listened) {
      return noted.error().system_errno == ENOENT ? no_listener(store_path_, "")
                                                  : std::unexpected(noted.error());
    }
    std::ignore = ::stat(store_path_.c_str(), &store_);  // else STORE.sock is out of reach too
    token_ = identity_token(store_.st_dev, store_.st_ino);
    token_ = root ? store_token(**root).value_or(token_) : token_;
    Found found = noted ? greet(*noted, true) : greet(adjacent_socket_path(store_path_), false);
    // The noted socket may lie in a directory that is closed to this process alone.
    if (found || !listened || is_silent_ ||
        (found.error().reason != reasons::k_no_listener &&
         (!noted || found.error().system_errno != EACCES))) {
      return found;
    }
    const auto until = std::chrono::steady_clock::now() +
                       std::min<std::chrono::milliseconds>(timeout_, k_inner_socket_wait);
    for (auto other = greet(adjacent_socket_path(store_path_), false);
         listens() && std::chrono::steady_clock::now() < until;
         other = greet(inner_socket_path(**root), true)) {
      if (other || other.error().system_errno == EACCES) {
        if (!other && other.error().path == inner_socket_path(**root)) {
          other.error().path = store_path_ + "/epochs/" + std::string(model::k_socket_note_name);
        }
        return other;
      }
      signals.hold(k_inner_socket_signal);
      base::interruption_point();
      std::this_thread::sleep_for(k_inner_socket_poll);
    }
    return found;
  }

 private:
  // Any user may be able to create a socket next to the store. One that the store does not name
  // must therefore belong to the store's owner, to this user or to root.
  Found greet(const std::string& path, bool is_in_store) {
    auto socket = connect_socket(path);
    if (!socket && socket.error().system_errno == EACCES) {
      socket.error().message +=
          "; another user needs a server with `--socket-mode 660`, membership in the socket's "
          "group, and search permission (chmod g+x) on the directories above it";
      return std::unexpected(std::move(socket).error());
    }
    if (!socket) {
      return no_listener(store_path_, " (nothing listens on " + path + ')');
    }
    ucred peer{};
    socklen_t size = sizeof peer;
    if (!is_in_store && (::getsockopt(socket->get(), SOL_SOCKET, SO_PEERCRED, &peer, &size) != 0 ||
                         (peer.uid != 0 && peer.uid != ::geteuid() && peer.uid != store_.st_uid))) {
      return no_listener(store_path_, " (" + path + " belongs to another user)");
    }
    Json hello = Json::object();
    hello.set("mode", "client").set("runtime_id", "varve").set("max_concurrency", 0);
    hello.set("store", token_);
    std::string greeting;
    append_frame(greeting, "hello", "hello", std::move(hello));
    auto owner = std::make_unique<OwnerConnection>(*std::move(socket), timeout_);
    const auto greeted = owner->exchange(greeting);
    is_silent_ = !greeted;
    const auto reply = accepted_reply(greeted.value_or(""));
    if (!reply || (!is_in_store && !is_from_varve(MapFields(*reply)))) {
      return no_listener(
          store_path_,
          " (" + path + (greeted ? " belongs to another store)" : " does not answer)"));
    }
    return owner;
  }

  io::FileSystem& files_;
  std::string store_path_;
  std::chrono::milliseconds timeout_;
  struct stat store_{};
  std::string token_;
  bool is_silent_ = false;  // the last socket accepted the connection, and did not answer
};

}  // namespace

bool OwnerConnection::may_wait() const {
  base::interruption_point();
  return std::chrono::steady_clock::now() < deadline_;
}

bool OwnerConnection::await(short events, std::chrono::milliseconds longest) const {
  if (errno != EAGAIN && errno != EINTR) {
    return false;
  }
  pollfd wanted{socket_.get(), events, 0};
  ::poll(&wanted, 1, static_cast<int>(longest.count()));
  return true;
}

bool OwnerConnection::send(std::string_view frames) const {
  while (!frames.empty() && may_wait()) {
    const ssize_t count = ::send(socket_.get(), frames.data(), frames.size(), MSG_NOSIGNAL);
    if (count >= 0) {
      frames.remove_prefix(static_cast<std::size_t>(count));
    } else if (!await(POLLOUT, base::k_interrupt_interval)) {
      break;
    }
  }
  return frames.empty();
}

std::optional<std::string> OwnerConnection::receive(std::chrono::milliseconds check_interval) {
  std::array<char, 16'384> buffer{};
  while (may_wait()) {
    std::string_view rest = input_;
    if (const auto frame = take_frame(rest, std::numeric_limits<std::uint32_t>::max());
        frame && *frame) {
      std::string text(**frame);
      input_.erase(0, input_.size() - rest.size());
      return text;
    }
    const ssize_t count = ::recv(socket_.get(), buffer.data(), buffer.size(), 0);
    if (count > 0) {
      input_.append(buffer.data(), static_cast<std::size_t>(count));
    } else if (count == 0 || !await(POLLIN, check_interval)) {
      break;
    }
  }
  return std::nullopt;
}

std::optional<std::string> OwnerConnection::exchange(std::string_view frame) {
  if (!send(frame)) {
    return std::nullopt;
  }
  return receive();
}

void OwnerConnection::shut_down() const { ::shutdown(socket_.get(), SHUT_RDWR); }

Result<std::string> request_frame(std::string_view type, std::string_view request_id, Json fields) {
  std::string frame;
  if (append_frame(frame, type, request_id, std::move(fields)) > k_max_frame_bytes) {
    return fail(ErrorCode::limit, "frame_bytes", "the request exceeds 1 MiB of JSON");
  }
  std::string_view rest = frame;
  VARVE_TRY(decode_message(take_frame(rest, k_max_frame_bytes).value().value()));
  return frame;
}

Result<Bytes> accepted_reply(std::string_view text) {
  VARVE_ASSIGN(WireMessage reply, decode_message(text));
  if (reply.type == "error") {
    MapFields in(reply.value);
    return std::unexpected(error_from_reply(in));
  }
  return std::move(reply.value);
}

Result<Bytes> ask_owner(io::FileSystem& files, const std::string& store_path, std::string_view type,
                        Json fields, std::chrono::milliseconds timeout,
                        std::chrono::milliseconds work_time) {
  auto request = request_frame(type, "request", std::move(fields));
  if (!request) {
    if (request.error().code == ErrorCode::limit) {
      request.error().path = store_path;
    }
    return std::unexpected(std::move(request).error());
  }
  VARVE_ASSIGN(const auto owner, OwnerSearch(files, store_path, timeout).run());
  owner->extend(work_time);
  const auto reply = owner->exchange(*request);
  if (!reply) {
    return fail(ErrorCode::io, reasons::k_unknown_outcome,
                "the store's owner did not reply, so a change may or may not be stored; check the "
                "job, or repeat the request with the same id",
                store_path);
  }
  auto out = accepted_reply(*reply);
  if (!out) {
    out.error().path = store_path;
  }
  return out;
}

}  // namespace varve::tay
