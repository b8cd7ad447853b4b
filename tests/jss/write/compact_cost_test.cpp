// SPDX-License-Identifier: MIT OR Apache-2.0
// A compaction, and a read that it overtakes, are linear in the number of segments.
#include "tests/jss/crash_support.hpp"
#include "tests/sim/call_count.hpp"

namespace varve::jss::test {
namespace {

TEST(JssCompactionCost, ListsTheArchiveEquallyOftenAtAnySize) {
  using varve::test::CallCount;
  struct Cost {
    CallCount compaction;
    CallCount overtaken_read;
  };
  const auto cost = [](std::uint64_t segments) {
    io::SimulatedFileSystem files({.record = false});
    EXPECT_TRUE(Writer::create(files, "/a"));
    const auto writer = Writer::open(files, "/a", crash_options(1)).value();
    EXPECT_TRUE(append_until(*writer, 4 * segments) && writer->close());
    std::ignore = files.erase("/a/" + *segment_name(segments));  // the archive ends sealed
    const auto view = format().open(files, "/a", {}).value();
    files.set_trace(true);
    EXPECT_GT(compact(files, "/a", {.threads = 1}).value().rewritten.size(), segments / 2);
    const CallCount compaction = CallCount::of(files);
    files.set_trace(true);
    EXPECT_EQ(scan_lines(*view).summary.verdict, Verdict::clean);
    return Cost{compaction, CallCount::of(files)};
  };
  const Cost small = cost(10);
  const Cost large = cost(40);
  EXPECT_EQ(large.compaction.listings, small.compaction.listings);
  EXPECT_LT(large.compaction.calls, 5 * small.compaction.calls);
  EXPECT_EQ(large.overtaken_read.listings, small.overtaken_read.listings);
  EXPECT_LT(large.overtaken_read.calls, 5 * small.overtaken_read.calls);
}

}  // namespace
}  // namespace varve::jss::test
