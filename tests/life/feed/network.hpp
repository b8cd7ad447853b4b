// SPDX-License-Identifier: MIT OR Apache-2.0
// The world of a feed's life: the archive's server, which here never goes quiet, and the feed's
// threads, which run in turn whenever the recorder waits.
#pragma once

#include <functional>
#include <list>

#include "tests/life/archive/account_servers.hpp"
#include "tests/life/feed/labeler.hpp"

namespace varve::test {

class BusyNetwork final : public serve::RecordWorld {
 public:
  BusyNetwork(ProductLife& life, Repositories& truth)
      : RecordWorld(life.disk, life.environment),
        server(life, truth),
        accounts(life, truth),
        labeler(life, truth),
        truth_(truth) {}

  // Each wait brings an event, so no stream is silent for as long as a second.
  void nap(std::chrono::microseconds) override {
    constexpr std::int64_t k_pause_ns = 600'000'000;
    truth_.change(k_pause_ns);
    if (is_in_task_) {
      return;
    }
    ++naps;
    is_in_task_ = true;
    if (between_tasks) {
      between_tasks();
    }
    // The feed starts the exporter first. Each of its runs connects again, which is slow.
    constexpr std::uint64_t k_naps_per_export = 3;
    for (auto task = tasks_.begin(); task != tasks_.end(); ++task) {
      if (task != tasks_.begin() || (has_database && naps % k_naps_per_export == 0)) {
        (*task)();
      }
    }
    is_in_task_ = false;
  }
  Result<std::shared_ptr<void>> repeat(std::function<void()> task) override {
    const auto place = tasks_.insert(tasks_.end(), std::move(task));
    return std::shared_ptr<void>(this, [this, place](void*) { tasks_.erase(place); });
  }

  std::expected<std::unique_ptr<serve::MessageStream>, serve::UpgradeFailure> connect(
      const serve::RemoteAddress& address, const serve::WebSocketClient::Request& request,
      const serve::RemoteOptions& remote) override {
    if (address.host == LifeLabeler::k_host) {
      return labeler.connect(request.target);
    }
    if (!is_up) {
      return std::unexpected(serve::UpgradeFailure{outage().error()});
    }
    VARVE_ASSIGN(auto stream, server.connect(address, request, remote));
    return std::make_unique<Stream>(*this, std::move(stream));
  }
  Result<std::vector<serve::RemoteSegment>> list_segments(
      const serve::RemoteAddress& address, const serve::RemoteOptions& remote) override {
    if (!is_up) {
      return outage();
    }
    return server.list_segments(address, remote);
  }
  Result<std::unique_ptr<StoreView>> open_archive(const serve::RemoteAddress& address,
                                                  const serve::RemoteOptions& remote) override {
    return server.open_archive(address, remote);
  }
  Result<serve::HttpCall> http_client(const serve::RemoteAddress& address,
                                      const serve::RemoteOptions& remote) override {
    return address.host == LifeLabeler::k_host ? labeler.client(remote)
                                               : accounts.client(address, remote);
  }

  // The index of the oldest event that the feed can get.
  std::size_t reach() const { return server.has_key ? server.kept : server.window; }

  LifeNetwork server;
  AccountServers accounts;
  LifeLabeler labeler;
  bool is_up = true;
  bool has_database = true;
  std::uint64_t naps = 0;
  std::function<void()> between_tasks;

 private:
  static std::unexpected<Error> outage() {
    return fail(ErrorCode::io, "network", "connection refused");
  }

  class Stream final : public serve::MessageStream {
   public:
    Stream(BusyNetwork& network, std::unique_ptr<serve::MessageStream> inner)
        : network_(network), inner_(std::move(inner)) {}

    Result<void> receive(serve::SocketMessages& out, std::chrono::milliseconds wait) override {
      // A replay takes time too, so the other threads meet it halfway.
      constexpr unsigned k_chunks_per_nap = 4;
      if (++chunks_ % k_chunks_per_nap == 0) {
        network_.nap(wait);
      }
      VARVE_TRY(inner_->receive(out, wait));
      if (out.entries.empty()) {
        network_.nap(wait);
        VARVE_TRY(inner_->receive(out, wait));
      }
      if (!network_.is_up) {
        out = {};
        return outage();
      }
      return {};
    }

   private:
    BusyNetwork& network_;
    std::unique_ptr<serve::MessageStream> inner_;
    unsigned chunks_ = 0;
  };

  Repositories& truth_;
  std::list<std::function<void()>> tasks_;
  bool is_in_task_ = false;
};

}  // namespace varve::test
