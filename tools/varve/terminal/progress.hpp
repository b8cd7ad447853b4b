// SPDX-License-Identifier: MIT OR Apache-2.0
// Progress on stderr: a line that rewrites itself on a terminal, or JSON Lines. By time, never by
// count, so that it costs nothing and never floods.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "terminal/stream.hpp"
#include "varve/json.hpp"

namespace varve::terminal {

enum class ProgressMode : unsigned char { never, line, json };

// "auto" shows the line only where stderr is a terminal.
ProgressMode progress_mode(std::string_view when, bool error_is_terminal);

// The members with which every line of varve.progress/1 begins.
Json progress_json(std::string_view verb, std::string_view path);

class Progress {
 public:
  // `what` names the work: "verify seg_0.jss".
  Progress(OutputStream& err, ProgressMode mode, std::string verb, std::string path);
  ~Progress() { finish(); }
  Progress(const Progress&) = delete;
  Progress& operator=(const Progress&) = delete;

  // Bytes done and bytes to do. From one thread at a time. False if it is too soon to show them.
  bool update(std::uint64_t done, std::uint64_t total, std::optional<std::uint64_t> rows = {});
  // The total cannot be trusted, so the line has no percentage and no time left from now on.
  void doubt_total() { knows_total_ = false; }
  // The work begins only now.
  void restart() { start_ = shown_ = Clock::now(); }
  // Removes the line, or prints a last JSON line of 100 percent.
  void complete(std::uint64_t bytes, std::optional<std::uint64_t> rows);
  // Rows done, where the total is unknown. If the stream is shared, its owner shows them.
  void update_rows(std::uint64_t rows, std::string_view unit = "row");
  // Removes the line.
  void finish();
  double elapsed_s() const;

 private:
  using Clock = std::chrono::steady_clock;
  // True if it is time to say something again.
  bool due();
  void show(std::string line);
  void print_json(std::uint64_t done, std::uint64_t total, std::optional<std::uint64_t> rows);

  OutputStream& err_;
  ProgressMode mode_;
  std::string verb_;
  std::string path_;
  Clock::time_point start_ = Clock::now();
  Clock::time_point shown_ = start_;
  bool line_shown_ = false;
  bool knows_total_ = true;
};

}  // namespace varve::terminal
