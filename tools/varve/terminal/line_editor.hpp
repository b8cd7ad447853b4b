// SPDX-License-Identifier: MIT OR Apache-2.0
// Line editing, history and completion, by libedit. The library is loaded at the first prompt, so
// nothing else in Varve needs it.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

namespace varve::terminal {

// For the main thread.
class LineEditor {
 public:
  // Returns the words that may be typed in this line, or nullopt if a signal has arrived.
  using Words = std::function<std::optional<std::vector<std::string>>(const std::string& line)>;
  // Whether this start of a line ends in a string or a comment, where Tab is a character.
  using IsLiteral = std::function<bool(const std::string& start)>;

  // Null if the library is missing, or either descriptor is not a terminal. Without a path, the
  // history is not saved.
  static std::unique_ptr<LineEditor> open(int input, int output, std::string history_path,
                                          Words words, IsLiteral is_literal);
  virtual ~LineEditor() = default;

  // A line with its line feed; nullopt at the end of the input, or if a signal has arrived.
  virtual std::optional<std::string> read(const std::string& prompt) = 0;
  // Adds an entry to the history. A file that cannot be written is ignored.
  virtual void remember(const std::string& entry) = 0;
};

}  // namespace varve::terminal
