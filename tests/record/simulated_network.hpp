// SPDX-License-Identifier: MIT OR Apache-2.0
// The world of a recorder in the simulated months: a stepped clock, a disk, and the hosts
// http://host0, http://host1 and so on.
#pragma once

#include <list>

#include "base/whole_number.hpp"
#include "tests/record/simulated_hosts.hpp"
#include "tests/sim/fixed_environment.hpp"

namespace varve::serve::test {

inline constexpr std::int64_t k_month_start_us = 1'783'000'000'000'000;
inline constexpr std::int64_t k_month_step_us = 5 * k_minute;
inline constexpr std::int64_t k_month_end_us = k_month_start_us + 31 * k_day;

inline std::uint64_t month_setting(const char* name, std::uint64_t otherwise) {
  const char* const text = std::getenv(name);
  return text == nullptr ? otherwise : base::whole_number<std::uint64_t>(text).value_or(otherwise);
}

struct MonthMachine {
  io::FixedEnvironment clock{k_month_start_us * 1000};
  io::SimulatedFileSystem disk{{.environment = &clock, .record = false}};
};

class SimulatedNetwork : protected MonthMachine, public RecordWorld {
 public:
  explicit SimulatedNetwork(std::uint64_t seed) : RecordWorld(disk, clock), dice_(seed) {}

  Result<std::shared_ptr<void>> repeat(std::function<void()> task) override {
    const auto place = tasks_.insert(tasks_.end(), std::move(task));
    return std::shared_ptr<void>(this, [this, place](void*) { tasks_.erase(place); });
  }

  std::expected<std::unique_ptr<MessageStream>, UpgradeFailure> connect(
      const RemoteAddress& server, const WebSocketClient::Request& request,
      const RemoteOptions& remote) override {
    SimulatedHost& host = host_at(server);
    const bool legacy = host.version == SimulatedHost::Version::legacy;
    if (auto fault = fault_of(host, remote)) {
      return std::unexpected(*std::move(fault));
    }
    if (legacy != request.target.starts_with("/subscribe")) {
      return std::unexpected(refusal(404, "", remote));
    }
    const std::size_t given = request.target.find("cursor=");
    const std::uint64_t cursor =
        given == std::string::npos ? UINT64_MAX : std::stoull(request.target.substr(given + 7));
    const bool by_time = cursor >= k_min_time_cursor;
    std::size_t from = host.log.size();
    if (given != std::string::npos) {
      from = by_time
                 ? host.first_since(static_cast<std::int64_t>(cursor))
                 : std::min<std::size_t>(std::max(cursor, host.first_seq) - host.first_seq, from);
    }
    const bool too_old = from < host.floor() && !legacy;
    if (too_old && !by_time) {
      return std::unexpected(refusal(400, "CursorTooOld", remote));
    }
    return std::make_unique<SimulatedStream>(*this, host, std::max(from, host.floor()), too_old,
                                             jumps_, request.target);
  }

  Result<std::vector<RemoteSegment>> list_segments(const RemoteAddress& server,
                                                   const RemoteOptions& remote) override {
    SimulatedHost& host = host_at(server);
    if (const auto fault = fault_of(host, remote)) {
      return std::unexpected(fault->error);
    }
    if (host.version != SimulatedHost::Version::v2_with_archive) {
      return std::unexpected(refusal(401, "", remote).error);
    }
    return host.segments;
  }

  Result<std::unique_ptr<StoreView>> open_archive(const RemoteAddress& server,
                                                  const RemoteOptions& /*remote*/) override {
    return host_at(server).archive();
  }

  std::map<std::string, std::uint64_t> seen;  // how often each situation occurred

 protected:
  using Kind = TrueEvent::Kind;
  using Trouble = SimulatedHost::Trouble;

  std::int64_t now() { return clock.now_us(); }
  std::size_t below(std::size_t limit) { return dice_() % limit; }
  bool once_per(std::int64_t time_us) {
    return below(static_cast<std::size_t>(time_us / k_month_step_us)) == 0;
  }
  std::int64_t some_hours(std::size_t most) {
    return static_cast<std::int64_t>(1 + below(most * 60)) * k_minute;
  }
  SimulatedHost& host_at(const RemoteAddress& server) {
    return hosts_.at(static_cast<std::size_t>(server.host.back() - '0'));
  }

  static UpgradeFailure refusal(int status, const char* body, const RemoteOptions& remote) {
    RemoteAnswer answer;
    answer.status = status;
    return {refusal_of(answer, remote).error, status, body};
  }
  std::optional<UpgradeFailure> fault_of(const SimulatedHost& host, const RemoteOptions& remote) {
    constexpr std::array k_proxy_answers{200, 302, 400, 403, 404, 502};
    if (host.trouble == Trouble::proxy) {
      return refusal(k_proxy_answers.at(below(k_proxy_answers.size())), "", remote);
    }
    if (!host.is_up()) {
      return UpgradeFailure{fail(ErrorCode::io, "network", "connection refused").error()};
    }
    return std::nullopt;
  }

  std::mt19937_64 dice_;
  Truth truth_;
  std::deque<SimulatedHost> hosts_;
  std::list<std::function<void()>> tasks_;
  unsigned jumps_ = 0;
};

}  // namespace varve::serve::test
