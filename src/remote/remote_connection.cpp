// SPDX-License-Identifier: MIT OR Apache-2.0
#include "remote/remote_connection.hpp"

#include <fcntl.h>
#include <httplib.h>
#include <sys/socket.h>

namespace varve::serve {

namespace {

// What of an answer lies in the kernel is lost when the process is killed, and sent again.
constexpr int k_receive_buffer_bytes = 1 << 20;
// Heads, lengths of chunks and the wrapping of TLS may be so much, and no more than the body.
constexpr std::uint64_t k_most_kept_bytes = std::uint64_t{8} << 20;

std::unique_ptr<httplib::ClientImpl> make_client(const RemoteAddress& address) {
#ifdef CPPHTTPLIB_OPENSSL_SUPPORT
  if (address.secure()) {
    return std::make_unique<httplib::SSLClient>(address.host, address.port);
  }
#endif
  return std::make_unique<httplib::ClientImpl>(address.host, address.port);
}

}  // namespace

RemoteConnection::RemoteConnection(const RemoteAddress& address, const RemoteOptions& options)
    : http_(make_client(address)) {
  http_->set_keep_alive(true);
  http_->set_tcp_nodelay(true);
  http_->set_url_encode(false);
  http_->set_decompress(false);
  http_->set_connection_timeout(options.connect_timeout);
  http_->set_read_timeout(options.read_timeout);
  http_->set_write_timeout(options.read_timeout);
  http_->set_socket_options([this](int socket) { adopt(socket); });
  // Certificates and names are always checked: there is no option against it.
  if (!options.ca_file.empty()) {
    http_->set_ca_cert_path(options.ca_file);
  }
  if (!options.api_key.empty()) {
    http_->set_bearer_token_auth(options.api_key);
  }
}

RemoteConnection::~RemoteConnection() = default;

// Before it is connected.
void RemoteConnection::adopt(int socket) {
  ::setsockopt(socket, SOL_SOCKET, SO_RCVBUF, &k_receive_buffer_bytes,
               sizeof k_receive_buffer_bytes);
  const std::lock_guard lock(mutex_);
  socket_ = io::Descriptor(::fcntl(socket, F_DUPFD_CLOEXEC, 0));
  received_before_ = 0;
}

void RemoteConnection::begin(Clock::time_point until) {
  until_ = until;
  arrived_ = 0;
  const std::lock_guard lock(mutex_);
  received_before_ = bytes_received(socket_.get());
}

void RemoteConnection::end(bool in_order) {
  if (!in_order) {
    http_->stop();
    const std::lock_guard lock(mutex_);
    socket_ = {};
  }
}

void RemoteConnection::look(bool cut) {
  const std::lock_guard lock(mutex_);
  const std::uint64_t received = bytes_received(socket_.get()) - received_before_;
  if (cut || until_.load() <= Clock::now() || received > 2 * arrived_ + k_most_kept_bytes) {
    ::shutdown(socket_.get(), SHUT_RDWR);
  }
}

}  // namespace varve::serve
