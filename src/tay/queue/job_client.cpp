// SPDX-License-Identifier: MIT OR Apache-2.0
#include "tay/queue/job_client.hpp"

#include <poll.h>
#include <sys/socket.h>

#include <array>
#include <cerrno>
#include <limits>
#include <utility>

#include "base/interrupt.hpp"
#include "base/reasons.hpp"
#include "tay/queue/job_socket.hpp"
#include "tay/queue/job_wire.hpp"

namespace varve::tay {

namespace {

class OwnerConnection {
 public:
  OwnerConnection(io::Descriptor socket, std::chrono::milliseconds timeout)
      : socket_(std::move(socket)), deadline_(std::chrono::steady_clock::now() + timeout) {}

  // The JSON text of the reply; unset if none came.
  std::optional<std::string> exchange(std::string_view output) {
    std::string input;
    std::array<char, 16'384> buffer{};
    while (std::chrono::steady_clock::now() < deadline_) {
      base::interruption_point();
      const bool sends = !output.empty();
      const ssize_t count = sends
                                ? ::send(socket_.get(), output.data(), output.size(), MSG_NOSIGNAL)
                                : ::recv(socket_.get(), buffer.data(), buffer.size(), 0);
      if (count < 0 && (errno == EAGAIN || errno == EINTR)) {
        pollfd wanted{socket_.get(), static_cast<short>(sends ? POLLOUT : POLLIN), 0};
        ::poll(&wanted, 1, static_cast<int>(base::k_interrupt_interval.count()));
      } else if (count <= 0) {
        break;
      } else if (sends) {
        output.remove_prefix(static_cast<std::size_t>(count));
      } else {
        std::string_view rest = input.append(buffer.data(), static_cast<std::size_t>(count));
        const auto frame = take_frame(rest, std::numeric_limits<std::uint32_t>::max());
        if (frame && *frame) {
          return std::string(**frame);
        }
      }
    }
    return std::nullopt;
  }

 private:
  OwnSocket socket_;
  std::chrono::steady_clock::time_point deadline_;
};

}  // namespace

Result<Bytes> accepted_reply(std::string_view text) {
  VARVE_ASSIGN(WireMessage reply, decode_message(text));
  if (reply.type == "error") {
    MapFields in(reply.value);
    return std::unexpected(error_from_reply(in));
  }
  return std::move(reply.value);
}

Result<Bytes> ask_owner(io::FileSystem& files, const std::string& store_path, std::string_view type,
                        Json fields, std::chrono::milliseconds timeout) {
  std::string request;
  if (append_frame(request, type, "request", std::move(fields)) > k_max_frame_bytes) {
    return fail(ErrorCode::limit, "frame_bytes", "the request exceeds 1 MiB of JSON", store_path);
  }
  // The owner would close the connection, which looks like a lost reply.
  std::string_view frame = request;
  VARVE_TRY(decode_message(take_frame(frame, k_max_frame_bytes).value().value()));
  const auto no_listener = [&store_path](const std::string& detail) {
    return fail(ErrorCode::locked, reasons::k_no_listener,
                "no process serves this store" + detail +
                    "; run `varve job serve`, or call listen() in the process that has it open",
                store_path);
  };
  VARVE_ASSIGN(const auto root, files.open_directory(store_path));
  const auto socket_path = read_socket_note(*root);
  auto socket = socket_path ? connect_socket(*socket_path) : std::unexpected(socket_path.error());
  if (!socket) {
    const int number = socket.error().system_errno;
    return number == ENOENT || number == ECONNREFUSED || number == EAGAIN
               ? no_listener("")
               : std::unexpected(std::move(socket).error());
  }
  VARVE_ASSIGN(const std::string token, store_token(*root));
  Json hello = Json::object();
  hello.set("mode", "client").set("runtime_id", "varve").set("max_concurrency", 0);
  hello.set("store", token);
  std::string greeting;
  append_frame(greeting, "hello", "hello", std::move(hello));

  OwnerConnection owner(*std::move(socket), timeout);
  const auto greeted = owner.exchange(greeting);
  if (!greeted || !accepted_reply(*greeted)) {
    return no_listener(" (" + *socket_path +
                       (greeted ? " belongs to another store)" : " does not answer)"));
  }
  const auto reply = owner.exchange(request);
  if (!reply) {
    return fail(ErrorCode::io, reasons::k_unknown_outcome,
                "the store's owner did not reply, so a change may or may not be stored; check the "
                "job, or repeat the request with the same id",
                store_path);
  }
  auto out = accepted_reply(*reply);
  if (!out) {
    out.error().path = store_path;
    if (out.error().reason == reasons::k_unknown_type) {
      out.error().message =
          "the running server is from an earlier release, which cannot do this; restart it";
    }
  }
  return out;
}

}  // namespace varve::tay
