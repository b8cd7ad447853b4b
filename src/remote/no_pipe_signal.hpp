// SPDX-License-Identifier: MIT OR Apache-2.0
// Writing to a connection that the other side has closed raises SIGPIPE, which ends a program that
// did not think of it. The HTTP and TLS libraries give no way to ask for an error instead.
#pragma once

#include <csignal>
#include <ctime>

namespace varve::serve {

// While it lives a write of this thread to a closed pipe or socket fails with EPIPE, no more.
class NoPipeSignal {
 public:
  NoPipeSignal() {
    sigemptyset(&pipe_);
    sigaddset(&pipe_, SIGPIPE);
    was_pending_ = pending();
    pthread_sigmask(SIG_BLOCK, &pipe_, &before_);
  }
  ~NoPipeSignal() {
    constexpr timespec k_at_once{};
    if (!was_pending_ && pending()) {
      sigtimedwait(&pipe_, nullptr, &k_at_once);
    }
    pthread_sigmask(SIG_SETMASK, &before_, nullptr);
  }
  NoPipeSignal(const NoPipeSignal&) = delete;
  NoPipeSignal& operator=(const NoPipeSignal&) = delete;

 private:
  static bool pending() {
    sigset_t now;
    sigemptyset(&now);
    sigpending(&now);
    return sigismember(&now, SIGPIPE) == 1;
  }

  sigset_t pipe_{};
  sigset_t before_{};
  bool was_pending_ = false;
};

}  // namespace varve::serve
