// SPDX-License-Identifier: MIT OR Apache-2.0
// How the real threads of `varve feed` end. It uses no network.
#include <gtest/gtest.h>

#include <cerrno>
#include <new>

#include "feed/feed.hpp"
#include "record/record_world.hpp"
#include "tests/support.hpp"

namespace varve::feed {
namespace {

// The recorder runs out of memory once the exporter is at work.
class FeedThreads : public testing::Test,
                    protected serve::RecordWorld,
                    protected database::DatabaseObserver {
 protected:
  FeedThreads() : RecordWorld(io::posix_file_system(), io::system_environment()) {}

  std::expected<std::unique_ptr<serve::MessageStream>, serve::UpgradeFailure> connect(
      const serve::RemoteAddress&, const serve::WebSocketClient::Request&,
      const serve::RemoteOptions& remote) override {
    while (!remote.interrupted() && counters_.database.transactions == 0) {
      nap(std::chrono::milliseconds(20));
    }
    throw std::bad_alloc();
  }
  Result<std::vector<serve::RemoteSegment>> list_segments(const serve::RemoteAddress&,
                                                          const serve::RemoteOptions&) override {
    return {};
  }

  void add(Finding) override {}
  void warn(const std::string&) override {}
  void say(const std::string&) override {}

  FeedCounters counters_;
};

TEST_F(FeedThreads, ARecorderWithoutMemoryEndsTheExporter) {
  const varve::test::ScratchDirectory scratch;
  const std::int64_t deadline_us = steady_us() + serve::in_us(std::chrono::minutes(2));
  FeedOptions options;
  options.urls = {"http://host.invalid"};
  options.archive = scratch / "archive";
  options.database.sqlite_path = scratch / "app.db";
  options.database.choice.tables = {"posts"};
  options.record.notify = [](const std::string&) {};
  options.remote.interrupted = [&] { return steady_us() > deadline_us; };
  const Result<void> done = run(*this, options, *this, counters_);
  ASSERT_FALSE(done);
  EXPECT_EQ(done.error().system_errno, ENOMEM) << done.error().text();
  EXPECT_FALSE(options.remote.interrupted());
}

}  // namespace
}  // namespace varve::feed
