// SPDX-License-Identifier: MIT OR Apache-2.0
// A job server without its socket and threads: the engine and the protocol, one round at a time.
#pragma once

#include <algorithm>
#include <array>

#include "tay/admin/write_steps.hpp"
#include "tay/queue/engine/compactor.hpp"
#include "tay/queue/server/job_protocol.hpp"
#include "varve/tay.hpp"

namespace varve::test {

class QueueServer {
 public:
  static constexpr std::uint64_t k_slots = 3;

  // Starts as `varve job serve` does, which also replaces a store that has a torn tail.
  static Result<std::unique_ptr<QueueServer>> start(io::FileSystem& files, const std::string& path,
                                                    io::Environment& environment,
                                                    bool notes_end = true) {
    tay::JobStoreOptions opening;
    opening.environment = &environment;
    VARVE_TRY(tay::JobStore::open(files, path, opening));
    tay::LogWriterOptions options;
    options.environment = &environment;
    options.threads = 1;
    options.notes_end = notes_end;
    VARVE_ASSIGN(auto candidate, tay::recovered(files, path, options, tay::Replayed::jobs));
    VARVE_ASSIGN(auto started, tay::activated_engine(candidate, options));
    VARVE_TRY(started.load_policies());
    return std::make_unique<QueueServer>(std::move(started));
  }

  explicit QueueServer(tay::JobEngine started)
      : engine(std::move(started)),
        scheduler_(engine),
        protocol_(engine, scheduler_, "s", false, {}) {
    engine.on_full_disk({});
    engine.index_by_worker();
    client_.greeted = client_.is_varve = true;
    connect_worker();
  }

  // Returns the reply, which counts only once a round() has succeeded.
  tay::WireMessage ask(bool as_worker, std::string_view type, Json fields) {
    tay::JobPeer& peer = as_worker ? worker_ : client_;
    std::string request;
    tay::append_frame(request, type, "request", std::move(fields));
    std::string unsent = std::exchange(peer.output, {});
    protocol_.handle(peer, std::string_view(request).substr(sizeof(std::uint32_t))).value();
    return messages_in(std::exchange(peer.output, std::move(unsent))).at(0);
  }

  // Starts jobs and commits. Returns what the worker receives.
  Result<std::vector<tay::WireMessage>> round() {
    protocol_.dispatch(std::array{&client_, &worker_});
    protocol_.take_notes();
    VARVE_TRY(engine.writer().commit());
    return messages_in(std::exchange(worker_.output, {}));
  }

  void replace_worker() {
    protocol_.disconnect(worker_, true);
    connect_worker();
  }
  bool is_stalled() const { return protocol_.statistics().stalled; }

  static std::vector<tay::WireMessage> messages_in(std::string_view frames) {
    std::vector<tay::WireMessage> out;
    while (const auto frame = tay::take_frame(frames, tay::k_max_frame_bytes).value()) {
      out.push_back(tay::decode_message(*frame).value());
    }
    return out;
  }

  tay::JobEngine engine;

 private:
  void connect_worker() {
    worker_ = {};
    ask(true, "hello",
        Json::object()
            .set("mode", "worker")
            .set("runtime_id", "life")
            .set("max_concurrency", k_slots)
            .set("store", "s"));
    ask(true, "register_tasks", Json::object().set("tasks", Json::Array{"once", "plain"}));
  }

  tay::Scheduler scheduler_;
  tay::JobProtocol protocol_;
  tay::JobPeer client_;
  tay::JobPeer worker_;
};

}  // namespace varve::test
