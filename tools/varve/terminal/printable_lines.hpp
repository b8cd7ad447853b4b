// SPDX-License-Identifier: MIT OR Apache-2.0
// CSV has no escapes of its own, so on a terminal a record's control characters would be obeyed.
#pragma once

#include "terminal/stream.hpp"
#include "terminal/style.hpp"

namespace varve::terminal {

// If `out` is a terminal, makes the text between line ends printable(). A write must not end within
// a character. `out` outlives it.
class PrintableLines final : public output::ByteSink {
 public:
  explicit PrintableLines(OutputStream& out) : out_(out), escapes_(is_terminal(out.descriptor())) {}

  Result<bool> write(std::string_view text) override {
    if (!escapes_) {
      return out_.write(text);
    }
    std::string shown;
    for (std::size_t end = 0; (end = text.find('\n')) != text.npos; text.remove_prefix(end + 1)) {
      const std::size_t length = end - (text.substr(0, end).ends_with('\r') ? 1 : 0);
      shown.append(printable(text.substr(0, length))).append(text.substr(length, end + 1 - length));
    }
    return out_.write(shown + printable(text));
  }

 private:
  OutputStream& out_;
  bool escapes_;
};

}  // namespace varve::terminal
