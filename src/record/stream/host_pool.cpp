// SPDX-License-Identifier: MIT OR Apache-2.0
#include "record/stream/host_pool.hpp"

#include <algorithm>
#include <array>
#include <utility>

namespace varve::serve {

namespace {

// In units of RecordOptions::silence, so five and ten minutes by default.
constexpr std::int64_t k_slow_pause_timeouts = 10;
constexpr std::int64_t k_gap_patience_timeouts = 20;
constexpr unsigned k_doubtful_gap_reports = 3;

}  // namespace

Result<void> HostPool::add(StreamAddress address, RemoteOptions remote) {
  std::string name = address.server.archive_url();
  if (contains(name)) {
    return {};
  }
  remote.pacer = make_pacer(remote);
  std::vector<std::string> spares;
  for (RecordHost& other : hosts_) {
    spares.push_back(other.name);
    other.spares.push_back(name);
  }
  hosts_.push_back({Subscriber(world_, std::move(address), std::move(remote), options_),
                    std::move(name), std::move(spares)});
  return hosts_.back().subscriber.load_dictionary();
}

bool HostPool::contains(const std::string& name) const {
  return std::ranges::find(hosts_, name, &RecordHost::name) != hosts_.end();
}

bool HostPool::select(const std::string& name) {
  const auto found = std::ranges::find(hosts_, name, &RecordHost::name);
  if (found != hosts_.end()) {
    current_ = static_cast<std::size_t>(found - hosts_.begin());
  }
  return found != hosts_.end();
}

void HostPool::progressed() {
  current().pause_us = 0;
  current().refusal.reset();
  current().broken_messages = 0;
  for (RecordHost& host : hosts_) {
    host.lack.reset();
    host.replayed.reset();
  }
}

std::int64_t HostPool::back_off(bool slowly, bool move_on) {
  RecordHost& host = current();
  const RemoteOptions& remote = host.subscriber.remote();
  const std::int64_t longest_us =
      slowly ? k_slow_pause_timeouts * in_us(options_.silence) : in_us(remote.longest_pause);
  // Even a refusal may be one odd answer, so the first retry is prompt.
  const std::int64_t growth = slowly ? 8 : 2;
  host.pause_us = std::max(std::min(growth * host.pause_us, longest_us), in_us(remote.first_pause));
  // Between half of the pause and all of it, so that clients do not return together.
  std::array<std::byte, 1> dice{};
  world_.environment.random(dice);
  const std::int64_t now_us = world_.steady_us();
  host.not_before_us = now_us + host.pause_us - host.pause_us * base::u8(dice[0]) / 512;
  const auto wait_of = [&](std::size_t at) {
    return std::max<std::int64_t>(hosts_[at].not_before_us - now_us, 0);
  };
  const std::size_t failed = current_;
  for (std::size_t step = 1; move_on && step < hosts_.size(); ++step) {
    const std::size_t at = (failed + step) % hosts_.size();
    current_ = wait_of(at) < wait_of(current_) ? at : current_;
  }
  return wait_of(current_);
}

bool HostPool::all_refuse() const {
  return std::ranges::all_of(hosts_,
                             [](const RecordHost& host) { return host.refusal.has_value(); });
}

bool HostPool::report_lack(std::int64_t resumes_us, bool doubtful) {
  RecordHost& host = current();
  const std::int64_t now_us = world_.steady_us();
  // The first report counts, or hosts whose windows move would defer to each other for ever.
  host.lack = host.lack.value_or(RecordHost::Lack{now_us, resumes_us, 0});
  ++host.lack->reports;
  const bool has_waited =
      now_us - host.lack->since_us >= k_gap_patience_timeouts * in_us(options_.silence);
  if (doubtful &&
      (host.lack->reports < k_doubtful_gap_reports || (host.has_listed_archive && !has_waited))) {
    return false;
  }
  return std::ranges::all_of(hosts_, [&](const RecordHost& other) {
    return other.lack ? other.lack->resumes_us >= host.lack->resumes_us
                      : other.refusal || has_waited;
  });
}

}  // namespace varve::serve
