// SPDX-License-Identifier: MIT OR Apache-2.0
// The client side of a WebSocket (RFC 6455) that only receives. libcurl connects and wslay frames.
// No extension is negotiated.
#pragma once

#include <chrono>
#include <cstddef>
#include <expected>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "remote/remote_socket.hpp"

struct wslay_frame_context;

namespace varve::serve {

inline constexpr std::size_t k_max_stream_message_bytes = std::size_t{32} << 20;

// Data messages, stored back to back.
struct SocketMessages {
  struct Entry {
    std::size_t offset = 0;
    std::size_t size = 0;
    bool binary = false;
    bool cut = false;  // only the start of a message above k_max_stream_message_bytes
  };
  std::string bytes;
  std::vector<Entry> entries;
};

// Why there is no WebSocket. `status` and `body` are set if the server answered the request.
struct UpgradeFailure {
  Error error;
  int status = 0;
  std::string body = {};
};

// One connection to a stream. Not thread-safe.
class MessageStream {
 public:
  virtual ~MessageStream() = default;
  // Appends the messages that have arrived, and waits up to `wait` if there are none. After an
  // error `out` holds the messages that preceded it.
  virtual Result<void> receive(SocketMessages& out, std::chrono::milliseconds wait) = 0;

  std::optional<std::int64_t> server_time_us;  // at connecting, if the server stated it
  std::optional<std::uint64_t> next_seq;       // likewise; see k_next_seq_header
};

class WebSocketClient final : public MessageStream {
 public:
  struct Request {
    std::string target;       // path and query, encoded
    std::string subprotocol;  // offered unless it is empty
    std::chrono::milliseconds silence{30'000};
    bool asks_for_gaps = false;      // see jss/payload/gap_notice.hpp
    bool asks_for_end_mark = false;  // see jss/payload/end_mark.hpp
  };

  // Makes one attempt. Redirects are not followed.
  static std::expected<std::unique_ptr<WebSocketClient>, UpgradeFailure> connect(
      const RemoteAddress& address, const Request& request, const RemoteOptions& options);
  WebSocketClient(const WebSocketClient&) = delete;
  WebSocketClient& operator=(const WebSocketClient&) = delete;
  // Sends a closing frame if the connection is still open.
  ~WebSocketClient() override;

  // Takes up to about 512 KiB. Answers pings and pings a quiet server.
  //
  // Errors: io if the connection ended, broke the protocol or was silent for Request::silence.
  Result<void> receive(SocketMessages& out, std::chrono::milliseconds wait) override;

 private:
  using Clock = std::chrono::steady_clock;
  struct Callbacks;

  WebSocketClient(std::unique_ptr<RemoteSocket> socket, std::string received,
                  std::chrono::milliseconds silence);
  Result<void> take_frames(SocketMessages& out);
  Result<void> take_control(std::uint8_t opcode);
  Result<void> check_silence();
  Result<void> send_control(std::uint8_t opcode, std::string_view payload);

  std::unique_ptr<RemoteSocket> socket_;
  std::chrono::milliseconds silence_;
  wslay_frame_context* frames_ = nullptr;
  bool open_ = true;
  std::string input_;  // wslay has yet to read [input_begin_, input_end_)
  std::size_t input_begin_ = 0;
  std::size_t input_end_ = 0;
  std::string output_;
  std::uint64_t frame_received_ = 0;  // payload bytes of the current frame
  std::string control_;               // its payload, if it is a control frame
  std::string message_;               // the parts of an incomplete message
  bool in_message_ = false;
  bool binary_ = false;
  bool cut_ = false;
  Clock::time_point heard_at_ = Clock::now();
  Clock::time_point pinged_at_ = heard_at_;
};

}  // namespace varve::serve
