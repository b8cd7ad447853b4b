// SPDX-License-Identifier: MIT OR Apache-2.0
#include "tay/write/owner_signals.hpp"

#include <chrono>
#include <thread>

#include "base/interrupt.hpp"
#include "io/range_lock.hpp"

namespace varve::tay {

namespace {

// Only a stand-in that is paused, or whose disk hangs, takes this long.
constexpr std::chrono::seconds k_max_stand_in_exit(10);
constexpr std::chrono::milliseconds k_stand_in_exit_poll(10);

}  // namespace

// It has a signal of its own, because that of the permanent rank would also make a worker's server
// drain, for up to an hour.
std::expected<Ownership, Refusal> take_from_stand_in(io::FileSystem& files,
                                                     const std::string& path) {
  auto owner = Ownership::take(files, path);
  const auto is_busy = [&owner] {
    return !owner && owner.error().kind == RefusalKind::ownership_busy;
  };
  if (!is_busy()) {
    return owner;
  }
  const auto root = files.open_directory(path);
  const io::RangeLocks signals = root ? io::RangeLocks(**root) : io::RangeLocks();
  const auto until = std::chrono::steady_clock::now() + k_max_stand_in_exit;
  while (is_busy() && signals.held_elsewhere(k_stand_in_signal, k_stand_in_signal + 1) &&
         std::chrono::steady_clock::now() < until) {
    signals.hold(k_store_wanted_signal);
    base::interruption_point();
    std::this_thread::sleep_for(k_stand_in_exit_poll);
    owner = Ownership::take(files, path);
  }
  if (is_busy() && std::chrono::steady_clock::now() >= until) {
    owner.error().message =
        "a stand-in (`varve job serve --temporary stand-in`) has not left the store; if that "
        "process is paused, resume or kill it";
  }
  return owner;
}

}  // namespace varve::tay
