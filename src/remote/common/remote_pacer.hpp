// SPDX-License-Identifier: MIT OR Apache-2.0
// Paces all requests to a server that limits its rate. A 429 pauses every request, not only the
// refused one. After the pause one request goes first, and the others follow once it is accepted.
#pragma once

#include <chrono>
#include <functional>
#include <mutex>
#include <optional>

namespace varve::serve {

// Thread-safe.
class Pacer {
 public:
  using Duration = std::chrono::milliseconds;
  struct Limits {
    Duration first_pause;    // where the server names no wait; doubles with each refusal
    Duration longest_pause;  // of those doubled pauses
    Duration max_wait;       // in total, without progress
  };

  explicit Pacer(Limits limits) : limits_(limits) {}

  // Blocks until a request may be sent. Returns false as soon as `stop`, which may be null, returns
  // true.
  bool wait(const std::function<bool()>& stop);
  // Records a refusal and the wait that the server asked for. Returns false if the pause would end
  // more than Limits::max_wait after the last progress; the caller must then give up.
  bool refused(std::optional<Duration> asked);
  // Records that a request was accepted or that data arrived.
  void progressed();

 private:
  using Clock = std::chrono::steady_clock;

  const Limits limits_;
  std::mutex mutex_;
  Clock::time_point not_before_;
  std::optional<Clock::time_point> stalled_since_;
  unsigned pauses_ = 0;   // since the last progress
  bool limited_ = false;  // requests leave one at a time
  bool probing_ = false;  // the pause is over and one request has left
  Clock::time_point reported_;
};

// While it lives, every pacer of the process reports the time left of a pause, about twice per
// second, and zero when the pause ends. Calls come from any thread, one at a time.
class PauseObserver {
 public:
  explicit PauseObserver(std::function<void(Pacer::Duration left)> report);
  PauseObserver(const PauseObserver&) = delete;
  PauseObserver& operator=(const PauseObserver&) = delete;
  ~PauseObserver();

  static void notify(Pacer::Duration left);

 private:
  std::function<void(Pacer::Duration)> report_;
};

}  // namespace varve::serve
