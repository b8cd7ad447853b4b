// SPDX-License-Identifier: MIT OR Apache-2.0
// A mirror whose server has lost rows.
#include <gmock/gmock.h>

#include "remote/remote_view.hpp"
#include "store/continued_scan.hpp"
#include "tests/mirror/mirror_support.hpp"

namespace varve::serve::test {
namespace {

using MirrorGap = MirrorTest;

TEST_F(MirrorGap, StopsBeforeRowsThatExpiredUntilTheGapIsAllowed) {
  MirrorOptions options = small_parts();
  options.last_segment = 0;
  mirror(options);
  fs::remove(archive_ / names()[0]);
  options.last_segment = 1;
  EXPECT_FALSE(mirror(options).error);  // only rows that the copy has are gone

  fs::remove(archive_ / names()[1]);
  fs::remove(archive_ / names()[2]);
  options = small_parts();
  options.prune = true;
  const MirrorReport stopped = mirror(options);
  ASSERT_TRUE(stopped.error && stopped.broken);
  EXPECT_EQ(exit_code(*stopped.error), 66);
  EXPECT_TRUE(fs::exists(copy_ / names()[0]));
  EXPECT_FALSE(fs::exists(copy_ / names()[3]));

  options = small_parts();
  options.allow_gap = true;
  const MirrorReport allowed = mirror(options);
  ASSERT_EQ(allowed.gaps.size(), 1U);
  EXPECT_THAT(stopped.error->message, testing::StartsWith(allowed.gaps[0].text()));
  EXPECT_TRUE(fs::exists(copy_ / names()[3]));
  EXPECT_FALSE(mirror().error);
  const auto verified = varve::test::run_tool({"verify", copy_.string()});
  EXPECT_EQ(verified.exit_code, 0);
  EXPECT_THAT(verified.out, testing::HasSubstr("recorded-gap"));
}

TEST_F(MirrorGap, AHoleOnTheServerIsDamage) {
  fs::remove(archive_ / names()[1]);
  const MirrorReport stopped = mirror();
  ASSERT_TRUE(stopped.error);
  EXPECT_EQ(exit_code(*stopped.error), 2);
  EXPECT_TRUE(fs::exists(copy_ / names()[0]));
  EXPECT_EQ(varve::test::run_tool({"cat", server_.url()}).exit_code, 2);
}

TEST_F(MirrorGap, AReaderOfTheServerNoticesASegmentThatExpiresAfterTheListing) {
  struct Rows final : BatchSink {
    Result<bool> consume(Batch) override { return true; }
  } rows;
  const auto view = open_remote(server_.url(), {}, quick_options()).value();
  fs::remove(archive_ / names()[0]);
  store::ContinuedScan scan(remote_format(), {.last = 1}, {});
  FindingList findings;
  EXPECT_EQ(exit_code(scan.run(*view, {}, rows, findings).error()), 75);
}

TEST_F(MirrorGap, PrunesNothingAfterTheServerWentBack) {
  mirror();
  fs::remove(archive_ / names()[3]);
  MirrorOptions options = small_parts();
  options.prune = true;
  EXPECT_EQ(mirror(options).error.value().reason, "log-went-back");
  EXPECT_TRUE(fs::exists(copy_ / names()[3]));
}

}  // namespace
}  // namespace varve::serve::test
