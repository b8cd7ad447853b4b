// SPDX-License-Identifier: MIT OR Apache-2.0
#include "record/stream/web_socket_client.hpp"

#include <openssl/evp.h>
#include <wslay/wslay.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstring>
#include <new>
#include <utility>

#include "base/format.hpp"
#include "base/reasons.hpp"
#include "base/text_coding.hpp"
#include "base/time_text.hpp"
#include "base/whole_number.hpp"
#include "jss/payload/end_mark.hpp"
#include "jss/payload/gap_notice.hpp"

namespace varve::serve {

namespace {

constexpr std::size_t k_socket_read_bytes = std::size_t{256} << 10;
constexpr std::size_t k_max_upgrade_reply_bytes = std::size_t{64} << 10;
constexpr std::size_t k_kept_of_cut_message = 4096;  // enough to identify the event
constexpr std::size_t k_max_control_bytes = 125;
constexpr std::chrono::milliseconds k_upgrade_poll{100};
constexpr std::chrono::milliseconds k_refusal_body_wait{2'000};

std::unexpected<Error> socket_fault(std::string message) {
  return fail(ErrorCode::io, "network", std::move(message));
}

std::string padded_base64(base::ByteSpan bytes) {
  std::string out = base::to_base64(bytes);
  out.append((4 - out.size() % 4) % 4, '=');
  return out;
}

// Section 4.2.2 of the RFC.
std::string expected_accept(const std::string& key) {
  const std::string text = key + "258EAFA5-E914-47DA-95CA-C5AB0DC85B11";
  std::array<unsigned char, EVP_MAX_MD_SIZE> digest{};
  unsigned size = 0;
  if (EVP_Digest(text.data(), text.size(), digest.data(), &size, EVP_sha1(), nullptr) != 1) {
    throw std::bad_alloc();  // its only way to fail with these arguments
  }
  return padded_base64(std::as_bytes(std::span(digest).first(size)));
}

// `head` ends with the line break of its last header.
Result<RemoteAnswer> parse_upgrade_head(std::string_view head) {
  const auto status = head.starts_with("HTTP/1.") && head.size() > 12
                          ? base::whole_number<int>(head.substr(9, 3))
                          : std::nullopt;
  if (!status) {
    return socket_fault("the server's reply is not HTTP");
  }
  RemoteAnswer answer;
  answer.status = *status;
  for (std::size_t at = head.find("\r\n") + 2; at < head.size();) {
    const std::string_view line = head.substr(at, head.find("\r\n", at) - at);
    at += line.size() + 2;
    if (const std::size_t colon = line.find(':'); colon != std::string_view::npos) {
      std::string_view value = line.substr(colon + 1);
      value.remove_prefix(std::min(value.find_first_not_of(" \t"), value.size()));
      answer.headers.emplace(line.substr(0, colon),
                             value.substr(0, value.find_last_not_of(" \t") + 1));
    }
  }
  return answer;
}

// The data of the complete chunks, and whether the last chunk is among them.
std::pair<std::string, bool> join_chunks(std::string_view body) {
  std::string out;
  for (;;) {
    const std::size_t line = body.find("\r\n");
    const auto size =
        base::whole_number<std::uint32_t>(body.substr(0, body.find_first_of(";\r")), 16);
    if (line == std::string_view::npos || !size || body.size() < line + 4 + *size || *size == 0) {
      return {out, size == 0U};
    }
    out += body.substr(line + 2, *size);
    body.remove_prefix(line + 4 + *size);
  }
}

// Reads the reply to an upgrade request.
class UpgradeReader {
 public:
  UpgradeReader(RemoteSocket& socket, const RemoteOptions& options)
      : socket_(socket), options_(options) {}

  // After status 101, the body holds the bytes that followed the head.
  Result<RemoteAnswer> read() {
    constexpr std::string_view k_head_end = "\r\n\r\n";
    deadline_ = std::chrono::steady_clock::now() + options_.read_timeout;
    RemoteAnswer answer;
    do {
      while (received_.find(k_head_end) == std::string::npos) {
        VARVE_TRY(read_more());
      }
      const std::size_t end = received_.find(k_head_end);
      VARVE_ASSIGN(answer, parse_upgrade_head(std::string_view(received_).substr(0, end + 2)));
      received_.erase(0, end + k_head_end.size());
    } while (answer.status / 100 == 1 && answer.status != 101);
    answer.body = answer.status == 101 ? std::move(received_) : read_body(answer);
    return answer;
  }

 private:
  // The body only explains the status, so an incomplete one is used as it is.
  std::string read_body(const RemoteAnswer& answer) {
    deadline_ = std::chrono::steady_clock::now() + k_refusal_body_wait;
    const bool chunked = answer.header("Transfer-Encoding") != nullptr;
    const std::size_t length =
        base::whole_number<std::size_t>(answer.text_of("Content-Length")).value_or(SIZE_MAX);
    while (!(chunked ? join_chunks(received_).second : received_.size() >= length) && read_more()) {
    }
    return chunked ? join_chunks(received_).first : received_;
  }

  Result<void> read_more() {
    if (options_.interrupted && options_.interrupted()) {
      return fail(ErrorCode::io, reasons::k_interrupted, "interrupted");
    }
    if (std::chrono::steady_clock::now() > deadline_) {
      return socket_fault("the server did not answer the WebSocket request in time");
    }
    if (received_.size() > k_max_upgrade_reply_bytes) {
      return socket_fault("the server's reply to the WebSocket request is too long");
    }
    std::array<char, 4096> buffer{};
    VARVE_ASSIGN(const std::size_t size, socket_.receive(buffer, k_upgrade_poll));
    received_.append(buffer.data(), size);
    return {};
  }

  RemoteSocket& socket_;
  const RemoteOptions& options_;
  std::chrono::steady_clock::time_point deadline_;
  std::string received_;
};

std::string upgrade_request(const RemoteAddress& address, const WebSocketClient::Request& request,
                            const std::string& key, const std::string& api_key) {
  std::string text = base::format(
      "GET {} HTTP/1.1\r\nHost: {}\r\nUser-Agent: varve\r\nConnection: Upgrade\r\n"
      "Upgrade: websocket\r\nSec-WebSocket-Version: 13\r\nSec-WebSocket-Key: {}\r\n",
      request.target, address.authority(), key);
  if (!request.subprotocol.empty()) {
    text += "Sec-WebSocket-Protocol: " + request.subprotocol + "\r\n";
  }
  if (request.asks_for_gaps) {
    text += base::format("{}: 1\r\n", jss::k_gap_notice_header);
  }
  if (request.asks_for_end_mark) {
    text += base::format("{}: 1\r\n", jss::k_end_mark_header);
  }
  if (!api_key.empty()) {
    text += "Authorization: Bearer " + api_key + "\r\n";
  }
  return text + "\r\n";
}

}  // namespace

// wslay reads from input_ and writes to output_; it never touches the socket.
struct WebSocketClient::Callbacks {
  static ssize_t send(const std::uint8_t* data, std::size_t size, int /*flags*/, void* user) {
    static_cast<WebSocketClient*>(user)->output_.append(reinterpret_cast<const char*>(data), size);
    return static_cast<ssize_t>(size);
  }
  static ssize_t receive(std::uint8_t* to, std::size_t size, int /*flags*/, void* user) {
    WebSocketClient& self = *static_cast<WebSocketClient*>(user);
    size = std::min(size, self.input_end_ - self.input_begin_);
    std::memcpy(to, self.input_.data() + self.input_begin_, size);
    self.input_begin_ += size;
    return size == 0 ? -1 : static_cast<ssize_t>(size);
  }
  static int mask(std::uint8_t* to, std::size_t size, void* /*user*/) {
    io::system_environment().random(std::as_writable_bytes(std::span(to, size)));
    return 0;
  }
};

std::expected<std::unique_ptr<WebSocketClient>, UpgradeFailure> WebSocketClient::connect(
    const RemoteAddress& address, const Request& request, const RemoteOptions& options) {
  const auto failure = [&](Error error, const RemoteAnswer& answer = {}) {
    error.path = address.origin + request.target.substr(0, request.target.find('?'));
    return std::unexpected(UpgradeFailure{std::move(error), answer.status, answer.body});
  };
  if (options.pacer && !options.pacer->wait(options.interrupted)) {
    return failure(fail(ErrorCode::io, reasons::k_interrupted, "interrupted").error());
  }
  auto socket = RemoteSocket::connect(address.origin, options);
  if (!socket) {
    return failure(std::move(socket).error().error);
  }
  std::array<std::byte, 16> nonce{};
  io::system_environment().random(nonce);
  const std::string key = padded_base64(nonce);
  if (auto sent = (*socket)->send(upgrade_request(address, request, key, options.api_key)); !sent) {
    return failure(std::move(sent).error());
  }
  auto answer = UpgradeReader(**socket, options).read();
  if (!answer) {
    return failure(std::move(answer).error());
  }
  if (answer->status != 101) {
    return failure(refusal_of(*answer, options).error, *answer);
  }
  if (answer->text_of("Sec-WebSocket-Accept") != expected_accept(key)) {
    return failure(socket_fault("the server's Sec-WebSocket-Accept header is wrong").error());
  }
  if (options.pacer) {
    options.pacer->progressed();
  }
  std::unique_ptr<WebSocketClient> client(
      new WebSocketClient(*std::move(socket), std::move(answer->body), request.silence));
  if (const auto date = base::parse_calendar_time(answer->text_of("Date"))) {
    client->server_time_us = date->microseconds;
  }
  client->next_seq = base::whole_number<std::uint64_t>(answer->text_of(k_next_seq_header));
  const wslay_frame_callbacks callbacks{Callbacks::send, Callbacks::receive, Callbacks::mask};
  if (wslay_frame_context_init(&client->frames_, &callbacks, client.get()) != 0) {
    client->open_ = false;
    return failure(fail_errno(ENOMEM, "wslay_frame_context_init", "").error());
  }
  return client;
}

WebSocketClient::WebSocketClient(std::unique_ptr<RemoteSocket> socket, std::string received,
                                 std::chrono::milliseconds silence)
    : socket_(std::move(socket)),
      silence_(silence),
      input_(std::move(received)),
      input_end_(input_.size()) {
  input_.resize(std::max(input_end_, k_socket_read_bytes));
}

WebSocketClient::~WebSocketClient() {
  if (open_) {
    (void)send_control(WSLAY_CONNECTION_CLOSE, "\x03\xe8");  // 1000, normal closure
  }
  wslay_frame_context_free(frames_);
}

Result<void> WebSocketClient::receive(SocketMessages& out, std::chrono::milliseconds wait) {
  const auto read = [&]() -> Result<void> {
    VARVE_TRY(take_frames(out));
    for (std::size_t total = 0; total < 2 * k_socket_read_bytes; total += input_end_) {
      const bool first = total == 0 && out.entries.empty();
      VARVE_ASSIGN(const std::size_t size,
                   socket_->receive(input_, first ? wait : std::chrono::milliseconds(0)));
      if (size == 0) {
        return check_silence();
      }
      input_begin_ = 0;
      input_end_ = size;
      heard_at_ = Clock::now();
      VARVE_TRY(take_frames(out));
    }
    return {};
  };
  auto outcome = read();
  open_ = open_ && outcome.has_value();
  return outcome;
}

// Consumes all input.
Result<void> WebSocketClient::take_frames(SocketMessages& out) {
  for (;;) {
    wslay_frame_iocb frame{};
    const ssize_t got = wslay_frame_recv(frames_, &frame);
    if (got == WSLAY_ERR_WANT_READ) {
      if (input_begin_ == input_end_) {
        return {};
      }
      continue;
    }
    const bool begins = frame_received_ == 0;
    const bool control = wslay_is_ctrl_frame(frame.opcode) != 0;
    const bool continues = frame.opcode == WSLAY_CONTINUATION_FRAME;
    if (got < 0 || frame.rsv != 0 ||
        (control ? frame.fin == 0 || frame.payload_length > k_max_control_bytes
                 : frame.opcode > WSLAY_BINARY_FRAME || (begins && continues != in_message_))) {
      return socket_fault("the server sent an invalid WebSocket frame");
    }
    cut_ = cut_ || (begins && !control &&
                    frame.payload_length > k_max_stream_message_bytes - message_.size());
    std::string_view piece(reinterpret_cast<const char*>(frame.data), frame.data_length);
    frame_received_ += piece.size();
    const bool ends = frame_received_ == frame.payload_length;
    frame_received_ = ends ? 0 : frame_received_;
    if (control) {
      control_ += piece;
      VARVE_TRY(ends ? take_control(frame.opcode) : Result<void>());
      continue;
    }
    binary_ = continues ? binary_ : frame.opcode == WSLAY_BINARY_FRAME;
    if (cut_) {
      message_.resize(std::min(message_.size(), k_kept_of_cut_message));
      piece = piece.substr(0, k_kept_of_cut_message - message_.size());
    }
    if (!ends || frame.fin == 0) {
      message_ += piece;
      in_message_ = in_message_ || ends;
      continue;
    }
    out.entries.push_back(
        {out.bytes.size(), message_.size() + piece.size(), binary_, std::exchange(cut_, false)});
    out.bytes.append(message_).append(piece);
    message_.clear();
    in_message_ = false;
  }
}

Result<void> WebSocketClient::take_control(std::uint8_t opcode) {
  const std::string payload = std::exchange(control_, {});
  if (opcode == WSLAY_PING) {
    return send_control(WSLAY_PONG, payload);
  }
  if (opcode != WSLAY_CONNECTION_CLOSE) {
    return {};
  }
  (void)send_control(WSLAY_CONNECTION_CLOSE, std::string_view(payload).substr(0, 2));
  if (payload.size() < 2) {
    return socket_fault("the server closed the stream");
  }
  return socket_fault(base::format("the server closed the stream with code {}{}{}",
                                   base::u16be(base::as_bytes(payload).data()),
                                   payload.size() > 2 ? ": " : "", payload.substr(2)));
}

Result<void> WebSocketClient::check_silence() {
  const Clock::time_point now = Clock::now();
  if (now - heard_at_ >= silence_ && pinged_at_ > heard_at_ && now - pinged_at_ >= silence_ / 3) {
    return socket_fault(base::format("the server has been silent for {:.0f} s",
                                     std::chrono::duration<double>(now - heard_at_).count()));
  }
  if (now - heard_at_ >= silence_ / 3 && pinged_at_ <= heard_at_) {
    pinged_at_ = now;
    return send_control(WSLAY_PING, "");
  }
  return {};
}

Result<void> WebSocketClient::send_control(std::uint8_t opcode, std::string_view payload) {
  wslay_frame_iocb frame{};
  frame.fin = 1;
  frame.opcode = opcode;
  frame.mask = 1;
  frame.payload_length = payload.size();
  frame.data = reinterpret_cast<const std::uint8_t*>(payload.data());
  frame.data_length = payload.size();
  output_.clear();
  if (wslay_frame_send(frames_, &frame) < 0) {
    return socket_fault("a WebSocket frame could not be encoded");
  }
  return socket_->send(output_);
}

}  // namespace varve::serve
