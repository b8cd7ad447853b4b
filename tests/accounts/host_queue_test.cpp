// SPDX-License-Identifier: MIT OR Apache-2.0
// The pace of requests, without a network.
#include "record/accounts/host_queue.hpp"

#include <gmock/gmock.h>

#include <thread>

#include "tests/record/simulated_network.hpp"

namespace varve::serve::test {
namespace {

class OneQuestion final : public Inquiry {
 public:
  explicit OneQuestion(const std::string& url) : server_(RemoteAddress::parse(url).value()) {}
  Result<Question> question() const override { return Question{server_, "/"}; }
  Result<bool> take(const RemoteAnswer& answer) override { return answer.headers.contains("More"); }

 private:
  RemoteAddress server_;
};

class Guest : public testing::Test, protected SimulatedNetwork {
 protected:
  Guest() : SimulatedNetwork(1) {}

  Result<HttpCall> http_client(const RemoteAddress& server, const RemoteOptions& remote) override {
    EXPECT_TRUE(remote.api_key.empty() && remote.address_rule != nullptr);
    return HttpCall([this, host = canonical_host(server.host)](const RemoteRequest&) {
      asked_s_[host].push_back(now_s_);
      return host != "good.invalid" ? odd_() : reply(200, {});
    });
  }

  static Result<RemoteAnswer> reply(int status, HeaderMap headers) {
    return RemoteAnswer{status, std::move(headers), ""};
  }

  // Asks the odd host so often, and then a good one. Returns the number of failures.
  int visit(int inquiries, HostQueue::Patience patience = HostQueue::Patience::full) {
    RemoteOptions remote;
    remote.api_key = "secret";
    HostQueue queue(*this, {"", "", {"odd.invalid", "good.invalid"}, true}, remote, patience);
    for (int n = 0; n < inquiries; ++n) {
      queue.add(std::make_shared<OneQuestion>(n % 2 == 0 ? "https://odd.invalid"
                                                         : "https://ODD.invalid."));
    }
    queue.add(std::make_shared<OneQuestion>("https://good.invalid"));
    int failures = 0;
    for (; !queue.is_idle(); ++now_s_, clock.advance_ns(1'000'000'000)) {
      const auto ended = queue.poll().value();
      for (const auto& inquiry : ended) {
        failures += inquiry->outcome ? 0 : 1;
      }
      for (const auto& task : tasks_) {
        task();
      }
    }
    EXPECT_THAT(asked_s_["good.invalid"], testing::ElementsAre(0));
    return failures;
  }

  std::function<Result<RemoteAnswer>()> odd_;
  std::map<std::string, std::vector<int>> asked_s_;
  int now_s_ = 0;
};

TEST_F(Guest, ARefusalPausesOnlyItsHost) {
  odd_ = [&] { return reply(now_s_ < 200 ? 429 : 200, {{"Retry-After", "100"}}); };
  EXPECT_EQ(visit(2), 0);
  EXPECT_THAT(asked_s_["odd.invalid"], testing::ElementsAre(0, 100, 200, 200));
}

TEST_F(Guest, AnAnnouncedLimitIsNotExceeded) {
  odd_ = [] { return reply(200, {{"RateLimit-Remaining", "0"}, {"RateLimit-Reset", "60"}}); };
  EXPECT_EQ(visit(3), 0);
  EXPECT_THAT(asked_s_["odd.invalid"], testing::ElementsAre(0, 61, 122));
}

TEST_F(Guest, EndlessRefusalsEndTheAttempt) {
  odd_ = [] { return reply(429, {}); };
  EXPECT_EQ(visit(100), 100);
  EXPECT_LT(asked_s_["odd.invalid"].size(), 40U);
}

TEST_F(Guest, BoundedPatienceWaitsOutALimitToo) {
  odd_ = [&] { return reply(now_s_ < 600 ? 429 : 200, {}); };
  EXPECT_EQ(visit(100, HostQueue::Patience::bounded), 0);
}

TEST_F(Guest, BoundedPatienceEndsAfterAMinuteOfShortPauses) {
  odd_ = [] { return reply(429, {{"Retry-After", "1"}}); };
  EXPECT_EQ(visit(100, HostQueue::Patience::bounded), 100);
  EXPECT_EQ(asked_s_["odd.invalid"].size(), 60U);
}

TEST(HostShare, TwoQueuesKeepOnePace) {
  constexpr std::int64_t k_pause_us = 5 * k_minute;
  const int history = 0;
  const int authors = 0;
  HostShare share;
  for (int n = 0; n < 12; ++n) {
    ASSERT_TRUE(share.try_begin("plc", &history, 12, 0));
  }
  EXPECT_FALSE(share.try_begin("plc", &authors, 12, 0));
  share.end("plc", &history, 0, {});
  EXPECT_FALSE(share.try_begin("plc", &history, 12, 0));  // the other queue has waited
  ASSERT_TRUE(share.try_begin("plc", &authors, 12, 0));

  share.end("plc", &authors, 0, {.not_before_us = k_pause_us, .is_limited = true});
  for (int n = 0; n < 11; ++n) {
    share.end("plc", &history, 1, {});
  }
  EXPECT_FALSE(share.try_begin("plc", &history, 12, k_pause_us - 1));
  EXPECT_FALSE(share.try_begin("plc", &authors, 12, k_pause_us));  // they take turns
  ASSERT_TRUE(share.try_begin("plc", &history, 12, k_pause_us));
  EXPECT_FALSE(share.try_begin("plc", &history, 12, k_pause_us));  // one request until an answer
  share.end("plc", &history, k_pause_us, {});
  EXPECT_TRUE(share.try_begin("plc", &authors, 12, k_pause_us));
  EXPECT_TRUE(share.try_begin("plc", &history, 12, k_pause_us));
}

TEST_F(Guest, ADeadHostIsNotAskedForEachAccount) {
  odd_ = [] { return fail(ErrorCode::io, "network", "no answer"); };
  EXPECT_EQ(visit(100), 100);
  EXPECT_EQ(asked_s_["odd.invalid"].size(), 3U);
}

TEST_F(Guest, ASlowAndEndlessListingEnds) {
  odd_ = [] {
    return reply(200, {{"More", "1"}, {"RateLimit-Remaining", "0"}, {"RateLimit-Reset", "599"}});
  };
  EXPECT_EQ(visit(1), 1);
  EXPECT_EQ(asked_s_["odd.invalid"].back(), 6 * 3600);
}

// It has real threads. No host answers before the good one has been asked.
class HangingHosts final : public RecordWorld {
 public:
  HangingHosts() : RecordWorld(io::posix_file_system(), io::system_environment()) {}

