// SPDX-License-Identifier: MIT OR Apache-2.0
#include "verbs/lines/text_input.hpp"

#include <fcntl.h>
#include <poll.h>

#include <algorithm>
#include <cerrno>
#include <utility>

namespace varve::cli {

namespace {

constexpr std::size_t k_max_text_bytes = std::size_t{16} << 20;
// A signal that arrives just before a wait begins is noticed after this long.
constexpr std::chrono::milliseconds k_max_wait(1000);

}  // namespace

TextInput::TextInput(std::string path, int standard_input)
    : name_(std::move(path)), descriptor_(name_ == "-" ? standard_input : -1) {
  if (name_ == "-") {
    name_ = "standard input";
  }
}

// Feeds the decoder once. False if nothing arrived.
Result<bool> TextInput::receive(Deadline deadline) {
  if (descriptor_ < 0) {
    // Without O_NONBLOCK, opening a named pipe would wait past the deadline.
    owned_ = io::Descriptor(::open(name_.c_str(), O_RDONLY | O_CLOEXEC | O_NOCTTY | O_NONBLOCK));
    if (!owned_.valid()) {
      return fail_errno(errno, "open", name_);
    }
    descriptor_ = owned_.get();
  }
  const Deadline now = std::chrono::steady_clock::now();
  const auto wait = std::chrono::ceil<std::chrono::milliseconds>(
      std::clamp<Deadline>(deadline, now, now + k_max_wait) - now);
  pollfd readable{descriptor_, POLLIN, 0};
  const int ready = ::poll(&readable, 1, static_cast<int>(wait.count()));
  if (ready < 0 && errno != EINTR) {
    return fail_errno(errno, "poll", name_);
  }
  if (ready <= 0) {
    return false;
  }
  const ssize_t count = ::read(descriptor_, received_->bytes.data(), received_->bytes.size());
  if (count < 0) {
    if (errno == EINTR || errno == EAGAIN) {
      return false;
    }
    return fail_errno(errno, "read", name_);
  }
  bytes_read_ += static_cast<std::uint64_t>(count);
  decoder_.feed({received_->bytes.data(), static_cast<std::size_t>(count)});
  if (count == 0) {
    ended_ = true;
    decoder_.finish();
  }
  return true;
}

Result<InputEvent> TextInput::read(Deadline deadline) {
  for (;;) {
    auto text = decoder_.next();
    if (!text) {
      text.error().path = name_;
      return std::unexpected(std::move(text).error());
    }
    if (!text->empty() || ended_) {
      return InputEvent{text->empty() ? InputStatus::end : InputStatus::data, *text};
    }
    VARVE_ASSIGN(const bool arrived, receive(deadline));
    if (!arrived) {
      return InputEvent{InputStatus::waiting, {}};
    }
  }
}

Result<std::string> read_text(int standard_input, std::string_view what) {
  TextInput input("-", standard_input);
  std::string text;
  for (;;) {
    VARVE_ASSIGN(const InputEvent piece, input.read(Deadline::max()));
    if (piece.status == InputStatus::end) {
      return text;
    }
    text += piece.text;
    if (text.size() > k_max_text_bytes) {
      return fail(ErrorCode::limit, "limit", std::string(what) + " is longer than 16 MiB",
                  input.name());
    }
  }
}

}  // namespace varve::cli
