// SPDX-License-Identifier: MIT OR Apache-2.0
// Ctrl-C, SIGTERM and SIGHUP. Reading verbs have nothing to put in order and leave at once, also in
// the middle of a long system call; a verb that writes can ask to be told instead.
#pragma once

#include <string>
#include <string_view>

namespace varve::cli {

// From now on SIGINT, SIGTERM and SIGHUP (unless it is ignored) end the process promptly with a
// message and exit code 130, 143 or 129, after removing an unfinished backup or salvage. A closed
// pipe, or a file beyond its limit, is an error of the write call and not a signal. Called once by
// main().
void set_up_signals();

inline constexpr std::string_view k_out_of_memory =
    "varve: out of memory; lower --max-memory or --threads to use less\n";

// A failed allocation that nobody can catch, on a background thread or in a destructor, then ends
// the process with the message and exit code of any other, instead of an abort.
void exit_when_memory_runs_out();

// While one exists, the first of these signals is only noted (and interrupts a blocking read); the
// second ends the process.
class SignalGuard {
 public:
  SignalGuard();
  SignalGuard(const SignalGuard&) = delete;
  SignalGuard& operator=(const SignalGuard&) = delete;
  ~SignalGuard();
  // The signal that came, or 0.
  static int pending();
};

// A file that is removed when a signal ends the process while this exists: the staging file of a
// long output. One at a time.
class RemoveWhenInterrupted {
 public:
  explicit RemoveWhenInterrupted(std::string path);
  RemoveWhenInterrupted(const RemoveWhenInterrupted&) = delete;
  RemoveWhenInterrupted& operator=(const RemoveWhenInterrupted&) = delete;
  ~RemoveWhenInterrupted();

 private:
  std::string path_;
};

}  // namespace varve::cli
