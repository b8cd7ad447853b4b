// SPDX-License-Identifier: MIT OR Apache-2.0
#include "record/record_world.hpp"

#include <algorithm>
#include <thread>
#include <utility>

#include "base/interrupt.hpp"
#include "base/start_thread.hpp"
#include "io/wake_flag.hpp"
#include "remote/remote_view.hpp"

namespace varve::serve {

namespace {

constexpr std::chrono::milliseconds k_record_tick{100};
// Short enough that a signal or a failed write ends a wait promptly.
constexpr std::chrono::microseconds k_max_nap{20'000};

struct RepeatedTask {
  io::WakeFlag done;
  std::jthread thread;
  ~RepeatedTask() { done.raise(); }
};

}  // namespace

void RecordWorld::nap(std::chrono::microseconds time) {
  std::this_thread::sleep_for(std::min(time, k_max_nap));
}

void RecordWorld::wait(std::int64_t time_us, const std::function<bool()>& stop) {
  const std::int64_t until_us = steady_us() + time_us;
  for (std::int64_t left_us = time_us; left_us > 0 && !stop(); left_us = until_us - steady_us()) {
    nap(std::chrono::microseconds(left_us));
  }
}

Result<std::shared_ptr<void>> RecordWorld::repeat(std::function<void()> task) {
  auto running = std::make_shared<RepeatedTask>();
  VARVE_ASSIGN(running->thread, base::start_thread([done = &running->done, run = std::move(task)] {
                 const base::InterruptScope scope([done] { return done->raised(); });
                 for (; !done->raised(); done->wait_for(k_record_tick)) {
                   try {
                     run();
                   } catch (const std::exception&) {
                     continue;  // a writer that was hit is poisoned, which ends the run
                   }
                 }
               }));
  return running;
}

std::expected<std::unique_ptr<MessageStream>, UpgradeFailure> RecordWorld::connect(
    const RemoteAddress& server, const WebSocketClient::Request& request,
    const RemoteOptions& options) {
  VARVE_ASSIGN(std::unique_ptr<MessageStream> stream,
               WebSocketClient::connect(server, request, options));
  return stream;
}

Result<std::vector<RemoteSegment>> RecordWorld::list_segments(const RemoteAddress& server,
                                                              const RemoteOptions& options) {
  VARVE_ASSIGN(const auto remote, RemoteArchive::connect(server, options));
  return remote->list();
}

Result<std::unique_ptr<StoreView>> RecordWorld::open_archive(const RemoteAddress& server,
                                                             const RemoteOptions& options) {
  return open_remote(server.archive_url(), {}, options);
}

Result<HttpCall> RecordWorld::http_client(const RemoteAddress& server,
                                          const RemoteOptions& options) {
  VARVE_ASSIGN(const std::shared_ptr<HttpClient> client, HttpClient::create(server, options));
  return HttpCall([client](const RemoteRequest& request) -> Result<RemoteAnswer> {
    auto answer = client->exchange(request);
    if (!answer) {
      return std::unexpected(std::move(answer).error().error);
    }
    return *std::move(answer);
  });
}

}  // namespace varve::serve
