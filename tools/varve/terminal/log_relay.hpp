// SPDX-License-Identifier: MIT OR Apache-2.0
// The stderr of a command that runs as a service, which a stalled reader must not stop.
#pragma once

#include <memory>
#include <string_view>
#include <thread>

#include "terminal/stream.hpp"

namespace varve::terminal {

// While one exists, a thread writes what any OutputStream sends to the descriptor of `stream`, and
// no other thread waits for the reader. Beyond 1 MiB of unread text, messages are dropped; a line
// reports their number once the reader resumes. If no thread can be started, writes block as usual.
class LogRelay {
 public:
  explicit LogRelay(OutputStream& stream);
  LogRelay(const LogRelay&) = delete;
  LogRelay& operator=(const LogRelay&) = delete;
  // Flushes `stream`, and waits up to two seconds for the reader.
  ~LogRelay();

  // False if `descriptor` has no relay. Thread-safe.
  static bool take(int descriptor, std::string_view text);

 private:
  struct Backlog;

  OutputStream& stream_;
  std::shared_ptr<Backlog> backlog_;  // shared with the thread, which may outlive the relay
  std::jthread thread_;
};

}  // namespace varve::terminal
