// SPDX-License-Identifier: MIT OR Apache-2.0
// Frames of a client that has upgraded, over a real pair of sockets: the session ends, whatever
// came, and no message is above the limit.
#include <fcntl.h>
#include <sys/socket.h>

#include <csignal>

#include "fuzz/require.hpp"
#include "http/web_socket.hpp"

namespace {

using namespace varve;
using std::chrono::milliseconds;

constexpr std::size_t k_max_message_bytes = 1000;
constexpr std::size_t k_max_input_bytes = 16'384;  // what a socket takes without a reader

void echo(serve::WebSocket& socket) {
  while (socket.open()) {
    const auto message = socket.receive(milliseconds(0));
    if (!message || !*message) {
      return;
    }
    fuzz::require((*message)->data.size() <= k_max_message_bytes);
    if (!socket.send((*message)->data, (*message)->binary)) {
      return;
    }
  }
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  if (size == 0 || size > k_max_input_bytes) {
    return 0;
  }
  static const bool k_quiet = std::signal(SIGPIPE, SIG_IGN) != SIG_ERR;
  fuzz::require(k_quiet);
  int ends[2];
  fuzz::require(::socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, ends) == 0);
  const io::Descriptor client(ends[0]);
  static const serve::Signal k_abort;
  const serve::HttpSocket server(io::Descriptor(ends[1]), k_abort);
  // The first byte says how much came together with the request.
  const std::string_view bytes = fuzz::text_of(data + 1, size - 1);
  const std::size_t pending = std::min<std::size_t>(data[0], bytes.size());
  const std::string_view rest = bytes.substr(pending);
  fuzz::require(::send(client.get(), rest.data(), rest.size(), 0) ==
                static_cast<ssize_t>(rest.size()));
  ::shutdown(client.get(), SHUT_WR);
  serve::HttpServerOptions options;
  options.frame_timeout = milliseconds(0);  // the client never reads
  serve::run_web_socket(server, std::string(bytes.substr(0, pending)), k_max_message_bytes, options,
                        k_abort, echo);
  return 0;
}
