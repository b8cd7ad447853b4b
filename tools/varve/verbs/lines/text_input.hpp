// SPDX-License-Identifier: MIT OR Apache-2.0
// A file or stdin as UTF-8 text, whatever base::TextDecoder can make of it.
#pragma once

#include <array>
#include <chrono>
#include <memory>
#include <string>
#include <string_view>

#include "base/zstd/text_decoder.hpp"
#include "io/posix_calls.hpp"
#include "varve/result.hpp"

namespace varve::cli {

using Deadline = std::chrono::steady_clock::time_point;

enum class InputStatus : unsigned char {
  data,
  waiting,  // nothing arrived before the deadline, or a signal interrupted the wait
  end,
};

struct InputEvent {
  InputStatus status = InputStatus::end;
  std::string_view text;  // valid until the next call
};

class TextInput {
 public:
  // The path "-" means `standard_input`, which stays the caller's. Any other path is opened by the
  // first read, and may be a pipe.
  TextInput(std::string path, int standard_input);

  // See base::TextDecoder.
  void keep_encoding() { decoder_.keep_encoding(); }
  // The next piece of text. Input that is ready is returned even after the deadline.
  Result<InputEvent> read(Deadline deadline);
  // The path, or "standard input".
  const std::string& name() const { return name_; }
  // Before decompression.
  std::uint64_t bytes_read() const { return bytes_read_; }

 private:
  Result<bool> receive(Deadline deadline);

  std::string name_;
  int descriptor_;
  io::Descriptor owned_;
  base::TextDecoder decoder_;
  // Aligned, because the kernel's copy into an unaligned buffer is four times slower on some CPUs.
  struct alignas(64) Piece {
    std::array<char, std::size_t{64} << 10> bytes;
  };
  std::unique_ptr<Piece> received_ = std::make_unique<Piece>();
  std::uint64_t bytes_read_ = 0;
  bool ended_ = false;
};

// All of stdin, at most 16 MiB; `what` names it in the error for more.
Result<std::string> read_text(int standard_input, std::string_view what);

}  // namespace varve::cli