  Result<HttpCall> http_client(const RemoteAddress& server, const RemoteOptions& remote) override {
    return HttpCall([this, host = server.host, stop = remote.interrupted](
                        const RemoteRequest& request) -> Result<RemoteAnswer> {
      if (host == "good.invalid") {
        are_released_ = true;
      }
      while (!are_released_) {
        if (*request.cancelled || stop()) {
          return fail(ErrorCode::io, "cancelled", "the request was cancelled");
        }
        std::this_thread::sleep_for(std::chrono::milliseconds(20));
      }
      return RemoteAnswer{200, {}, ""};
    });
  }

 private:
  std::atomic<bool> are_released_ = false;
};

TEST(CrowdedGuest, HangingHostsNeitherBlockAnotherNorFailByYielding) {
  AccountOptions options{"", "", {"good.invalid"}, true};
  for (int number = 0; number < 150; ++number) {
    options.trusted_hosts.push_back("bad" + std::to_string(number) + ".invalid");  // asked first
  }
  RemoteOptions remote;
  remote.read_timeout = std::chrono::seconds(1);
  HangingHosts world;
  HostQueue queue(world, options, remote);
  for (const std::string& host : options.trusted_hosts) {
    queue.add(std::make_shared<OneQuestion>("https://" + host));
  }
  const std::int64_t deadline_us = world.steady_us() + in_us(std::chrono::minutes(2));
  while (!queue.is_idle()) {
    ASSERT_LT(world.steady_us(), deadline_us);
    const auto ended = queue.poll().value();
    for (const auto& inquiry : ended) {
      EXPECT_TRUE(inquiry->outcome);
    }
    world.nap(std::chrono::milliseconds(20));
  }
}

}  // namespace
}  // namespace varve::serve::test
