// SPDX-License-Identifier: MIT OR Apache-2.0
#include "remote/common/remote_pacer.hpp"

#include <algorithm>
#include <thread>
#include <utility>
#include <vector>

#include "base/interrupt.hpp"
#include "io/per_process.hpp"

namespace varve::serve {

namespace {

constexpr Pacer::Duration k_pacer_poll{20};
constexpr Pacer::Duration k_report_interval{500};

struct Observers {
  std::mutex mutex;
  std::vector<PauseObserver*> all;
};

Observers& observers() {
  static const io::PerProcess<Observers> instance;
  return instance.get();
}

}  // namespace

bool Pacer::wait(const std::function<bool()>& stop) {
  for (;;) {
    std::unique_lock lock(mutex_);
    const Clock::time_point now = Clock::now();
    if (now >= not_before_) {
      if (limited_) {
        probing_ = true;
        not_before_ = now + limits_.first_pause;
      }
      const bool reported = std::exchange(reported_, {}) != Clock::time_point();
      lock.unlock();
      if (reported) {
        PauseObserver::notify(Duration::zero());
      }
      return true;
    }
    const Duration left = std::chrono::ceil<Duration>(not_before_ - now);
    const bool report = !probing_ && now - reported_ >= k_report_interval;
    if (report) {
      reported_ = now;
    }
    lock.unlock();
    if (report) {
      PauseObserver::notify(left);
    }
    base::interruption_point();
    if (stop && stop()) {
      return false;
    }
    std::this_thread::sleep_for(std::min(left, k_pacer_poll));
  }
}

bool Pacer::refused(std::optional<Duration> asked) {
  const std::lock_guard lock(mutex_);
  const Clock::time_point now = Clock::now();
  const Clock::time_point since = stalled_since_.value_or(now);
  stalled_since_ = since;
  // Requests that were already under way are refused together; that is one pause.
  const bool next_pause = !limited_ || probing_ || pauses_ == 0;
  pauses_ += next_pause ? 1 : 0;
  const Duration doubled = limits_.first_pause * (1 << std::min(pauses_ - 1, 16U));
  const Duration pause = asked && *asked > Duration::zero()
                             ? std::max(*asked, limits_.first_pause)
                             : std::min(doubled, limits_.longest_pause);
  if (now + pause - since > limits_.max_wait) {
    return false;
  }
  not_before_ = probing_ ? now + pause : std::max(not_before_, now + pause);
  limited_ = true;
  probing_ = false;
  return true;
}

void Pacer::progressed() {
  const std::lock_guard lock(mutex_);
  stalled_since_.reset();
  pauses_ = 0;
  // A download that began before the pause does not end it.
  if (probing_) {
    limited_ = probing_ = false;
    not_before_ = {};
  }
}

PauseObserver::PauseObserver(std::function<void(Pacer::Duration)> report)
    : report_(std::move(report)) {
  const std::lock_guard lock(observers().mutex);
  observers().all.push_back(this);
}

PauseObserver::~PauseObserver() {
  const std::lock_guard lock(observers().mutex);
  std::erase(observers().all, this);
}

void PauseObserver::notify(Pacer::Duration left) {
  const std::lock_guard lock(observers().mutex);
  for (const PauseObserver* const observer : observers().all) {
    observer->report_(left);
  }
}

}  // namespace varve::serve
