// SPDX-License-Identifier: MIT OR Apache-2.0
// stdout and stderr: buffered, with what happens on a closed pipe or a full disk in one place.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <tuple>

#include "encoders/byte_sink.hpp"

namespace varve::terminal {

// What a thread that shows progress shares with the streams that write to the same place.
struct SharedProgress {
  std::mutex mutex;  // guards the rest, and each write
  std::function<void()> erase_line;
  bool within_line = false;   // the last write did not end its line
  bool awaits_input = false;  // the work has not begun
  std::optional<std::uint64_t> rows;
};

class OutputStream final : public output::ByteSink {
 public:
  // `descriptor` stays the caller's.
  explicit OutputStream(int descriptor);
  OutputStream(const OutputStream&) = delete;
  OutputStream& operator=(const OutputStream&) = delete;
  ~OutputStream() override;

  // False once the reader has closed the pipe: stop producing. Errors come back once from here
  // and are kept for finish(). A terminal gets the text without_unicode_controls().
  Result<bool> write(std::string_view bytes) override;
  // For texts whose fate is only looked at in the end.
  void print(std::string_view text) { std::ignore = write(text); }
  void flush();
  // Flushes; the error that stopped the output, if any. A closed pipe is none.
  Result<void> finish();
  bool closed_by_reader() const { return closed_; }
  // Waits so long, but no longer than until the reader closes the pipe; true if he has.
  bool closed_within(std::chrono::milliseconds wait);
  bool usable() const { return !closed_ && failed_errno_ == 0; }
  int descriptor() const { return descriptor_; }
  // From now on each write erases the progress line first. Null ends that.
  void share(SharedProgress* shared) { shared_ = shared; }
  SharedProgress* shared() const { return shared_; }

 private:
  void write_now(std::string_view bytes);

  int descriptor_;
  bool is_terminal_;
  std::string buffer_;
  bool closed_ = false;
  int failed_errno_ = 0;
  SharedProgress* shared_ = nullptr;
};

bool is_terminal(int descriptor);
inline constexpr int k_pipe_width = 100;
// Columns to use on the terminal, or k_pipe_width where there is none. A terminal of exactly that
// width gets one column less, so that the value distinguishes the two.
int terminal_width(int descriptor);

}  // namespace varve::terminal
