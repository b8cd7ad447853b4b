// SPDX-License-Identifier: MIT OR Apache-2.0
// Two stream servers without an archive, and the accounts' servers. Each stream has its own seqs
// and times, and may lag behind the repositories.
#pragma once

#include <array>
#include <format>

#include "tests/life/archive/account_servers.hpp"

namespace varve::test {

class MirroredNetwork final : public LifeNetwork {
 public:
  struct Host {
    Host(ProductLife& life, std::size_t extra_events)
        : log(life), server(life, log), extra(extra_events) {}

    Repositories log;  // only its events
    LifeNetwork server;
    std::size_t extra;  // it has repeated the first event so often, which shifts its seqs
    bool is_up = true;
  };

  MirroredNetwork(ProductLife& life, const Repositories& truth)
      : LifeNetwork(life, truth),
        accounts(life, truth),
        hosts{{{life, 0}, {life, 7}}},
        truth_(truth) {}

  static std::vector<std::string> urls() { return {"http://first.test", "http://second.test"}; }

  // Gives the streams the events that are older than the lag.
  void deliver() {
    const std::int64_t limit_us = environment.now_us() - lag_us;
    for (; delivered_ < truth_.events.size() && truth_.events[delivered_].time_us <= limit_us;
         ++delivered_) {
      for (Host& host : hosts) {
        while (host.log.events.size() <= delivered_ + host.extra) {
          witness(host, truth_.events[delivered_].members);
        }
      }
    }
  }
  // Neither stream replays what it has had so far.
  void forget_events() {
    for (Host& host : hosts) {
      host.server.window = host.log.events.size();
    }
  }

  void nap(std::chrono::microseconds time) override {
    if (meanwhile) {
      meanwhile();
    }
    deliver();
    LifeNetwork::nap(time);
  }
  std::expected<std::unique_ptr<serve::MessageStream>, serve::UpgradeFailure> connect(
      const serve::RemoteAddress& address, const serve::WebSocketClient::Request& request,
      const serve::RemoteOptions& remote) override {
    Host& host = hosts.at(address.origin == urls().front() ? 0 : 1);
    if (!host.is_up) {
      return std::unexpected(serve::UpgradeFailure{outage().error()});
    }
    VARVE_ASSIGN(auto stream, host.server.connect(address, request, remote));
    return std::make_unique<HostStream>(*this, host, std::move(stream));
  }
  Result<serve::HttpCall> http_client(const serve::RemoteAddress& address,
                                      const serve::RemoteOptions& remote) override {
    return accounts.client(address, remote);
  }

  AccountServers accounts;
  std::array<Host, 2> hosts;
  std::int64_t lag_us = 0;
  std::function<void()> meanwhile;  // in each wait

 private:
  class HostStream final : public serve::MessageStream {
   public:
    HostStream(MirroredNetwork& network, const Host& host,
               std::unique_ptr<serve::MessageStream> inner)
        : network_(network), host_(host), inner_(std::move(inner)) {}

    Result<void> receive(serve::SocketMessages& out, std::chrono::milliseconds wait) override {
      if (!host_.is_up) {
        return outage();
      }
      VARVE_TRY(inner_->receive(out, wait));
      if (out.entries.empty()) {
        network_.nap(wait);
      }
      return {};
    }

   private:
    MirroredNetwork& network_;
    const Host& host_;
    std::unique_ptr<serve::MessageStream> inner_;
  };

  static std::unexpected<Error> outage() {
    return fail(ErrorCode::io, "network", "connection refused");
  }

  void witness(Host& host, std::string members) {
    const std::int64_t now_us = environment.now_us();
    std::string time;
    base::append_rfc3339(time, now_us);
    std::erase(time, '"');
    const std::size_t start = members.find(R"("seq":)");
    members.replace(start, members.find(R"(Z",)", start) + 1 - start,
                    std::format(R"("seq":{},"time":"{})", host.log.events.size() + 1, time));
    host.log.events.push_back({now_us, std::move(members)});
  }

  const Repositories& truth_;
  std::size_t delivered_ = 0;
};

}  // namespace varve::test
