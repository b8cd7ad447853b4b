// SPDX-License-Identifier: MIT OR Apache-2.0
#include "terminal/log_relay.hpp"

#include <fcntl.h>

#include <condition_variable>
#include <map>
#include <mutex>
#include <string>
#include <utility>

#include "base/interrupt.hpp"
#include "base/start_thread.hpp"
#include "io/posix_calls.hpp"
#include "terminal/numbers.hpp"

namespace varve::terminal {

namespace {

constexpr std::size_t k_max_unread_log_bytes = std::size_t{1} << 20;
constexpr std::chrono::seconds k_last_messages_wait(2);

}  // namespace

struct LogRelay::Backlog {
  void write_until_closed();

  static inline std::mutex all_mutex;
  static inline std::map<int, Backlog*> all;  // by descriptor; guarded by all_mutex

  io::Descriptor target;  // a duplicate, so that it has no relay and stays open
  std::mutex mutex;       // guards the rest
  std::condition_variable changed;
  std::string text;
  std::uint64_t dropped = 0;  // messages after `text`
  bool closed = false;
  bool finished = false;
};

void LogRelay::Backlog::write_until_closed() {
  OutputStream out(target.get());
  std::unique_lock lock(mutex);
  while (!finished) {
    changed.wait(lock, [this] { return closed || !text.empty(); });
    const bool is_last = closed;
    std::string next = std::exchange(text, {});
    if (dropped != 0) {
      next += "varve: dropped " + counted(std::exchange(dropped, 0), "message") +
              " because stderr was not read\n";
    }
    lock.unlock();
    out.print(next);
    out.flush();
    lock.lock();
    finished = is_last;
  }
  changed.notify_all();
}

LogRelay::LogRelay(OutputStream& stream) : stream_(stream), backlog_(std::make_shared<Backlog>()) {
  backlog_->target = io::Descriptor(::fcntl(stream.descriptor(), F_DUPFD_CLOEXEC, 3));
  if (!backlog_->target.valid()) {
    return;
  }
  const std::lock_guard lock(Backlog::all_mutex);
  // Registered first, because a failed allocation must not leave a thread to be joined.
  Backlog*& entry = Backlog::all[stream.descriptor()];
  auto started = base::start_thread(
      [backlog = backlog_] { base::best_effort([&] { backlog->write_until_closed(); }); });
  if (started) {
    thread_ = *std::move(started);
    entry = backlog_.get();
  }
}

LogRelay::~LogRelay() {
  if (!thread_.joinable()) {
    return;
  }
  base::best_effort([this] { stream_.flush(); });
  {
    const std::lock_guard lock(Backlog::all_mutex);
    Backlog::all.erase(stream_.descriptor());
  }
  std::unique_lock lock(backlog_->mutex);
  backlog_->closed = true;
  backlog_->changed.notify_all();
  if (!backlog_->changed.wait_for(lock, k_last_messages_wait,
                                  [this] { return backlog_->finished; })) {
    thread_.detach();
  }
}

bool LogRelay::take(int descriptor, std::string_view text) {
  const std::lock_guard all_lock(Backlog::all_mutex);
  const auto found = Backlog::all.find(descriptor);
  if (found == Backlog::all.end() || found->second == nullptr) {
    return false;
  }
  Backlog& backlog = *found->second;
  const std::lock_guard lock(backlog.mutex);
  if (backlog.text.size() < k_max_unread_log_bytes) {
    backlog.text += text;
    backlog.changed.notify_all();
  } else {
    ++backlog.dropped;
  }
  return true;
}

}  // namespace varve::terminal
